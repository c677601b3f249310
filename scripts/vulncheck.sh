#!/usr/bin/env bash
# Looks for known vulnerabilities in what the published modules call, with govulncheck. It fails on
# findings. An unreachable database of vulnerabilities is a failure on GitHub, and elsewhere only a
# warning, because a developer's machine may be offline.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

status=0
for file in go.mod observe/*/go.mod adapters/*/go.mod; do
  module=$(dirname "$file")
  if report=$(go tool -modfile=tools/go.mod govulncheck -C "$module" ./... 2>&1); then
    printf 'vulncheck %s: %s\n' "$module" "$report"
  elif [[ $report == *"fetching vulnerabilities"* && ${GITHUB_ACTIONS:-} != true ]]; then
    printf 'vulncheck: NOT CHECKED, the vulnerability database cannot be reached:\n%s\n' "$report" >&2
    break
  else
    printf 'vulncheck %s: FAILED\n%s\n' "$module" "$report" >&2
    status=1
  fi
done
exit "$status"
