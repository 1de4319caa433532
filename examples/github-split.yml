# Splits a chaos suite on your compose file over three jobs, and merges their reports. Copy this file to .github/workflows/chaos.yml.
# Set the repository variable STRAYBIT_SOURCE to the path of a wheel or a checkout of straybit, or to a git+https URL.
# It expects the suite in chaos-tests/, where `straybit init --file compose.yaml` writes it.
name: Chaos

on: [push]

permissions:
  contents: read

env:
  STRAYBIT_SOURCE: ${{ vars.STRAYBIT_SOURCE }}

jobs:
  chaos:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        group: [1, 2, 3]
    env:
      SPLITS: ${{ strategy.job-total }}
      GROUP: ${{ matrix.group }}
    steps:
      - uses: actions/checkout@v7
        with:
          submodules: true # STRAYBIT_SOURCE may name one
      - uses: actions/setup-python@v7
        with:
          python-version: "3.13"
      - run: pip install "${STRAYBIT_SOURCE:?set this CI variable to the path or URL of straybit}" pytest-split
      # Each job starts its own application.
      # `timeout` stops pytest before the job's time limit, so that it can write its report.
      - run: >-
          timeout 20m pytest chaos-tests --straybit-forbid-skip --straybit-report="$PWD/parts/$GROUP"
          --splits="$SPLITS" --group="$GROUP" --splitting-algorithm=least_duration
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          # A job that is run again adds a folder, so that its pass does not hide an earlier failure.
          name: part-${{ matrix.group }}-${{ github.run_attempt }}
          path: parts

  report:
    needs: chaos
    if: always() # a skipped job would count as a success
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with:
          submodules: true
      - uses: actions/setup-python@v7
        with:
          python-version: "3.13"
      - run: pip install "${STRAYBIT_SOURCE:?set this CI variable to the path or URL of straybit}"
      - uses: actions/download-artifact@v7
        with:
          pattern: part-*
          path: parts
      # It fails if a test has failed, or if a job is missing or did not finish.
      - run: straybit report parts --out straybit-out/chaos
      - run: cat straybit-out/chaos/summary.md >> "$GITHUB_STEP_SUMMARY"
        if: always() && hashFiles('straybit-out/chaos/summary.md') != ''
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: chaos-${{ github.run_attempt }}
          path: straybit-out
