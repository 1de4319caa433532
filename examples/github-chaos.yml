# Runs the chaos suite in containers behind Toxiproxy on every push. Copy this file to .github/workflows/chaos.yml.
# Set the repository variable STRAYBIT_SOURCE to the path of a wheel or a checkout of straybit, or to a git+https URL.
# It expects the suite in chaos-tests/, where `straybit init --model` writes it. For your own compose file, take github-own-nodes.yml.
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
    steps:
      - uses: actions/checkout@v7
        with:
          submodules: true # STRAYBIT_SOURCE may name one
      - uses: actions/setup-python@v7
        with:
          python-version: "3.13"
      - run: pip install "${STRAYBIT_SOURCE:?set this CI variable to the path or URL of straybit}"
      - run: straybit image
      # pytest is stopped before the job's time limit, so that it can write its report.
      - run: timeout 20m pytest chaos-tests --straybit-backend=docker --straybit-forbid-skip --straybit-report="$PWD/straybit-out/chaos"
      - run: cat straybit-out/chaos/summary.md >> "$GITHUB_STEP_SUMMARY"
        if: always() && hashFiles('straybit-out/chaos/summary.md') != ''
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: chaos
          path: straybit-out
