# A server joins while a client writes, and no acknowledged write is lost.
start
write 1 during add 4
expect follower 4
