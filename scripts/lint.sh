#!/usr/bin/env bash
# Runs golangci-lint on all modules, or formats them. It installs the linter from conda-forge, since
# a build takes minutes.
#
#   scripts/lint.sh run|fmt|install [FLAG…]

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly version=2.12.2
readonly prefix=$PWD/.build/golangci-lint-$version
readonly linter=$prefix/bin/golangci-lint

# The linter finds its cached results by the files' content, but they hold absolute paths. Shared
# with another checkout, or after a move, it would report that folder's files and read its lines.
export GOLANGCI_LINT_CACHE=${GOLANGCI_LINT_CACHE:-$PWD/.build/lint-cache}$PWD

install() {
  [ ! -x "$linter" ] || return 0
  scripts/setup.sh conda
  "$(command -v micromamba || command -v mamba || command -v conda)" create --yes --quiet \
    --prefix "$prefix" --override-channels --channel conda-forge "golangci-lint=$version"
}

# The linter analyses the source of each dependency, and SQLite's is the largest by far. Our code
# imports it only to register the driver, so an empty package changes no finding. A use of one of
# its names would fail here as a compile error.
replace_sqlite() {
  local empty=$PWD/.build/lint-sqlite
  mkdir -p "$empty"
  echo 'module modernc.org/sqlite' >"$empty/go.mod"
  echo 'package sqlite' >"$empty/sqlite.go"
  go work edit -replace "modernc.org/sqlite=$empty" "$1"
}

# The linter keeps a cache for each go.mod, so one run for each module would analyse the standard
# library and rueidis each time. A workspace makes it one run. Modules are found by their go.mod, so
# that a new one can't be forgotten. tools stays outside: its newer dependencies would replace those
# that the tests have compiled.
run() {
  local modules status=0 workspace=$PWD/.build/lint.work
  modules=$(find . \( -name '.?*' -o -path ./tools \) -prune -o -name go.mod -exec dirname {} \;)
  local module folders=() packages=()
  for module in $modules; do folders+=("$PWD/$module") packages+=("$module/..."); done
  rm -f "$workspace"
  GOWORK=$workspace go work init "${folders[@]}"
  replace_sqlite "$workspace"
  GOWORK=$workspace "$linter" run "$@" "${packages[@]}" || status=1
  (cd tools && "$linter" run "$@" ./...) || status=1
  return "$status"
}

case ${1:-} in
install) install ;;
fmt) install; "$linter" "$@" ;;
run) install; shift; run "$@" ;;
*) echo "usage: scripts/lint.sh run|fmt|install [FLAG…]" >&2; exit 2 ;;
esac
