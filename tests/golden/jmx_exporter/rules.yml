# Every feature of a rule, for the beans of a standalone server.
lowercaseOutputLabelNames: yes
whitelistObjectNames: [
  "org.apache.ZooKeeperService:*",
]
blacklistObjectNames:
  - "org.apache.ZooKeeperService:name1=Connections,*"
excludeObjectNameAttributes:
  "org.apache.ZooKeeperService:name0=StandaloneServer_port@PORT@": [MaxCnxns]
rules:
  - pattern: '<>(Packets\w+)'
    name: zookeeper_$1
    type: COUNTER
  - pattern: '<>(AuthFailedCount)'
    name: fixed_$1_total
    type: COUNTER
    attrNameSnakeCase: false
  - pattern: '<>(non_mtls\w+)'
    name: fixed_$1_total
    attrNameSnakeCase: true
    type: GAUGE
  - &seconds
    pattern: 'Service\<name0=(?<kind>[A-Za-z]+)_port\d+\>\<\>(Min|Max)SessionTimeout'
    name: fixed--session.timeout
    help: The $2imum
    valueFactor: 0.001
    labels: {Bound: $2, "Of ${kind}": 'a "b" \$1 \\ $10', empty: ""}
  - <<: *seconds
    pattern: '(?<kind>Standalone).*<>(Tick)Time'
  - pattern: '<>Version: (\d+)\.'
    name: fixed_version_info
    value: $1
  - pattern: '<>(ClientPort): (.*)'
    name: fixed_cached
    value: 1
    cache: true
    labels: {value: $2}
  - pattern: '<>StartTime: (.*)'
    name: no_number
    value: $1
  - pattern: '<>(RequestStale\w+): (true|false)'
    name: fixed_$1
    valueFactor: 5
    labels: {
    text: $2
    }
  - pattern: '<>ConnectionToken(\w+)'
    name: fixed_twice
  - pattern: '<>Connection\w+'
    name: ""
  - pattern: '\Qname1=InMemoryDataTree><>\E'
  - pattern: "org.apache.ZooKeeperService<name0=StandaloneServer_port(\\d+)><>(\\w+)"
    name: "zookeeper_$2"
    type: GAUGE
