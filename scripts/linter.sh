#!/usr/bin/env bash
# Installs golangci-lint from conda-forge as .build/golangci-lint. To compile it takes minutes.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

readonly version=2.12.2
readonly prefix=$PWD/.build/linter-$version

if ! [ -x "$prefix/bin/golangci-lint" ]; then
  scripts/setup.sh conda
  conda=$(command -v micromamba || command -v mamba || command -v conda)
  rm -rf "$prefix"
  "$conda" create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "golangci-lint=$version"
fi
ln -sf "$prefix/bin/golangci-lint" .build/golangci-lint
