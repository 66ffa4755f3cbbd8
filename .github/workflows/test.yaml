# The lints and the first tier of tests, for each push and pull request, and before a release.
name: test

on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:

permissions:
  contents: read

env:
  # A fresh clone is compiled once, so the records for a second time would only cost time.
  CARGO_INCREMENTAL: 0

jobs:
  lints:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          environment-file: .ci/tools.yaml
      - run: rustup toolchain install
      - uses: Swatinem/rust-cache@v2
      # Only a login shell has the programs of micromamba.
      - run: cargo xtask ci
        shell: bash -el {0}

  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install
      - uses: Swatinem/rust-cache@v2
      - run: cargo xtask test
