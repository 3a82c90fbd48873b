# Sourced: which binary the scripts of a source tree run, and how it is built. The caller sets root, the
# directory of the tree. zkEnv.sh, which is installed without this folder, reads the variables in the
# same order.
# shellcheck shell=bash disable=SC2154 # root

# choose_binary DEFAULT: sets bin to what ZABKEEPER_BIN or ZABKEEPER names, which must exist, or else to
# the default.
choose_binary() {
    local named=${ZABKEEPER_BIN:-${ZABKEEPER:-}}
    bin=$1
    [[ -n $named ]] || return 0
    if [[ -f $named && -x $named ]]; then
        bin=$named
    elif ! bin=$(type -P "$named"); then
        echo "${0##*/}: no such binary: $named" >&2
        exit 2
    fi
    bin=$(readlink -f "$bin")
    # Children may run in another directory.
    [[ -z ${ZABKEEPER_BIN:-} ]] || ZABKEEPER_BIN=$bin
}

# The path at which cargo leaves the binary.
built_binary() { # PROFILE
    (cd "$root" && realpath -ms "${CARGO_TARGET_DIR:-target}/$1/zabkeeper")
}

# Installs the compilers if they are missing, builds the binary, and prints its path.
build_binary() ( # PROFILE
    # shellcheck source=scripts/lib/setup.sh
    . "$root/scripts/lib/setup.sh"
    ensure_compiler && ensure_rust && cd "$root" &&
        with_progress compiling cargo build --profile "$1" --locked --bin zabkeeper ${openssl_flag:+"$openssl_flag"} >&2 &&
        built_binary "$1"
)

# Only warns, because a rebuild takes minutes, and would change what the next restart of a server runs.
warn_if_outdated() { # BINARY PROFILE
    local newer flag="--profile $2"
    [[ $2 != release ]] || flag=--release
    # zkEnv.sh looks there first, whatever the variable says.
    [[ -z ${CARGO_TARGET_DIR:-} || $1 == "$(built_binary "$2")" ]] || flag+=' --target-dir target'
    # The sources that build.rs watches, so that each build ends the warning. A tree may lack some.
    newer=$(find -H "$root"/{src,build.rs,Cargo.toml,Cargo.lock} -type f -newer "$1" -print -quit 2>/dev/null) || true
    [[ -n $newer ]] || return 0
    [[ $("$1" version 2>&1) != *'Built in: OpenSSL'* ]] || flag+=' --features vendored-openssl'
    echo "Warning: the sources are newer than $1. For a new binary, run in $root: cargo build $flag" >&2
}

# Sets bin to the binary that the variables name, or else to that of this tree, which is built if it
# is missing.
choose_or_build_binary() { # PROFILE
    choose_binary ''
    [[ -z $bin ]] || return 0
    bin=$(built_binary "$1")
    if [[ -x $bin ]]; then
        warn_if_outdated "$bin" "$1"
    else
        echo "No zabkeeper binary yet: building one." >&2
        bin=$(build_binary "$1")
    fi
}
