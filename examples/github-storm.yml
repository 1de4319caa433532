# Runs each storm for ten minutes with a new seed every night, and compares the run with the previous night's.
# Copy this file to .github/workflows/storm.yml.
# Set the repository variable STRAYBIT_SOURCE to the path of a wheel or a checkout of straybit, or to a git+https URL.
# It expects the suite in chaos-tests/, where `straybit init --file compose.yaml` writes it.
name: Storm

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  STRAYBIT_SOURCE: ${{ vars.STRAYBIT_SOURCE }}

jobs:
  storm:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          submodules: true # STRAYBIT_SOURCE may name one
      - uses: actions/setup-python@v7
        with:
          python-version: "3.13"
      - run: pip install "${STRAYBIT_SOURCE:?set this CI variable to the path or URL of straybit}"
      - uses: actions/cache/restore@v5
        with:
          path: previous-storm
          key: storm-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: storm-
      # pytest starts the application itself.
      # `timeout` stops pytest before the job's time limit, so that it can write its report.
      - id: pytest
        run: timeout 45m pytest chaos-tests --straybit-storm=10m --straybit-seed=random --straybit-forbid-skip --straybit-report="$PWD/straybit-out/storm"
      - run: cat straybit-out/storm/summary.md >> "$GITHUB_STEP_SUMMARY"
        if: always() && hashFiles('straybit-out/storm/summary.md') != ''
      # Exit code 2 is only a warning: a new seed can leave too few rounds of one kind to compare.
      - name: Compare with the previous night
        if: always() && hashFiles('straybit-out/storm/summary.md') != ''
        run: |
          code=0
          straybit diff previous-storm straybit-out/storm --markdown >> "$GITHUB_STEP_SUMMARY" || code=$?
          if [ "$code" != 2 ]; then exit "$code"; fi
          echo "::warning::The comparison with the previous night has no verdict."
      # A storm stops at its first failure, so only a run that passed is kept for the next night.
      - id: keep
        if: always() && steps.pytest.outcome == 'success'
        run: rm -rf previous-storm && cp -r straybit-out/storm previous-storm
      - uses: actions/cache/save@v5
        if: always() && steps.keep.outcome == 'success'
        with:
          path: previous-storm
          key: storm-${{ github.run_id }}-${{ github.run_attempt }}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: storm
          path: straybit-out
