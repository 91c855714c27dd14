# Runs a sweep in @{shards} shards and merges the results into the @{name}-sweep artifact.
name: @{name}-sweep
on: workflow_dispatch
permissions:
  contents: read
env:
  # The repository that hosts Wavetank's releases, as OWNER/NAME.
  WAVETANK: @{releases}
  GH_TOKEN: ${{ github.token }}
jobs:
  shard:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        shard: [@{all}]
    steps:
      - uses: actions/checkout@v6
      - name: Install
        run: |
          gh release download v@{version} --repo "$WAVETANK" --pattern "wavetank-$(uname -s)-$(uname -m).tar.gz" --output - |
            tar -xz -C "$RUNNER_TEMP"
          echo "$RUNNER_TEMP/wavetank" >> "$GITHUB_PATH"
      - name: Sweep
        run: "@{command} --shard ${{ matrix.shard }}/@{shards} --out @{out}/shard-${{ matrix.shard }}"
      - uses: actions/upload-artifact@v7
        with:
          name: @{name}-shard-${{ matrix.shard }}
          path: "@{folder}/shard-${{ matrix.shard }}"
          retention-days: 7
  merge:
    needs: shard
    runs-on: ubuntu-latest
    steps:
      - name: Install
        run: |
          gh release download v@{version} --repo "$WAVETANK" --pattern "wavetank-$(uname -s)-$(uname -m).tar.gz" --output - |
            tar -xz -C "$RUNNER_TEMP"
          echo "$RUNNER_TEMP/wavetank" >> "$GITHUB_PATH"
      - uses: actions/download-artifact@v8
        with:
          pattern: @{name}-shard-*
          path: shards
      - name: Merge
        run: "wavetank merge shards/* --out merged --format markdown >> \"$GITHUB_STEP_SUMMARY\""
      - uses: actions/upload-artifact@v7
        with:
          name: @{name}-sweep
          path: merged
