name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          # Some tests build earlier releases.
          fetch-depth: 0
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends prometheus
      - run: .ci/run

  build:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      # The chart must name the image as release.yml publishes it.
      - run: RELIGHT_IMAGE="ghcr.io/${GITHUB_REPOSITORY,,}" npm run release
        env:
          # The packages must have the official nats-server.
          RELIGHT_SERVER_SOURCES: release
      - uses: actions/upload-artifact@v6
        with:
          name: release
          path: build/
          retention-days: 3

  other-systems:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        system: [macos-latest, windows-latest, ubuntu-24.04-arm]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: build
      - run: npm run release -- --try
        shell: bash

  image:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { arch: amd64, system: ubuntu-latest }
          - { arch: arm64, system: ubuntu-24.04-arm }
    runs-on: ${{ matrix.system }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - run: docker build -f deploy/docker/Dockerfile --build-arg "RELIGHT_COMMIT=$GITHUB_SHA" -t relight .
      - name: Back up and recover a cluster inside the image
        run: docker run --rm --read-only --network none relight drill cluster
      - if: github.ref_type == 'tag'
        run: docker save --output image.tar relight
      - if: github.ref_type == 'tag'
        uses: actions/upload-artifact@v6
        with:
          name: image-${{ matrix.arch }}
          path: image.tar
          retention-days: 3
