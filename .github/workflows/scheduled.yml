# These checks take too long for each push. They have no caches, so that no test result is reused.
name: scheduled

on:
  schedule:
    - cron: "23 2 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  scheduled:
    name: ${{ matrix.stages }}
    strategy:
      fail-fast: false
      matrix:
        stages: # .ci/run --help explains them
          - platforms newer-go
          - mutants
          - interop upgrade
          - simulate fuzz
          - contract mysql
          - test-long
    runs-on: ubuntu-latest
    container: # as in ci.yml; the go command downloads the newer Go
      image: golang:1.26-bookworm
      options: --init
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        if: matrix.stages != 'platforms newer-go' # a plain go test must pass without it
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Let git use the checkout, which belongs to another user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run ${{ matrix.stages }}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: ${{ matrix.stages }}
          path: |
            .build/*.log
            .build/*.json
          include-hidden-files: true
          overwrite: true
          retention-days: 14

  # One job would not end in time, so five jobs share the 100 runs of each test.
  repeat:
    name: ${{ matrix.stages }} ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4, 5]
        stages:
          - test-virtual
    runs-on: ubuntu-latest
    container:
      image: golang:1.26-bookworm
      options: --init
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Let git use the checkout, which belongs to another user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run ${{ matrix.stages }}
        env:
          VIRTUAL_COUNT: 20
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: ${{ matrix.stages }} ${{ matrix.part }}
          path: .build/repeat
          include-hidden-files: true
          overwrite: true
          retention-days: 14

  systems:
    name: ${{ matrix.runner }}
    strategy:
      fail-fast: false
      matrix:
        runner: [windows-latest, macos-latest, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache: false
      - run: go run ./cmd/redlatch demo
      - run: go test -short ./lua ./config ./rlock ./embedded ./cmd/redlatch/internal/supervise
      - if: runner.os == 'Windows'
        run: go test ./cmd/redlatch
