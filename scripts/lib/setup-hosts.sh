# Sourced after setup.sh, setup-releases.sh and setup-containers.sh: the systems of scripts/dev/test-hosts.sh.
# Each is a root directory in HOME_DIR.
# shellcheck shell=bash

# CentOS 7's C library, and nothing else.
ensure_glibc_root() { # HOME_DIR
  conda_packages "$1/sysroot" sysroot_linux-64=2.17 &&
    ensure_directory "$1/glibc" "a root with glibc 2.17" copy_glibc "$1"
}

copy_glibc() { # HOME_DIR
  mkdir new/etc new/bin && cp -a "$1/sysroot/x86_64-conda-linux-gnu/sysroot/lib64" new &&
    echo 'hosts: files' >new/etc/nsswitch.conf && echo '127.0.0.1 localhost' >new/etc/hosts
}

# The same with the Kerberos of RHEL 7.3.
ensure_kerberos_root() { # HOME_DIR
  ensure_glibc_root "$1" && conda_packages "$1/krb5" krb5=1.14 &&
    ensure_directory "$1/kerberos" "a root with Kerberos 1.14" copy_kerberos "$1"
}

copy_kerberos() { # HOME_DIR
  copy_glibc "$1" && cp -a "$1"/krb5/lib/lib{gssapi_krb5,krb5,k5crypto,com_err,krb5support}.so.* new/lib64
}

ensure_debian_11_root() { # HOME_DIR
  type -P mmdebstrap >/dev/null || apt_install mmdebstrap || return 1
  ensure_directory "$1/debian-11" "a Debian 11" mmdebstrap --quiet --mode=root --variant=essential \
    --include=libgssapi-krb5-2,systemd bullseye new "$(debian_mirror)"
}

# qemu, and in HOME_DIR/kernel this distribution's kernel with a static BusyBox.
ensure_guest() { # HOME_DIR
  local packages=(qemu-system-x86 cpio kmod e2fsprogs xfsprogs)
  dpkg -s "${packages[@]}" >/dev/null 2>&1 || apt_install "${packages[@]}" || return 1
  ensure_glibc_root "$1" && ensure_directory "$1/kernel" "Debian's kernel" unpack_kernel
}

unpack_kernel() {
  local image
  apt_update
  image="$(LC_ALL=C apt-cache depends linux-image-amd64 | sed -n 's/^ *Depends: //p')"
  apt_unpack "$image" "$PWD/new" "$image" busybox-static && depmod --basedir new "${image#linux-image-}"
}
