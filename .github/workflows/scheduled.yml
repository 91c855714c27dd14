# Checks that are too slow for every push, or that depend on a random seed.
name: scheduled
on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  documents:
    name: Slow commands in the docs
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - run: make documents
  fuzz:
    name: Fuzzers
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - run: make fuzz
  verdicts:
    name: Verdicts of fresh random scenarios
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - run: make verdicts SEED="$GITHUB_RUN_ID"
  properties:
    name: Property tests with fresh seeds
    runs-on: ubuntu-latest
    env:
      CARGO_INCREMENTAL: 0
    steps:
      - uses: actions/checkout@v6
      - name: Run the tests with three seeds
        run: |
          for n in 1 2 3; do
            seed=$GITHUB_RUN_ID$n
            make test PROPTEST_RNG_SEED="$seed" || {
              echo "::error::To reproduce, run: make test PROPTEST_RNG_SEED=$seed"
              exit 1
            }
          done
