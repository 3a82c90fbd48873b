# A Kubernetes of one node in the sandbox, with kube-proxy and CoreDNS. Nothing enforces network policies.
# shellcheck shell=bash

node_address=10.244.0.1

daemon() { setsid --fork "$@" </dev/null >"$WORK/$1.log" 2>&1; }

ensure_cluster() {
  [[ ! -e $KUBECONFIG ]] || return 0
  ip link add cni0 up type bridge
  ip address add "$node_address/24" dev cni0
  echo "nameserver $node_address" >/run/resolv.conf
  mount --bind /run/resolv.conf /etc/resolv.conf
  start_runtime
  start_control_plane
  start_kubelet
  start_proxy
  add_volumes
  await 120 kubectl wait node/node --for=condition=Ready --timeout=1s
  await 60 kubectl get serviceaccount default
}

import_images() {
  local image
  for image in "$@"; do
    podman save --quiet "localhost/$image" | ctr --namespace k8s.io images import - >/dev/null
  done
}

start_runtime() {
  mkdir /run/cni
  jq -n '{cniVersion: "1.0.0", name: "pods", plugins: [{type: "bridge", bridge: "cni0", isDefaultGateway: true, hairpinMode: true,
    ipam: {type: "host-local", subnet: "10.244.0.0/24"}}]}' >/run/cni/pods.conflist
  cat >/run/containerd.toml <<END
version = 2
root = "$WORK/runtime/containerd"
[plugins."io.containerd.internal.v1.opt"]
path = "$WORK/runtime/opt"
[plugins."io.containerd.grpc.v1.cri"]
cni = { bin_dir = "/usr/lib/cni", conf_dir = "/run/cni" }
disable_apparmor = true
restrict_oom_score_adj = true
sandbox_image = "localhost/pause:latest"
END
  daemon containerd --config /run/containerd.toml
  await 60 ctr version
  import_images pause zabkeeper
  # The name that the chart has by default, and another image to upgrade to.
  ctr --namespace k8s.io images tag localhost/zabkeeper:latest \
    "docker.io/library/zabkeeper:$(sed -n 's/^appVersion: //p' packaging/helm/zabkeeper/Chart.yaml)" >/dev/null
}

start_control_plane() {
  local token
  token=$(openssl rand -hex 16)
  echo "$token,admin,admin,system:masters" >/run/tokens
  openssl genrsa -out /run/accounts.key 2>/dev/null
  daemon etcd --data-dir "$WORK/etcd" --unsafe-no-fsync
  daemon kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 --cert-dir=/run/api \
    --advertise-address="$node_address" --authorization-mode=RBAC --token-auth-file=/run/tokens \
    --service-account-{key-file,signing-key-file}=/run/accounts.key --service-account-issuer=tests \
    --service-cluster-ip-range=10.245.0.0/24 --kubelet-preferred-address-types=InternalIP
  await 60 test -s /run/api/apiserver.crt
  {
    kubectl config set-cluster tests --server=https://127.0.0.1:6443 --certificate-authority=/run/api/apiserver.crt
    kubectl config set-credentials admin --token="$token"
    kubectl config set-context tests --cluster=tests --user=admin
    kubectl config use-context tests
  } >/dev/null
  await 120 kubectl get --raw=/readyz
  daemon kube-scheduler --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0
  daemon kube-controller-manager --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0 \
    --service-account-private-key-file=/run/accounts.key --root-ca-file=/run/api/apiserver.crt \
    --flex-volume-plugin-dir=/run/flex --pvclaimbinder-sync-period=1s
  # The chart must fit the strictest standard for pods.
  kubectl label namespace default pod-security.kubernetes.io/enforce=restricted >/dev/null
}

start_kubelet() {
  local setting
  # It insists on these values, which hold for the whole kernel. So it gets private copies to read.
  for setting in vm/{overcommit_memory=1,panic_on_oom=0} kernel/panic{=10,_on_oops=1} \
    kernel/keys/root_max{keys=1000000,bytes=25000000}; do
    echo "${setting#*=}" >"/run/${setting//\//.}"
    mount --bind --read-only "/run/${setting//\//.}" "/proc/sys/${setting%=*}"
  done
  cat >/run/kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [$node_address]
clusterDomain: cluster.local
evictionHard: {nodefs.available: 1Gi}
failCgroupV1: false
failSwapOn: false
imageGCHighThresholdPercent: 100
makeIPTablesUtilChains: false
maxOpenFiles: $(ulimit -Hn)
oomScoreAdj: $(</proc/self/oom_score_adj)
protectKernelDefaults: true
resolvConf: ""
syncFrequency: 10s
END
  daemon kubelet --config=/run/kubelet.yaml --kubeconfig="$KUBECONFIG" --node-ip="$node_address" \
    --root-dir="$WORK/kubelet" --cert-dir=/run/kubelet-keys --volume-plugin-dir=/run/flex
}

start_proxy() {
  ip route add 10.245.0.0/24 dev cni0
  # The zeros keep it from changing the kernel's connection tracking.
  daemon kube-proxy --kubeconfig="$KUBECONFIG" --proxy-mode=iptables --oom-score-adj="$(</proc/self/oom_score_adj)" \
    --conntrack-{max-per-core,tcp-timeout-established,tcp-timeout-close-wait}=0
}

# serve_names SECONDS: starts CoreDNS with an empty cache, which keeps answers and denials that long.
serve_names() {
  if [[ -e /run/coredns.pid ]]; then
    kill "$(</run/coredns.pid)"
    await 60 test ! -e /run/coredns.pid
  fi
  cat >/run/Corefile <<END
. {
  bind $node_address
  errors
  kubernetes cluster.local in-addr.arpa {
    kubeconfig $KUBECONFIG tests
    ttl $1
  }
  $( (($1 == 0)) || echo "cache $1")
}
END
  daemon coredns -conf /run/Corefile -pidfile /run/coredns.pid
  await 60 getent hosts kubernetes.default.svc.cluster.local
}

# Local volumes, because the kubelet applies fsGroup to them.
add_volumes() {
  mkdir -p "$WORK"/volumes/{1..60}
  jq -n --arg top "$WORK/volumes" 'range(1; 61) | {apiVersion: "v1", kind: "PersistentVolume", metadata: {name: "v\(.)"},
    spec: {capacity: {storage: "8Gi"}, accessModes: ["ReadWriteOnce"], local: {path: "\($top)/\(.)"}, nodeAffinity:
    {required: {nodeSelectorTerms: [{matchExpressions: [{key: "kubernetes.io/hostname", operator: "Exists"}]}]}}}}' |
    kubectl create --filename=- >/dev/null
}
