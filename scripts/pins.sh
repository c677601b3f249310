#!/usr/bin/env bash
# Makes the nested modules that users fetch require the core of HEAD, and tidies all nested modules.
#
# Here each of them has a replace line, and builds with the core beside it. Go ignores that line in
# a dependency, so who fetches one of them alone gets the core that its go.mod names. Go takes the
# checksum of that core from the checksum database, not from the nested go.sum, which has none.
#
# The version comes from git alone. Run this on the commit that is published, and commit the result
# on top of it: a rebase makes another commit, and then the pin names one that nobody can fetch.
# scripts/release.sh passes the version that it is about to tag.
#
#   scripts/pins.sh [VERSION]

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly core=github.com/redlatch/redlatch

# version prints the tag of HEAD, or its pseudo-version (https://go.dev/ref/mod#pseudo-versions).
version() {
  local tag stamp
  tag=$(git -c versionsort.suffix=- tag --merged HEAD --sort=-version:refname --list 'v[01].*.*' | sed -n 1p)
  stamp=$(TZ=UTC git log -1 --no-show-signature --format=%cd --date=format-local:%Y%m%d%H%M%S)
  stamp+=-$(git rev-parse HEAD | cut -c1-12)
  if [ -z "$tag" ]; then
    echo "v0.0.0-$stamp"
  elif [ "$(git rev-parse "$tag^{commit}")" = "$(git rev-parse HEAD)" ]; then
    echo "$tag"
  elif [[ $tag == *-* ]]; then
    echo "$tag.0.$stamp"
  else
    echo "${tag%.*}.$((${tag##*.} + 1))-0.$stamp"
  fi
}

if ! git diff --quiet HEAD -- . ':!*/go.mod' ':!*/go.sum'; then
  echo "pins: commit your changes first: the pins name HEAD, which does not have them" >&2
  exit 1
fi

pin=${1:-$(version)}
for file in $(git ls-files 'observe/*/go.mod' 'adapters/*/go.mod'); do
  go mod edit -require "$core@$pin" "$file"
  echo "pins: $(dirname "$file") requires $pin"
done
for file in $(git grep -l "^replace $core " -- '*/go.mod'); do
  go -C "$(dirname "$file")" mod tidy
done
