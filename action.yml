name: wavetank
description: Simulate memberlist and Serf clusters, and fail the job if a threshold fails
inputs:
  scenarios:
    description: Scenario files, directories, globs or built-in names, separated by whitespace. If empty, the action only installs Wavetank.
    default: ""
  arguments:
    description: Extra arguments for `wavetank run`, such as `--seeds 50`
    default: ""
  out:
    description: Results directory. Use a different one each time the action runs in the same job.
    default: wavetank-runs
runs:
  using: composite
  steps:
    - name: Install wavetank
      shell: bash
      env:
        GH_TOKEN: ${{ github.token }}
        REPOSITORY: ${{ github.action_repository || github.repository }}
      run: |
        version=$(sed -n 's/^version = "\(.*\)"/\1/p' "$GITHUB_ACTION_PATH/Cargo.toml")
        gh release download "v$version" --repo "$REPOSITORY" --pattern "wavetank-$(uname -s)-$(uname -m).tar.gz" \
          --output - | tar -xz -C "$RUNNER_TEMP"
        echo "$RUNNER_TEMP/wavetank" >> "$GITHUB_PATH"
    - name: Run scenarios
      if: inputs.scenarios != ''
      shell: bash
      env:
        SCENARIOS: ${{ inputs.scenarios }}
        ARGUMENTS: ${{ inputs.arguments }}
        OUT: ${{ inputs.out }}
      run: |
        # macOS ships Bash 3, which does not support `**` and fails here.
        case $SCENARIOS in *'**'*) shopt -s globstar ;; esac
        code=0
        wavetank run $SCENARIOS $ARGUMENTS --out "$OUT" --format github || code=$?
        # There is no report if a scenario is invalid.
        [ ! -e "$OUT/report.md" ] || cat "$OUT/report.md" >> "$GITHUB_STEP_SUMMARY"
        exit $code
