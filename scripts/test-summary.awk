# The end of scripts/test.sh: the skipped tests by their reasons, the failed ones with the start of
# their panics, and the sum of all binaries. The end is all that is kept of some runs.
#
#   awk -f scripts/test-summary.awk CARGO_OUTPUT SKIP_LOG
#
# cargo counts a test that has returned for want of a tool as passed. The skip log, which
# tests/support/skip.rs writes, names those.

BEGIN {
  panic_lines = 6
  line_width = 300
}

function list(test, reason) {
  if (!(reason in tests)) reasons[++reason_count] = reason
  tests[reason] = tests[reason] "    " test "\n"
}

FILENAME == ARGV[1] {
  gsub(/\033\[[0-9;]*m/, "")
  if (/^ +Running .*\)$/) {
    binary = $NF
    gsub(/.*\/|-[0-9a-f]+\)$/, "", binary)
  } else if (/^test result: /) {
    passed += $4
    failed += $6
    skipped += $8
  } else if (/^test .* \.\.\. FAILED$/) {
    counted[binary " " $2] = 1
  } else if (/^---- [^ ]+ stdout ----$/) {
    failures = failures "\nfailed: " binary " " $2 "\n"
    lines_left = panic_lines
    has_panicked = 0
  } else if (/^failures:$|^stack backtrace:$|^note: run with `RUST_BACKTRACE/) {
    has_panicked = 0
  } else if (lines_left > 0 && $0 != "" && (has_panicked || /^thread .* panicked at /)) {
    failures = failures "    " substr($0, 1, line_width) "\n"
    lines_left--
    has_panicked = 1
  } else if (match($0, /^test [^ ]+ \.\.\. ignored(, )?/)) {
    list(binary " " $2, substr($0, RLENGTH + 1))
  }
  next
}

{
  split($0, fields, "\t")
  test = fields[1] " " fields[2]
  if (!(test in counted)) {
    counted[test] = 1
    passed--
    skipped++
    list(test, fields[3])
  }
}

END {
  for (n = 1; n <= reason_count; n++) printf "\nskipped: %s\n%s", reasons[n], tests[reasons[n]]
  printf "%s", failures
  printf "\n%d passed, %d failed, %d skipped\n", passed, failed, skipped
}
