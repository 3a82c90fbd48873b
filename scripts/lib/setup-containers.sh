#!/usr/bin/env bash
# Sourced after setup.sh and setup-releases.sh: the tools of scripts/test-kubernetes.sh and
# scripts/test-arm64.sh. None comes from a registry of images.
#
# Example: . scripts/lib/setup-containers.sh; ensure_kubernetes "$PWD/target"

if ! (return 0 2>/dev/null); then # Run, not sourced.
  sed -n -E '/^$/q; /^#!|^# shellcheck/d; s/^# ?//p' "$0"
  exit 0
fi

# Where this machine gets its Debian 12, on which the images are based.
debian_mirror() {
  local mirror
  apt_update
  # shellcheck disable=SC2016 # apt's own variable.
  mirror="$(apt-get indextargets --format '$(SITE)' 'Created-By: Packages' 'Codename: bookworm' | head -n 1)"
  echo "${mirror:-http://deb.debian.org/debian}"
}

bootstrap_debian() { # TARGET OPTION...
  type -P mmdebstrap >/dev/null || apt_install mmdebstrap || return 1
  mmdebstrap --quiet "${@:2}" bookworm "$1" "$(debian_mirror)"
}

# Podman, and a Debian in place of the image debian:bookworm-slim.
ensure_podman() { # TARGET_DIR
  local packages=(podman podman-compose buildah runc catatonit containernetworking-plugins iptables
    golang-github-containernetworking-plugin-dnsname dnsmasq-base iproute2 jq openssl)
  if [ "$(id -u)" -ne 0 ]; then
    note "only root can make the namespaces for containers"
    return 1
  fi
  dpkg -s "${packages[@]}" >/dev/null 2>&1 || apt_install "${packages[@]}" || return 1
  ensure_directory "$1/containers/debian" "a Debian for images" bootstrap_debian new/base.tar --variant=minbase
}

# Debian 12 has no Helm, Kubernetes or CoreDNS, so they come from conda-forge.
ensure_helm() { # TARGET_DIR
  conda_packages "$1/containers/helm" kubernetes-helm
}

ensure_kubernetes() { # TARGET_DIR
  # Unpacked, because the package would start a service.
  [ -x "$1/containers/containerd/usr/bin/containerd" ] ||
    apt_unpack containerd "$1/containers/containerd" containerd || return 1
  conda_packages "$1/containers/kubernetes" kubernetes-{server,node,client}=1.34 etcd &&
    conda_packages "$1/containers/coredns" coredns
}

ensure_rust_target() { # TRIPLE
  [ ! -d "$(rustc --print target-libdir --target "$1")" ] || return 0
  installing_allowed "Rust's library for $1" || return 1
  note "installing Rust's library for $1 with rustup"
  rustup target add "$1" </dev/null >&2
}

# Sets the variables with which cargo builds for arm64, and qemu-user runs the result.
ensure_arm64() { # TARGET_DIR
  local root="$1/arm64-root"
  { type -P aarch64-linux-gnu-gcc && type -P qemu-aarch64; } >/dev/null ||
    apt_install gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user || return 1
  ensure_directory "$root" "OpenSSL for arm64" arm64_libraries || return 1
  export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc
  export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUNNER=qemu-aarch64 QEMU_LD_PREFIX="$root"
  export AARCH64_UNKNOWN_LINUX_GNU_OPENSSL_LIB_DIR="$root/openssl/lib"
  export AARCH64_UNKNOWN_LINUX_GNU_OPENSSL_INCLUDE_DIR="$root/openssl/include"
}

arm64_libraries() {
  local own=usr/lib/aarch64-linux-gnu
  bootstrap_debian new --variant=extract --architectures=arm64 --include=libssl-dev,libc6,libgcc-s1 || return 1
  # Apart from the C library, of which the compiler has its own.
  mkdir -p new/openssl/{lib,include} &&
    cp -a "new/$own"/lib{ssl,crypto}.so* new/openssl/lib &&
    cp -a new/usr/include/{,aarch64-linux-gnu/}openssl new/openssl/include
}
