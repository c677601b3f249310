#!/usr/bin/env bash
# Vets and tests what a change can have broken, for make check. It must work with macOS's bash 3.2.
#
#   scripts/check.sh [COMMIT]
#
# The change is what differs from the commit, or else from the point where the branch has left main.
# If nothing differs from that point, the change is the last commit.
#
# The packages of the race suite are tested if they or their imports have changed, and the others,
# which take longer, only if they have changed themselves. The Makefile supplies TAGS and WITH_RACE.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly root=github.com/redlatch/redlatch

changed_files() { git diff --name-only --no-renames "$1" -- && git ls-files --others --exclude-standard; }

default_base() {
  local base
  base=$(git merge-base HEAD origin/main 2>/dev/null || git merge-base HEAD main 2>/dev/null || echo HEAD)
  if [ -n "$(changed_files "$base")" ]; then echo "$base"; else git rev-parse -q --verify HEAD^ || echo HEAD; fi
}

# package_of FILE prints the package that has the file, embeds it or tests it.
package_of() {
  local folder
  case $1 in
  *.md | docs/*) folder=test/docs ;;
  Makefile | scripts/* | .*) folder=test/module ;;
  *) folder=$(dirname "$1") ;;
  esac
  while [ "$folder" != . ] && ! compgen -G "$folder/*.go" >/dev/null || [[ $folder == */testdata* ]]; do
    folder=$(dirname "$folder")
  done
  if [ "$folder" != . ]; then echo "$root/$folder"; elif [[ $1 != */* ]]; then echo "$root"; fi
}

packages_of() { while read -r file; do package_of "$file"; done | sort -u; }

# affected PACKAGE… prints those whose tests have changed, or import something that has changed.
affected() {
  go list -e -test -f '{{.ImportPath}} {{join .Deps " "}}' "$@" | awk '
    BEGIN { n = split(ENVIRON["changed_code"], names); while (n) code[names[n--]]
            n = split(ENVIRON["changed"], names); while (n) changed[names[n--]] }
    sub(/\.test$/, "", $1) { hit = $1 in changed; for (i = 2; i <= NF; i++) hit = hit || $i in code; if (hit) print $1 }'
}

# shellcheck disable=SC2086 # one word for each package and variable
check_module() {
  local module=$1 raced plain own status=0
  raced=$(awk -v m="$module" '$2 == m && $1 == "race" { print $3 }' <<<"$suites")
  plain=$(awk -v m="$module" '$2 == m && $1 != "race" { print $3 }' <<<"$suites" | grep -Fx "$changed" || true)
  cd "$module" || return
  own=$(go list -find -tags "$TAGS" ./...) || return
  own=$(grep -Fx "$changed" <<<"$own" || true)
  if [ -n "$raced" ]; then raced=$(affected $raced) || return; fi
  if [ -n "$plain" ]; then # all tests of a package can need a tag
    plain=$(go list -e -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' $plain) || return
  fi
  if [ -n "$own" ]; then go vet -tags "$TAGS" $own || status=1; fi
  if [ -n "$raced" ]; then env $with_race go test $race "${flags[@]}" $raced || status=1; fi
  if [ -n "$plain" ]; then go test "${flags[@]}" $plain || status=1; fi
  return "$status"
}

base=${1:-$(default_base)}
files=$(changed_files "$base")
changed=$(packages_of <<<"$files")
changed_code=$(sed '/_test\.go$/d; /testdata\//d; /^$/d' <<<"$files" | packages_of)
export changed changed_code
echo "check: $(wc -w <<<"$files" | tr -d ' ') files differ from $(git rev-parse --short "$base")"
[ -n "$files" ] || exit 0

# Tests that pass stay in Go's cache, so a second run repeats only what has changed since the first.
flags=(-short -vet=off -timeout 15m)
with_race="$WITH_RACE REDLATCH_SAMPLE=1" race=-race
if [ "$(go env GOOS)" != darwin ] && [ "$(go env CGO_ENABLED)" != 1 ]; then
  echo "check: running WITHOUT the race detector, which needs a C compiler here" >&2
  with_race='' race=''
fi

suites=$(scripts/suites.sh)
status=0
for module in $(awk '{ print $2 }' <<<"$suites" | uniq); do
  (check_module "$module") || status=1
done
exit "$status"
