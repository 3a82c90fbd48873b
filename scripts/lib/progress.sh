# Sourced: shows that a long step is still running.
# shellcheck shell=bash

progress_interval_s=30

# Writes a line to stderr at each interval, until its input ends. So it ends with its caller, even with
# one that is killed.
report_progress() { # WHAT
  local start=$SECONDS
  while read -r -t "$progress_interval_s" || (($? > 128)); do
    echo "still $1 ($((SECONDS - start)) s)" >&2
  done
}

# Runs a command or a function, and has its exit code. Of nested steps only the outer one reports.
with_progress() { # WHAT COMMAND...
  if [ -n "${is_reporting_progress:-}" ]; then
    "${@:2}"
  else
    local is_reporting_progress=1
    # A daemon that the command starts must not keep the pipe open.
    { "${@:2}" 8>&-; } 8> >(report_progress "$1" >/dev/null)
  fi
}
