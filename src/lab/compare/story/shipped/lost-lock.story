# A lost reply leaves two znodes of one client. Its lock passes on when it is cut off and expires.
start 1,2
cli alice connect 1 -timeout 10s
cli bob connect 2
cli bob create -c /lock
client lose-reply alice
cli alice create -e -s /lock/n-
expect answer CONNECTIONLOSS
cli alice create -e -s /lock/n-
cli bob ls -w /lock
expect answer [n-0000000000, n-0000000001]
client cut alice
wait event bob NodeChildrenChanged /lock
heal
expect event alice Expired
