# The end of scripts/test.sh: the skipped tests by their reasons, and the sum of all binaries.
#
#   awk -f scripts/test-summary.awk CARGO_OUTPUT SKIP_LOG
#
# cargo counts a test that has returned for want of a tool as passed. The skip log, which
# tests/support/skip.rs writes, names those.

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
  printf "\n%d passed, %d failed, %d skipped\n", passed, failed, skipped
}
