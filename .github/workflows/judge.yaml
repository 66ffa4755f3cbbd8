# Each week: the security advisories of the dependencies, and the scenarios on real clusters
# (docs/internals/testbed.md).
name: judge

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: mamba-org/setup-micromamba@v2
        with:
          environment-file: .ci/tools.yaml
      - run: rustup toolchain install
      # Only a login shell has the programs of micromamba.
      - run: cargo deny check advisories
        shell: bash -el {0}

  real:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    # The testbed needs root on Debian 12. Its files must not be on the container's overlay.
    container:
      image: rust:1.95-bookworm
      options: --privileged --cgroupns=host
      volumes: [/scratch, "/lib/modules:/lib/modules:ro"]
    env:
      TMPDIR: /scratch
      XDG_CACHE_HOME: /scratch/cache
      KOGGE_OLD_BINARY: /scratch/old-kogge
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - name: Install the programs that fetch the others
        run: |
          apt-get update -qq
          apt-get install -qq --no-install-recommends iproute2 kmod
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Build the last release, from which the upgrades start
        env:
          # Version 0.4 has no tag.
          UNTAGGED_RELEASE: "570e8822"
        run: |
          git config --global --add safe.directory "$PWD"
          release=$(git describe --tags --abbrev=0 --match 'v*' HEAD^ || echo "$UNTAGGED_RELEASE")
          git worktree add --detach /scratch/old "$release"
          (cd /scratch/old && cargo build --locked --package kogge)
          mv /scratch/old/target/debug/kogge "$KOGGE_OLD_BINARY"
          git worktree remove --force /scratch/old
      - name: Run the scenarios
        run: |
          modprobe br_netfilter
          # With cgroup v2, only the root cgroup may have both processes and nodes.
          echo $$ >/sys/fs/cgroup/cgroup.procs
          cargo xtask judge real
