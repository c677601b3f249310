#!/usr/bin/env bash
# Says in which suite each package's tests run. The folder alone decides. Nothing is compiled.
#
#   scripts/suites.sh          prints "SUITE MODULE PACKAGE" for each package with tests
#   scripts/suites.sh SUITE    prints "MODULE PACKAGE…" for each module that has a part in the suite

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

suite_of() {
  case $1/ in
  # make test runs this one.
  test/smoke/*) echo smoke ;;
  # Short leases or the product's own timeouts, on the real clock: other work would disturb them.
  test/soak/* | test/validity/* | cmd/redlatch/) echo alone ;;
  # These test the library's concurrency from outside, and are small enough for the race detector.
  test/edges/* | test/faults/* | test/life/* | test/promotion/* | test/siblings/* | test/thirdparty/databases/*) echo race ;;
  # Long loads, whole programs, and code that users never run.
  test/* | */test/* | interop/* | bench/* | tools/*) echo system ;;
  # An example that is a module has large dependencies, which would be compiled a second time.
  examples/*) if [ -f "$1/go.mod" ]; then echo system; else echo race; fi ;;
  *) echo race ;;
  esac
}

# The module in internal/testkit needs Docker, so only make contract-docker runs it.
list() {
  local module packages package folder
  for module in $(git ls-files --cached --others --exclude-standard '*go.mod' ':!internal/testkit' |
    sed 's|/*go\.mod$||; s|^$|.|' | sort); do
    packages=$(go -C "$module" list -find -tags extras -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./...)
    for package in $packages; do
      folder=${package#github.com/redlatch/redlatch}
      echo "$(suite_of "${folder#/}") $module $package"
    done
  done
}

if [ $# -eq 0 ]; then
  list
else
  list | awk -v suite="$1" '
    $1 == suite { if ($2 != module) printf "%s%s", (module == "" ? "" : "\n"), $2; module = $2; printf " %s", $3 }
    END { if (module == "") { print "no package is in the suite " suite >"/dev/stderr"; exit 1 } print "" }'
fi
