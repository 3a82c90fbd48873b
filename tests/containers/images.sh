# Builds the images, and runs each with podman: not as root, and with a read-only root file system.
# shellcheck shell=bash

configure_podman() {
  export CONTAINERS_CONF=$WORK/containers.conf CONTAINERS_STORAGE_CONF=$WORK/storage.conf
  printf '%s\n' '[storage]' 'driver = "overlay"' "graphroot = \"$TOOLS/store\"" 'runroot = "/run/store"' \
    >"$CONTAINERS_STORAGE_CONF"
  # The default limits may exceed this machine's, and raising those takes a further capability.
  cat >"$CONTAINERS_CONF" <<END
[containers]
default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=4096:4096"]
[engine]
cgroup_manager = "cgroupfs"
events_logger = "none"
runtime = "runc"
static_dir = "$WORK/runtime/libpod"
volume_path = "$WORK/runtime/volumes"
[network]
network_backend = "cni"
network_config_dir = "$WORK/runtime/networks"
END
}

build() { buildah build --layers --pull-never --isolation chroot "$@"; }

build_images() { # STEP...
  local stage context=$WORK/context products=(zabkeeper) helpers=(pause)
  [[ $* != systemd ]] || products=() helpers=()
  if [[ $* =~ images|migration ]]; then
    products+=(bitnami confluent pravega) helpers+=(jre java java-bitnami java-confluent)
  fi
  [[ ! $* =~ systemd ]] || helpers+=(systemd)
  mount -t tmpfs tmpfs /run
  # Podman keeps a cache there.
  mount -t tmpfs tmpfs /var/lib
  podman image exists debian:bookworm-slim ||
    podman import --change 'ENV PATH=/usr/sbin:/usr/bin:/sbin:/bin' "$TOOLS/debian/base.tar" docker.io/library/debian:bookworm-slim
  scripts/package.sh --quick --binary "$ZABKEEPER" --output "$WORK/packages"
  mkdir -p "$context"/{zabkeeper,usr/local/bin,java}
  tar -xf "$WORK"/packages/zabkeeper-*.tar -C "$context/zabkeeper" --strip-components=1
  # In place of the image from which the stage "pravega" takes the operator's scripts.
  install /dev/null "$context/usr/local/bin/zookeeperStart.sh"
  for stage in "${products[@]}"; do
    build --build-context "build=$context" --build-context "operator=$context" \
      --file packaging/docker/Dockerfile --target "$stage" --tag "$stage" .
  done
  cp -rL "$ZOOKEEPER_HOME"/lib/*.jar "$context/java"
  cp /usr/bin/catatonit "$WORK"/packages/*.deb tests/containers/java-server.sh "$context"
  for stage in "${helpers[@]}"; do
    build --file tests/containers/Dockerfile --target "$stage" --tag "$stage" "$context"
  done
  podman image prune --force
}

# start NAME IMAGE USER OPTION...: a server, which has been started when it answers.
start() {
  podman run --detach --name "$1" --user "$3" --read-only --cap-drop ALL "${@:4}" "$2" >/dev/null
  await 60 is_up_or_over "$1"
  says Mode: podman exec "$1" zabkeeper four-letter-word localhost 2181 srvr
}

is_up_or_over() {
  [[ $(podman inspect --format '{{.State.Running}}' "$1") == false ]] ||
    says Mode: podman exec "$1" zabkeeper four-letter-word localhost 2181 srvr
}

stop() { # NAME: it must end by its signal, and well.
  podman stop "$1" >/dev/null
  [[ $(podman wait "$1") =~ ^(0|143)$ ]]
  podman rm "$1" >/dev/null
}

shell() { podman exec "$1" zabkeeper cli "${@:2}"; }

# replace_java IMAGE JAVAS_IMAGE USER OPTION...: each server reads what the other has left in the volumes.
replace_java() {
  local image previous=zookeeper n=0
  for image in "$2" "$1" "$2"; do
    start server "$image" "${@:3}" --network none
    says "$previous" shell server ls /
    previous=written-$((n += 1))
    shell server create "/$previous" >/dev/null 2>&1
    if [[ $image == "$1" ]]; then
      says zabkeeper podman exec server zabkeeper four-letter-word localhost 2181 srvr
      "check_$1"
    fi
    stop server
  done
  echo "$1: takes Java's data, and gives them back"
}

# The probes and paths that manifests use.
check_zabkeeper() {
  says zookeeper podman exec server ./bin/zkCli.sh ls /
  says imok podman exec server sh -c 'echo ruok | nc localhost 2181'
  says '"command" : "ruok"' podman exec server curl -s localhost:8080/commands/ruok
  says zookeeper podman exec server id -un
}

check_bitnami() {
  podman exec server /opt/bitnami/scripts/zookeeper/healthcheck.sh
  podman exec server /opt/bitnami/zookeeper/bin/zkCleanup.sh -n 3 >/dev/null
  says usePasswordFiles=false podman exec server keytool -import -file a -keystore b -storepass ''
}

check_confluent() { podman exec server test -e /var/lib/zookeeper/log/version-2/log.1; }

# Only a port with TLS, and the commands of Bitnami's image.
check_bitnamis_tls() {
  local keys=$WORK/bitnami command probe=(podman exec server /opt/bitnami/scripts/zookeeper/healthcheck.sh)
  install -d -m 755 "$keys"
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=zk -keyout "$keys/key" -out "$keys/ca.pem" 2>/dev/null
  printf 'two words' >"$keys/password"
  openssl pkcs12 -export -in "$keys/ca.pem" -inkey "$keys/key" -passout "file:$keys/password" -out "$keys/keys.jks"
  chmod a+r "$keys"/*
  printf '%s\n' ZOO_CFG_clientPortAddress=127.0.0.9 ZOO_TLS_CLIENT_{ENABLE=true,TRUSTSTORE_FILE=/keys/ca.pem} \
    ZOO_TLS_CLIENT_KEYSTORE_{FILE=/keys/keys.jks,PASSWORD_FILE=/keys/password} >"$keys/variables"
  for command in /run.sh /opt/bitnami/scripts/zookeeper/run.sh; do
    podman run --detach --name server --read-only --network none "$@" --volume "$keys:/keys:ro" \
      --env-file "$keys/variables" --entrypoint "$command" bitnami >/dev/null
    await 60 "${probe[@]}"
    if podman exec --env ZOO_TLS_PORT_NUMBER=1 "${probe[@]:2}" 2>/dev/null; then false; fi
    stop server
  done
  echo "bitnami: its probe uses TLS"
}

check_pravega() {
  local zu=(podman exec server java -jar /opt/libs/zu.jar)
  start server pravega 1000:0 --network none "$@"
  podman exec server sh -c 'command -v socat nslookup && test -x /usr/local/bin/zookeeperStart.sh' >/dev/null
  shell server create /size CLUSTER_SIZE=3 >/dev/null 2>&1
  [[ $("${zu[@]}" sync localhost:2181 /size) == 3 ]]
  # This server takes no reconfiguration.
  if "${zu[@]}" add localhost:2181 2 'b:2888:3888:observer;2181' /data/zoo.cfg.dynamic 2>/dev/null; then false; fi
  podman exec server test ! -e /data/zoo.cfg.dynamic
  stop server
  echo "pravega: runs, and a failed add leaves no list of members"
}

check_compose() {
  local compose=(podman-compose --file packaging/docker/compose.yaml --project-name three)
  "${compose[@]}" up --detach >"$WORK/compose.log" 2>&1
  await 60 "$ZABKEEPER" cli -server 127.0.0.1:2181 create /composed
  await 60 says composed "$ZABKEEPER" cli -server 127.0.0.1:2183 ls /
  await 60 podman exec three_zk2_1 zabkeeper status zk1,zk2,zk3
  "${compose[@]}" down --volumes >>"$WORK/compose.log" 2>&1
  echo "compose.yaml: three members serve"
}

# Ends a step: keeps the logs of the containers that it has left, and removes them.
clear_containers() {
  local status=$?
  podman ps --all --quiet | xargs -r -n 1 podman logs >>"$WORK/containers.log" 2>&1
  podman rm --all --force --time 0 >/dev/null
  exit "$status"
}

test_images() {
  trap clear_containers EXIT
  local words=--env=ZOO_4LW_COMMANDS_WHITELIST=srvr,ruok
  # A tmpfs belongs to root, and gets the mode of its directory: the group 0 may write it.
  local official=(--tmpfs={/conf,/logs}) bitnami=("$words" --tmpfs=/opt/bitnami/zookeeper/{conf,logs})
  replace_java zabkeeper java 1000:0 "$words" "${official[@]}" --volume={data:/data,log:/datalog}
  replace_java bitnami java-bitnami 1001:0 "${bitnami[@]}" --volume=bitnami:/bitnami/zookeeper
  replace_java confluent java-confluent 1000:0 "${official[@]}" --env=ZOOKEEPER_CLIENT_PORT=2181 \
    --volume={cp-data:/var/lib/zookeeper/data,cp-log:/var/lib/zookeeper/log}
  check_bitnamis_tls "${bitnami[@]}" --volume=bitnami:/bitnami/zookeeper
  check_pravega "${official[@]}"
  check_compose
}
