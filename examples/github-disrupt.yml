# Fails when an order can newly happen twice or get lost. Copy this file to .github/workflows/disrupt.yml.
# Set the repository variable STRAYBIT_SOURCE to the path of a wheel or a checkout of straybit, or to a git+https URL.
# Replace `npm ci` and `npm run e2e` if your test has other commands.
# Write the baseline once: straybit disrupt --json -- npm run e2e > disruptions.json
name: Disrupt an order

on: [push]

permissions:
  contents: read

env:
  STRAYBIT_SOURCE: ${{ vars.STRAYBIT_SOURCE }}

jobs:
  disrupt:
    runs-on: ubuntu-latest # it has Docker and compose
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          submodules: true # STRAYBIT_SOURCE may name one
      - uses: actions/setup-python@v7
        with:
          python-version: "3.13"
      - run: pip install "${STRAYBIT_SOURCE:?set this CI variable to the path or URL of straybit}"
      - run: npm ci
      # straybit starts the application, and stops it afterwards.
      - run: straybit disrupt --baseline disruptions.json --time 20m -- npm run e2e
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: straybit
          path: | # the history has the application's data
            straybit-out
            !straybit-out/**/history.*
