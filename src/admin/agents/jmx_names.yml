# The rules of metricsProvider.jmxNames. They give the series of jmx_exporter's example for ZooKeeper.
excludeObjectNames: ["*:name1=Connections,*", "*:name3=Connections,*"]
rules:
  - pattern: '<name0=\w+(, name1=InMemoryDataTree)?><>(\w+)'
    name: zookeeper_$2
    type: GAUGE
  - pattern: 'name1=replica.(\d+), name2=(\w+)><>(Packets\w+)'
    name: zookeeper_$3
    type: COUNTER
    labels: {replicaId: $1, memberType: $2}
  - pattern: 'name1=replica.(\d+)(?:, name2=(\w+))?(?:, name3=(\w+))?><>(\w+)'
    name: zookeeper_$3_$4
    type: GAUGE
    labels: {replicaId: $1, memberType: $2}
