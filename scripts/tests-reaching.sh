#!/usr/bin/env bash
# Prints the tests of a folder that have a mark, or get to one by the package's functions and
# variables: one name per line, sorted. MARKS is an extended regular expression.
#
#   scripts/tests-reaching.sh FOLDER MARKS

set -euo pipefail

awk -v marks="$2" '
  /^func [A-Za-z]/ { name = $2; sub(/[[(].*/, "", name) }
  /^var [A-Za-z].*[{]$/ { name = $2; variable[name] = 1 }
  name != "" { body[name] = body[name] $0 "\n" }
  /^}/ || /^func .*}$/ { name = "" }
  END {
    do {
      more = 0
      for (f in body) if (f !~ /^Test/ && !(f in known) && body[f] ~ marks helpers) {
        known[f] = more = 1
        helpers = helpers "|[^A-Za-z.]" f (f in variable ? "[^A-Za-z]" : "[(]")
      }
    } while (more)
    for (f in body) if (f ~ /^Test/ && f != "TestMain" && body[f] ~ marks helpers) print f
  }' "$1"/*_test.go | sort
