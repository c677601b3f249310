#!/usr/bin/env bash
# Makes one target, and beside it some others, one after the other. It fails if any of them does.
#
#   scripts/side-by-side.sh TARGET OTHER…
#
# The output of the others comes last, unless it would hide why the first target has failed. It is
# also in .build/beside.log.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly first=$1 log=.build/beside.log
shift
mkdir -p .build

set -m # a process group, which can be stopped as a whole
scripts/stages.sh "$@" </dev/null >"$log" 2>&1 &
others=$!
set +m
trap 'kill -- -$others 2>/dev/null || true' EXIT

status=0 status_of_others=0
scripts/stages.sh "$first" || status=$?
wait "$others" || status_of_others=$?
trap - EXIT
if [ "$status" -eq 0 ] || [ "$status_of_others" -ne 0 ]; then cat "$log"; fi
[ "$status" -eq 0 ] && [ "$status_of_others" -eq 0 ]
