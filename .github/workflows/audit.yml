# govulncheck needs the internet, and actionlint concerns only GitHub. So .ci/run has neither.
name: audit

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "43 3 * * *" # a vulnerability can become known without a commit

permissions:
  contents: read

jobs:
  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    strategy:
      fail-fast: false
      matrix:
        module: [., deploy, grafana/generate]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # The releases use this version of Go, so its standard library is the one to check.
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.10.0 ./...
        working-directory: ${{ matrix.module }}

  actionlint:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false
      - run: go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
