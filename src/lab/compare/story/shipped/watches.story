# A watch fires once. A client takes its watches to the next server, and hears what it has missed.
start
cli alice connect 1,3
cli bob connect 2
cli alice stat -w /a
cli bob create /a one
expect event alice NodeCreated /a
cli bob set /a two
expect no event alice
cli alice get -w /a
expect no sent REQUEST
cli alice addWatch /jobs
kill 1
expect event alice SyncConnected
client cut alice
cli bob set /a three
heal
expect event alice NodeDataChanged /a
cli bob multi create /jobs ; create -s /jobs/job-
expect event alice NodeCreated /jobs/job-0000000000
