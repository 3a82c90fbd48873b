# Which binary the scripts for developers run; to be sourced. zkEnv.sh, which is installed without this
# folder, reads the variables in the same order.
# shellcheck shell=bash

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
