# Repeats your tests with flipped bits on every push. Copy this file to .github/workflows/integrity.yml.
# Set the repository variable STRAYBIT_SOURCE to the path of a wheel or a checkout of straybit, or to a git+https URL.
name: Data integrity

on: [push]

permissions:
  contents: read

env:
  STRAYBIT_SOURCE: ${{ vars.STRAYBIT_SOURCE }}

jobs:
  integrity:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    services: # whatever your tests talk to; its data can be damaged
      redis:
        image: redis:8
        ports: ["127.0.0.1:6379:6379"]
    steps:
      - uses: actions/checkout@v7
        with:
          submodules: true # STRAYBIT_SOURCE may name one
      - uses: actions/setup-python@v7
        with:
          python-version: "3.13"
      - run: pip install "${STRAYBIT_SOURCE:?set this CI variable to the path or URL of straybit}"
      # Install what your tests need.
      - run: if [ -f requirements.txt ]; then pip install -r requirements.txt; fi
      - run: pytest --straybit-check --straybit-baseline=integrity.json --straybit-forbid-skip
      - run: cat straybit-out/check/summary.md >> "$GITHUB_STEP_SUMMARY"
        if: always() && hashFiles('straybit-out/check/summary.md') != ''
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: straybit
          path: |
            straybit-out
            integrity.json
