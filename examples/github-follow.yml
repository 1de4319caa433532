# Fails when damage to a value is no longer detected. Copy this file to .github/workflows/follow.yml.
# Set the repository variable STRAYBIT_SOURCE to the path of a wheel or a checkout of straybit, or to a git+https URL.
# Replace `npm ci` and `npm run e2e` if your test has other commands.
# Write the baseline once: straybit follow --json -- npm run e2e > way.json
name: Follow a value

on: [push]

permissions:
  contents: read

env:
  STRAYBIT_SOURCE: ${{ vars.STRAYBIT_SOURCE }}

jobs:
  follow:
    runs-on: ubuntu-latest # it has Docker and compose
    timeout-minutes: 15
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
      - run: straybit follow --baseline way.json -- npm run e2e
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: straybit
          path: | # the history has the application's data
            straybit-out
            !straybit-out/**/history.*
