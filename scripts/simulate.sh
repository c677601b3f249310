#!/usr/bin/env bash
# Runs random schedules of the simulation for some seconds, on all processors. If one shows a fault,
# REDLATCH_SEED=n REDLATCH_SCHEDULES=1 repeats it, bit for bit. Four searches share the time:
# ordinary schedules, partitions, safe partitions, and lost updates behind a gate. At the end, a
# table says how often each excuse of test/sim/partition_excuses_test.go has decided.
# test/sim/partition_verdict_test.go says which objections fail the search.
#
#   scripts/simulate.sh SECONDS
#
# The binary has a Go runtime that follows the seed: see simulation-std.sh. The simulation also runs
# without that, as any test does: then a schedule can go another way when it is repeated.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

seconds=${1:-}
if ! [[ $seconds =~ ^[1-9][0-9]*$ ]]; then
  echo "simulate: the number of seconds must be a whole number of at least 1, not \"$seconds\"" >&2
  exit 2
fi

binary=$PWD/.build/simulation
scripts/simulation-std.sh go test -c -tags simulation -overlay .build/std/overlay.json -o "$binary" ./test/sim
cd test/sim
searches='TestSchedules|TestPartitions|TestSafePartitions|TestGate_LosesNoUpdate'
if [ -z "${REDLATCH_SEED:-}" ]; then
  "$binary" -test.run Reproduces || {
    echo "simulate: to repeat the failure: make simulate SECONDS=1"
    exit 1
  }
  # One process for each processor: a process runs one goroutine at a time.
  seeds=() each=$(((seconds + 3) / 4))
  for ((i = 0; i < $(nproc 2>/dev/null || getconf _NPROCESSORS_ONLN); i++)); do
    seeds+=($((RANDOM * 1000000000 + RANDOM * 100000 + 1)))
  done
elif [ -n "${REDLATCH_SECONDS:-}" ] && [ -z "${REDLATCH_SCHEDULES:-}" ]; then
  seeds=("$REDLATCH_SEED") each=$REDLATCH_SECONDS # one process of an earlier search
else
  exec "$binary" -test.v -test.run "$searches"
fi

run() {
  local pids=() i failed=0
  trap 'kill "${pids[@]}" 2>/dev/null || true' EXIT # they ignore Ctrl-C
  for i in "${!seeds[@]}"; do
    REDLATCH_COUNT_OBJECTIONS=1 REDLATCH_SECONDS=$each REDLATCH_SEED=${seeds[i]} \
      "$binary" -test.v -test.timeout 0 -test.run "$searches" &
    pids+=($!)
  done
  for i in "${!pids[@]}"; do
    wait "${pids[i]}" && continue
    failed=1
    # A process that crashes names no schedule.
    echo "simulate: to repeat the failed search: REDLATCH_SEED=${seeds[i]} REDLATCH_SECONDS=$each make simulate"
  done
  exit "$failed"
}

log=$PWD/../../.build/simulation.log
status=0
(run) | tee "$log" | awk '$2 != "excuse" { print; fflush() }' || status=$?
awk '$2 == "excuse" {
  name = $3 " " $4
  if (!(name in verdicts)) names[n++] = name
  verdicts[name] += $5
  partitions[name] += $8
  overlaps[name] += $12
}
END {
  row = "simulate: %-36s %9s %11s %16s\n"
  if (n > 0) printf row, "excuse of the partitions", "verdicts", "partitions", "with two owners"
  for (i = 0; i < n; i++) {
    name = names[i]
    printf row, substr(name, 1, length(name) - 1), verdicts[name], partitions[name], overlaps[name]
  }
}' "$log"
awk '/ schedules from seed / {
  for (i = 1; i < NF; i++) {
    if ($(i + 1) == "schedules") schedules += $i
    if ($(i + 1) == "a") speed += $i / 4
  }
}
END { printf "simulate: %d schedules, %d a minute\n", schedules, speed }' "$log"
sed -n 's/.*\(REDLATCH_SEED=[0-9]* REDLATCH_SCHEDULES=1\) shows.*/simulate: to repeat the failed schedule: \1 make simulate/p' "$log" | sort -u
REDLATCH_SEARCH_LOG=$log "$binary" || status=1
exit "$status"
