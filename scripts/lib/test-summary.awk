# The end of scripts/test.sh: the skipped tests by their reasons, the failed ones with the start of
# their panics, and the sum of all binaries. CI services may keep only the end of a long log.
#
#   awk -f scripts/lib/test-summary.awk CARGO_OUTPUT SKIP_LOG
#
# cargo counts a test that has returned for want of a tool as passed. The skip log, which
# tests/support/skip.rs writes, names those. Tests that are left to --all are only counted.

BEGIN {
  panic_lines = 6
  line_width = 300
}

function list(test, reason) {
  if (!(reason in tests)) reasons[++reason_count] = reason
  tests[reason] = tests[reason] "    " test "\n"
}

function fail(test) {
  failures[++failure_count] = test
  causes[test] = ""
}

function explain(test, line) {
  if (line == "" || ++cause_lines[test] > panic_lines) return
  if (length(line) > line_width) {
    # At a blank, because some awks count bytes.
    line = substr(line, 1, line_width)
    sub(/ [^ ]*$/, " ...", line)
  }
  causes[test] = causes[test] "    " line "\n"
}

FILENAME == ARGV[1] {
  gsub(/\033\[[0-9;]*m/, "")
  if (/^ +Running .*\)$/) {
    binary = $NF
    gsub(/.*\/|-[0-9a-f]+\)$/, "", binary)
  } else if (/^test result: /) {
    section = ""
    passed += $4
    failed += $6
    skipped += $8
  } else if (/^test .* \.\.\. FAILED$/) {
    counted[binary " " $2] = 1
    fail(binary " " $2)
  } else if (/^ +process didn't exit successfully: /) {
    # A binary that has crashed gives no result.
    fail(binary)
    explain(binary, substr($0, index($0, $1)))
  } else if (/^---- [^ ]+ stdout ----$/) {
    section = binary " " $2
    has_panicked = 0
  } else if (/^failures:$|^stack backtrace:$|^note: run with `RUST_BACKTRACE/) {
    has_panicked = 0
  } else if (section in causes && (has_panicked || /^thread .* panicked at |^note: test did not/)) {
    has_panicked = 1
    explain(section, $0)
  } else if (/^test [^ ]+ \.\.\. ignored, .*scripts\/test\.sh --all$/) {
    left++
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
  for (n = 1; n <= failure_count; n++) printf "\nfailed: %s\n%s", failures[n], causes[failures[n]]
  printf "\n%d passed, %d failed, %d skipped", passed, failed, skipped - left
  print left ? ", " left " left to scripts/test.sh --all" : ""
}
