# docs/start/containers.md#kubernetes says how to use these.

# The voters, and the servers that do not vote. An upgrade may change both.
members: 3
observers: 0

# Nobody publishes this image: build it, and push it to your registry.
image:
  repository: zabkeeper
  tag: "" # The chart's appVersion.
  digest: "" # As in sha256:…; it wins over the tag.
  pullPolicy: IfNotPresent
  pullSecrets: []

# The name of the StatefulSet and its Service. By default RELEASE-zabkeeper.
fullnameOverride: ""
# Replaces "zabkeeper" in names and selectors, for a second ensemble in one release. Never change it later.
nameOverride: ""
clusterDomain: cluster.local

# How long the cluster's DNS may give out an old address. A new pod waits that long before it is ready.
dnsCacheSeconds: 30

# The jobs that check an upgrade and change the members.
jobs:
  enabled: true

# Whether an upgrade is refused if its settings are wrong, or if the quorum would not survive its restarts.
checks:
  settings: true
  quorum: true

# The clients' Service: annotations, type, externalTrafficPolicy, loadBalancerClass, loadBalancerSourceRanges.
service: {}

# treeMaxBytes is a third of the memory limit, which is also the request.
resources:
  requests: {cpu: 250m}
  limits: {memory: 1Gi}

persistence:
  size: 8Gi
  storageClass: ""
  # A size gives the transaction log a volume of its own. You can set it only at the installation.
  logSize: ""

# A size gives each member a volume, and a container that backs its data up there: see /backup/store in the
# container "backup".
backup:
  size: ""
  storageClass: ""
  keep: 7d

# Lines of zoo.cfg, which replace the chart's, as in --set 'config.log\.level=WARN'. treeMaxBytes, maxClientCnxns
# and log.level are reloaded within about a minute. Other changes restart one pod after the other.
config: {}

# A secret whose key "password" is for the user "super", who may change the members. By default the chart
# makes one. Tools that only render the chart, such as Argo CD, would make another each time. A new password
# needs no restart.
superUser:
  secretName: ""

# Secrets with tls.key, tls.crt and ca.crt, as cert-manager writes them. Use two CAs. `ca` takes the trusted
# certificates from elsewhere: {secretName: NAME} or {configMapName: NAME}, and `key` if that is not ca.crt.
tls:
  clients:
    secretName: ""
    ca: {}
    # TLS is on port 2281. With none, clients need no certificate, and the secret may lack ca.crt and the
    # names of the pods, as those of ACME issuers do.
    clientAuth: need
    # Whether other pods may still use the port without TLS.
    allowPlain: false
  members:
    secretName: ""
    ca: {}

# A secret whose key jaas.conf has the section Server. With config.sessionRequireClientSASLAuth=true it also
# needs a section Client, for the jobs and for commands in a pod.
sasl:
  secretName: ""

# For the Prometheus Operator: a ServiceMonitor, and a PrometheusRule with zabkeeper's alerts. They also
# report a pod that is missing or pending.
monitoring:
  enabled: false
  labels: {}

# Limits the ports for clients and metrics to these peers of a NetworkPolicy. An empty list admits nobody.
networkPolicy:
  enabled: false
  clients: [{podSelector: {}}]
  scrapers: []

# On OpenShift, set this to null.
securityContext:
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
# An existing one. The pods get no token.
serviceAccountName: ""
commonLabels: {}
podLabels: {}
podAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}

# For the servers and the jobs, as in a pod's spec.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
