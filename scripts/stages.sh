#!/usr/bin/env bash
# Makes targets one after the other, and prints the time of each. It stops at the first failure. The
# times are also added to .build/stages.log.
#
#   scripts/stages.sh TARGET…

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
mkdir -p .build

for target in "$@"; do
  # Stages run side by side, so the processor time says more about a stage than its length.
  TIMEFORMAT="stage $target: %0R s, with %0U s of user time and %0S s of system time"
  { { time make --no-print-directory "$target" >&3 2>&4 3>&- 4>&-; } 2>&1 | tee -a .build/stages.log; } 3>&1 4>&2
done
