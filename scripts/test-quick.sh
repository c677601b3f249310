#!/usr/bin/env bash
# Runs the library's tests that need only Go: those on the virtual clock, and those that start no
# server and no program. There is no race detector, which would need a C compiler.
#
#   scripts/test-quick.sh [PACKAGE…]

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly starts='redistest[.](Start|Launch)|redistest[.]WithVersion|redisproc[.]|locktest[.]|fixture[.](New|StartServer)|javaagent[.]|exec[.]Command'
readonly others='^(cmd|examples|interop|internal/testkit|test/(docs|maintenance|module|sim|soak|upgrade))(/|$)'
# These begin on the virtual clock, and have a real server too. Longer paths must come last.
readonly real='TestNewRequestInDoubtReachesTheSettlerAtWork|OnARealServer|./OnARealServer|././OnARealServer'

# pattern FOLDER prints the tests for -run.
pattern() {
  {
    scripts/test-virtual.sh --list "$1"
    comm -23 <(scripts/tests-reaching.sh "$1" .) <(scripts/tests-reaching.sh "$1" "$starts|synctest[.]Test|fixture[.](Virtual|EachFault)") |
      sed 's/.*/^&$/'
  } | paste -s -d '|' -
}

folders=$(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}' "${@:-./...}")
runs=()
for folder in $folders; do
  folder=$(realpath --relative-to=. "$folder")
  if [[ $folder =~ $others ]]; then continue; fi
  tests=$(pattern "$folder")
  if [ -n "$tests" ]; then runs+=("-run=$tests" "./$folder"); fi
done
if [ ${#runs[@]} -eq 0 ]; then
  echo "test-quick: no quick tests in $*; use make test PKGS=…" >&2
  exit 2
fi
printf '%s\0' "${runs[@]}" | xargs -0 -r -n 2 -P 4 go test -vet=off -count=1 -timeout 5m -skip "$real"
