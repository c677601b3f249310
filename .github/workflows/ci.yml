name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    name: ${{ matrix.stages }}
    strategy:
      fail-fast: false
      matrix:
        stages: # .ci/run --help explains them
          - docs lint vulncheck
          - checks smoke repeat alone
          - race
          - system
    runs-on: ubuntu-latest
    # As root on Debian, .ci/run installs the servers, the databases and Java itself. The image has
    # Go. --init reaps the processes that the tests kill.
    container:
      image: golang:1.26-bookworm
      options: --init
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # a test builds the last release
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Let git use the checkout, which belongs to another user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - id: go
        run: echo "version=$(go env GOVERSION)" >>"$GITHUB_OUTPUT"
      # A cache for each commit would keep growing. After a change of the dependencies or the build,
      # a job starts from its last cache; only a new Go starts empty.
      - uses: actions/cache@v5
        with:
          key: ${{ matrix.stages }} ${{ steps.go.outputs.version }} ${{ hashFiles('**/go.sum', '**/pom.xml', '.ci/run', '.golangci.yml', 'Makefile', 'scripts/lint.sh', 'scripts/suites.sh') }}
          restore-keys: ${{ matrix.stages }} ${{ steps.go.outputs.version }}
          # Java takes its home from the user's account, and not from HOME, which the runner changes.
          path: |
            /go/pkg/mod
            /root/.m2/repository
            ~/.cache/go-build
            ~/.cache/redlatch
            .build/lint-cache
      - run: .ci/run ${{ matrix.stages }}
        env:
          REPEAT_SINCE: ${{ github.event.pull_request.base.sha || github.event.before }}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: ${{ matrix.stages }}
          path: |
            .build/*.log
            .build/*.json
            .build/repeat
          include-hidden-files: true
          overwrite: true
          retention-days: 14
