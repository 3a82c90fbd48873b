# Each form of a client's line that 0.6.0 knew.
start 1,2
cli 1 connect
cli 1 create /a -1
cli 1 CREATE -e -s /a/n-
cli 1 create /a/r{1..3} 'two words'
cli leader set -v 0 /a -5
cli 1 set -v 7 /a x
cli 2 get /a
cli 2 ls /a
cli 2 stat /a
cli 2 sync /a
cli 2 getAllChildrenNumber /a
cli 2 config
cli 1 delete -v -1 /a/r{1..4} &
wait answer 3 OK, 1 NONODE
script 1 a open 600000
script 1 a exists "/b" watch
cli 2 create /b
script 1 a event 60000
kill 2
cli 1 get /a
cli 2 get /a
expect answer CONNECTIONLOSS
start 2
script 1 a getData "/b"
expect contains gone
cli 1 create -e /e
cli 1 close
cli 1 deleteall /b
cli 1 deleteall /b
heal
