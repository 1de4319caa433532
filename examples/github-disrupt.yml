# Fails when an order can newly happen twice or get lost. Copy this file to .github/workflows/disrupt.yml.
# Write the baseline once: straybit disrupt --json -- npm run e2e > disruptions.json
name: Disrupt an order

on: [push]

permissions:
  contents: read

jobs:
  disrupt:
    runs-on: ubuntu-latest # it has Docker and compose
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: "3.13"
          cache: pip
      - run: pip install straybit
      - run: docker compose up --wait
      - run: straybit disrupt --baseline disruptions.json --time 20m -- npm run e2e
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: straybit
          path: | # the history has the application's data
            straybit-out
            !straybit-out/**/history.*
