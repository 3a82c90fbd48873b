# Sourced: tells the time, and shows that a long step is still running.
# shellcheck shell=bash

progress_interval_s=30

# Seconds since 1970, with six decimals. Only bash 5 has the variable, which saves starting a program.
now_s() {
  local now="${EPOCHREALTIME:-$(date +%s.%6N)}"
  echo "${now/,/.}"
}

now_us() {
  local now
  now="$(now_s)"
  echo "${now/./}"
}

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
