#!/usr/bin/env bash
# Repeats the tests that run on the virtual clock, and no others, in all modules. Such a test can
# still fail by chance: the order of goroutines and random pauses differ from run to run.
#
#   scripts/test-virtual.sh COUNT [FOLDER…]
#   scripts/test-virtual.sh --list FOLDER
#
# test/sim is left out: make simulate repeats it.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly count=$1 marks='synctest[.]Test|fixture[.](Virtual|EachFault)|locktest[.]Run'
shift

# list FOLDER prints a pattern of -run for each test. The contract has real servers, too.
list() {
  local contract test
  contract=$(scripts/tests-reaching.sh "$1" 'locktest[.]Run')
  for test in $(scripts/tests-reaching.sh "$1" "$marks"); do
    if grep -qx "$test" <<<"$contract"; then echo "^$test\$/./^virtual"; else echo "^$test\$"; fi
  done
}

if [ "$count" = --list ]; then
  list "$1"
  exit
fi
if [ $# = 0 ]; then
  mapfile -t folders < <(git grep -lE "$marks" -- '*_test.go' ':!test/sim' ':!test/thirdparty' ':!internal/testkit/container' |
    xargs -n 1 dirname | sort -u)
  set -- "${folders[@]}"
fi
status=0
for folder; do
  go -C "$folder" test -vet=off -count="$count" -timeout 60m -run "$(list "$folder" | paste -s -d '|' -)" -skip './OnARealServer|././OnARealServer' . || status=1
done
exit $status
