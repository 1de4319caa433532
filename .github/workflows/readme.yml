# The README's commands, from a clean checkout. .ci/run has the full set of checks.
name: README

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  readme:
    strategy:
      fail-fast: false
      matrix:
        include:
          - {os: ubuntu-latest, python: "3.11", backend: docker}
          - {os: macos-latest, python: "3.13", backend: process} # these runners have no Docker
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: ${{ matrix.python }}
          cache: pip
          cache-dependency-path: constraints.txt
      - run: make demo
      - run: make chaos BACKEND=${{ matrix.backend }}
        if: ${{ !cancelled() }}
      - run: make test
        if: ${{ !cancelled() }}
      - run: cat straybit-out/chaos/summary.md >> "$GITHUB_STEP_SUMMARY"
        if: always() && hashFiles('straybit-out/chaos/summary.md') != ''
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: reports-${{ matrix.os }}
          path: straybit-out
