name: Long tests

on:
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

env:
  AWS_EC2_METADATA_DISABLED: "true"
  RELIGHT_TEST_WAIT_MS: "300000"

jobs:
  full:
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4]
    runs-on: ubuntu-latest
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v6
        with:
          # Some tests build earlier releases.
          fetch-depth: 0
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      # The Kubernetes tests install their programs with it.
      - uses: mamba-org/setup-micromamba@v2
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends fish jq prometheus zsh
      - run: npm run test:full -- --part ${{ matrix.part }}/4

  mutate:
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4, 5, 6, 7, 8]
    runs-on: ubuntu-latest
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: npm run mutate -- --part ${{ matrix.part }}/8

  simulate:
    runs-on: ubuntu-latest
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      # Without --seed, each run plays new histories.
      - run: npm run soak -- simulate --count 2000 --minutes 120 --shrink
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: failed-histories
          path: build/simulation/
