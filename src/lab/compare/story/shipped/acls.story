# An ACL admits only its owner, whose login follows it to another server.
start 1,2
cli alice connect 1
cli alice addauth digest alice:secret
cli alice create /private one auth::cdrwa
cli 2 get /private
expect answer NOAUTH
cli alice connect 2
cli alice whoami
cli alice setAcl /private world:anyone:r,auth::cdrwa
cli 2 get /private
expect answer one
cli 2 set /private two
expect answer NOAUTH
cli alice getAcl /private
