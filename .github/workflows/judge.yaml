# Runs the scenarios on real clusters each week: docs/internals/testbed.md.
name: judge

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  real:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # The testbed needs root on Debian 12. Its files must not be on the container's overlay.
    container:
      image: rust:1.95-bookworm
      options: --privileged --cgroupns=host
      volumes: [/scratch, "/lib/modules:/lib/modules:ro"]
    env:
      TMPDIR: /scratch
      XDG_CACHE_HOME: /scratch/cache
    steps:
      - uses: actions/checkout@v5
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
      - name: Run the scenarios
        run: |
          modprobe br_netfilter
          # With cgroup v2, only the root cgroup may have both processes and nodes.
          echo $$ >/sys/fs/cgroup/cgroup.procs
          cargo xtask judge real
