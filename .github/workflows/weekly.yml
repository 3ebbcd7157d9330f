# ci.yml has fixed seeds and no ThreadSanitizer. These stages of "make soak" look for what it cannot find, each with a new seed.
# The log of a failed job ends with the commands that repeat the failure.
name: weekly

on:
  schedule:
    - cron: '17 3 * * 1'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    runs-on: ubuntu-latest
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        stage: [threads, torture]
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
      - run: scripts/soak ${{ matrix.stage }}
