# The time of each test program, and the slowest tests. Reads cargo's output, with the time in seconds
# before each line.
#
#   LC_ALL=C awk -v threads=N -f scripts/lib/test-times.awk TIMED_OUTPUT
#
# Stable Rust prints no time for a test. But it starts tests in the order of their names, the first N
# at once, and another whenever one ends. So the ends tell the starts.

BEGIN { slowest_max = 20 }

function end_program(    i, j, place, parallel) {
  if (program == "") return
  printf "%7.1f s  %s\n", now - began, program
  total += now - began
  # A program without Rust's harness runs its tests one by one.
  parallel = has_harness ? threads : 1
  for (i = 1; i <= count; i++) {
    place = i
    if (has_harness) {
      place = 1
      for (j = 1; j <= count; j++) place += names[j] < names[i]
    }
    seconds[program " " names[i]] = ends[i] - (place > parallel ? ends[place - parallel] : began)
  }
  count = has_harness = 0
}

{
  gsub(/\033\[[0-9;]*m/, "")
  now = $1
}

$2 == "Running" && /\)$/ {
  if (program == "") print "\nprograms:"
  end_program()
  program = $NF
  gsub(/.*\/|-[0-9a-f]+\)$/, "", program)
  began = now
}

/^[^ ]+ running [0-9]+ tests?$/ { has_harness = 1 }

/^[^ ]+ test [^ ]+ (- should panic )?\.\.\. (ok|FAILED|ignored)/ {
  names[++count] = $3
  ends[count] = now
}

END {
  if (program == "") exit
  end_program()
  printf "%7.1f s  in all\n\nslowest tests:\n", total
  for (n = 1; n <= slowest_max; n++) {
    slowest = ""
    for (test in seconds) if (slowest == "" || seconds[test] > seconds[slowest]) slowest = test
    if (slowest == "") break
    printf "%7.1f s  %s\n", seconds[slowest], slowest
    delete seconds[slowest]
  }
}
