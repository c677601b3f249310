#!/usr/bin/env bash
# Fails when a comment line in a Go file, a Lua file or a shell script is longer than 100 columns.
# Directives such as //nolint and //go:build don't count. Nor do example_test.go files, whose output
# is in comments, and the KEYS, ARGV and replies of a Lua script, which have one line each.
# Nor does the code that other libraries generate.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

if LC_ALL=C.UTF-8 git grep -nP '^(?=\s*(//\s|# |-- (?!KEYS|ARGV|reply ))).{101,}$' -- \
  '*.go' '*.lua' '*.sh' .ci/run ':!*example_test.go' ':!test/thirdparty/generated'; then
  echo "comment-width: wrap these comment lines at 100 columns" >&2
  exit 1
fi
