name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  # Finds most mistakes within minutes, before the long runs begin.
  precheck:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    container:
      image: gcc:16
      options: --init
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --system --add safe.directory '*'
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: make precheck WERROR=1 CFLAGS=-g0

  ci:
    needs: precheck
    runs-on: ubuntu-latest
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        part: [lint, check, check-rest, interop, torture, fuzz, sanitizers]
    container:
      image: gcc:16
      # Tests mount small disks and make network namespaces; --init collects the processes that they kill.
      options: --init --privileged
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # tests/compat builds a released version
          persist-credentials: false
      - run: git config --system --add safe.directory '*'
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: .ci/run ${{ matrix.part }}

  # The README's commands on Debian, with GCC 16 from conda-forge.
  debian:
    needs: precheck
    runs-on: ubuntu-latest
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        debian: [bookworm, trixie]
    container:
      image: debian:${{ matrix.debian }}
      options: --init --privileged
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --system --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v3
      - run: scripts/install-gcc /usr/local
      - run: make demo
      - run: make check

  # The README's commands as an ordinary user, beside a libraft that is too old for esdb-raftd.
  ubuntu:
    needs: precheck
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends libraft-dev
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
      - run: scripts/install-gcc "$HOME/gcc" && echo "$HOME/gcc/bin" >>"$GITHUB_PATH"
      - run: make demo
      - run: make check
