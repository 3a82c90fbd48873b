# Sourced after setup.sh and setup-releases.sh: builds the archive's binary, which needs no library but
# an old glibc. Zig has that glibc's symbols for each processor, and an unwinder in place of libgcc_s.
# shellcheck shell=bash

portable_glibc=2.17
zig_version=0.17.1 zigbuild_version=0.25.1

# Both come from PyPI, where their makers publish them. Sets zig_home.
ensure_zig() { # TARGET_DIR
  zig_home="$1/zig-$zig_version-$zigbuild_version"
  ensure_perl && ensure_directory "$zig_home" "Zig and cargo-zigbuild" fetch_zig
}

fetch_zig() {
  python3 -m pip --version >/dev/null 2>&1 || apt_install python3-pip || return 1
  python3 -m pip install --quiet --target new "ziglang==$zig_version" "cargo-zigbuild==$zigbuild_version"
}

# Runs in the source tree, and leaves TRIPLE/dist/zabkeeper in the target directory.
build_portable() { # TRIPLE CARGO_ARGUMENT...
  # Debuggers find the .debug file by the build ID, which Zig leaves out by default.
  # The linker that ensure_arm64 names would take Zig's place.
  # If it finds Python, cargo-zigbuild starts that for each C file of OpenSSL, which takes minutes.
  CARGO_ZIGBUILD_ZIG_PATH="$zig_home/ziglang/zig" CARGO_ZIGBUILD_PYTHON_PATH=false with_progress compiling \
    env -u CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER \
    "$zig_home/bin/cargo-zigbuild" rustc --profile dist --locked --package zabkeeper --bin zabkeeper \
    --features vendored-openssl --target "$1.$portable_glibc" "${@:2}" -- -Clink-arg=-Wl,--build-id=sha1
}

# The newest version of the C library that the loader demands for a binary.
needed_glibc() { # BINARY
  readelf --version-info "$1" | sed -n -E 's/.*Name: GLIBC_([0-9.]+).*/\1/p' | sort -V | tail -n 1
}

# The libraries that a binary needs and that are no part of glibc, in one line.
other_libraries() { # BINARY
  readelf --dynamic "$1" | sed -n -E '/\[(lib(c|m|dl|rt|util|pthread)\.so|ld-linux)/d; s/.*\(NEEDED\).*\[(.*)\]/\1/p' | xargs
}

check_portable() { # BINARY
  local glibc others symbols unversioned
  glibc="$(needed_glibc "$1")" others="$(other_libraries "$1")"
  # Weak symbols may be missing at run time.
  symbols="$(readelf --wide --dyn-syms "$1" | awk '$5 == "GLOBAL" && $7 == "UND" { print $8 }')"
  unversioned="$(sed '/@/d' <<<"$symbols" | xargs)"
  if [[ -z $glibc || -n $others$unversioned ]] || ! printf '%s\n' "$glibc" "$portable_glibc" | sort -C -V; then
    echo "$1 does not run with glibc $portable_glibc alone. It needs: glibc $glibc $others $unversioned" >&2
    return 1
  fi
  echo "glibc $portable_glibc has all $(wc -l <<<"$symbols") symbols that $1 needs." >&2
}
