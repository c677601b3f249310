#!/usr/bin/env bash
# Runs every fuzz test of the module, one after the other, for the given number of seconds each.
#
#   scripts/fuzz.sh SECONDS
#
# Go writes an input that fails to testdata/fuzz next to the test. From then on `go test` runs it,
# so commit it with the fix. The other fuzz tests still run, and the exit status is 1.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

seconds=${1:-}
if ! [[ $seconds =~ ^[1-9][0-9]*$ ]]; then
  echo "fuzz: the number of seconds must be a whole number of at least 1, not \"$seconds\"" >&2
  exit 2
fi

targets=()
packages=$(scripts/packages-with.sh '^func Fuzz')
for package in $packages; do
  listed=$(go test -list '^Fuzz' "$package")
  while read -r name; do
    if [[ $name == Fuzz* ]]; then targets+=("$package $name"); fi
  done <<<"$listed"
done
if [ ${#targets[@]} -eq 0 ]; then
  echo "fuzz: there is no fuzz test in this module" >&2
  exit 1
fi

mkdir -p .build
readonly output=.build/fuzz-output.txt repeat=.build/fuzz-repeat.log
rm -f "$repeat"

# repetition PACKAGE NAME prints the commands that repeat the last failure. They contain the input,
# because the checkout of a CI job is gone when somebody reads its log.
repetition() {
  local folder input
  folder=.${1#"$(go list -f '{{.Module.Path}}' "$1")"}
  input=$(sed -n 's/^ *Failing input written to //p' "$output")
  if [ -n "$input" ]; then
    echo "mkdir -p $folder/${input%/*} && cat >$folder/$input <<'END'"
    cat "$folder/$input"
    echo END
  fi
  echo "go test -run '^$2\$' $folder"
}

echo "fuzz: ${#targets[@]} fuzz tests, ${seconds} s each"
failed=0
for target in "${targets[@]}"; do
  read -r package name <<<"$target"
  echo "fuzz: $package $name"
  # By default, Go may spend a minute on shortening each input that reaches new code.
  if ! go test -run '^$' -fuzz "^$name\$" -fuzztime "${seconds}s" -fuzzminimizetime 100x "$package" | tee "$output"; then
    failed=$((failed + 1))
    repetition "$package" "$name" >>"$repeat"
  fi
done
if [ "$failed" -gt 0 ]; then
  echo "fuzz: to repeat the failures:"
  cat "$repeat"
fi
echo "fuzz: $((${#targets[@]} - failed)) passed, $failed failed"
[ "$failed" -eq 0 ]
