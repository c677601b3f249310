#!/usr/bin/env bash
# Prints the packages of this module whose test files have a line that matches an extended regular
# expression: one import path per line, sorted. Nothing is compiled.
#
#   scripts/packages-with.sh '^func Fuzz'

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# In a variable and not in a pipe, so that a failure of go list ends the script.
# shellcheck disable=SC2016 # a Go template, not shell
files=$(go list -tags extras -f '{{$p := .}}{{range .TestGoFiles}}{{$p.ImportPath}} {{$p.Dir}}/{{.}}
{{end}}{{range .XTestGoFiles}}{{$p.ImportPath}} {{$p.Dir}}/{{.}}
{{end}}' ./...)
while read -r package file; do
  if [ -n "$package" ] && grep -qE "$1" "$file"; then echo "$package"; fi
done <<<"$files" | sort -u
