#!/usr/bin/env bash
# Makes targets one after the other, and prints the time of each. It fails if any target does. The
# times are also added to .build/stages.log.
#
#   scripts/stages.sh TARGET…
#
# A target can bring variables, as in "simulate SECONDS=60".

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
mkdir -p .build

# A failed target must not hide the results of the later targets.
status=0
for target in "$@"; do
  # Targets run side by side, so the processor time says more about a target than its length.
  TIMEFORMAT="make $target: %0R s, with %0U s of user time and %0S s of system time"
  read -ra words <<<"$target"
  { { time make --no-print-directory "${words[@]}" >&3 2>&4 3>&- 4>&-; } 2>&1 | tee -a .build/stages.log; } 3>&1 4>&2 ||
    status=1
done
exit "$status"
