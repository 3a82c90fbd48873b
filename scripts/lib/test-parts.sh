# Sourced by scripts/test.sh: the two parts of the suite, as tests/quick.txt divides it.
# shellcheck shell=bash

# --no-fail-fast: one run tells all that is broken.
cargo_test() { cargo test --locked --no-fail-fast ${openssl_flag:+"$openssl_flag"} "$@" </dev/null; }

# The table with one line for each program.
quick_table() { sed -E '/^(#|$)/d' tests/quick.txt | sed -z 's/\n  */ /g'; }

# Runs each program of the table, with the tests that belong to this part.
run_table() { # quick|rest
  local program rule names status=0
  while read -r program rule names; do
    read -r -a names <<<"$names"
    case "$1 $rule" in
      "quick ") cargo_test --test "$program" ;;
      "rest ") ;;
      "quick only" | "rest except") cargo_test --test "$program" -- "${names[@]}" ;;
      "quick except" | "rest only") cargo_test --test "$program" -- "${names[@]/#/--skip=}" ;;
      *) echo "tests/quick.txt: $program: $rule is neither only nor except" && false ;;
    esac || status=$?
  done < <(quick_table)
  return "$status"
}

run_quick() {
  local programs
  mapfile -t programs < <(quick_table | cut -d ' ' -f 1)
  cargo_test --no-run "${programs[@]/#/--test=}" && run_table quick
}

run_rest() {
  local programs status=0
  mapfile -t programs < <(sed -n -E '/^\[\[test\]\]/{n;s/^name = "(.*)"$/\1/p}' Cargo.toml |
    grep -F -v -x -f <(quick_table | cut -d ' ' -f 1))
  cargo_test --lib "${programs[@]/#/--test=}" || status=$?
  run_table rest || status=$?
  return "$status"
}
