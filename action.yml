# Inputs reach the scripts in action/ only through the environment, so that no shell reads them as code. See
# docs/guides/suites-and-ci.md#continuous-integration.
name: growler
description: Test a DynamoDB-compatible store's consistency guarantees, and keep the evidence of a failure.

inputs:
  command:
    description: >-
      `test`, `audit`, `app`, `suite` or `merge` with its arguments, quoted as in a shell, but never expanded.
      `install` only puts growler on the PATH.
    required: true
  baseline:
    description: For `test`, `audit` and `suite`, the file of known defects. The step then fails only on what is new.
    default: ""
  baseline-update:
    description: With `true`, the results are recorded in `baseline` instead of failing the step, and the file is uploaded with them.
    default: "false"
  package:
    description: Path or URL of a growler binary or release archive. By default, growler is built once and cached.
    default: ""
  sha256:
    description: The checksum that `package` must have.
    default: ""
  upload:
    description: When to upload the results, `failure`, `always` or `never`. By default `failure`, or `always` for a shard or an update.
    default: ""
  artifact:
    description: The artifact's name, unique in the workflow run. By default, `growler-COMMAND-` and a random suffix.
    default: ""

outputs:
  verdict:
    description: The name of the exit code, such as `pass` or `violation`.
    value: ${{ steps.run.outputs.verdict }}
  exit-code:
    description: Growler's exit code.
    value: ${{ steps.run.outputs.exit-code }}
  directory:
    description: The directory of the run, audit, application's test or suite, with `index.html` and `junit.xml`. Empty if none was made.
    value: ${{ steps.run.outputs.directory }}
  artifact:
    description: The artifact's name. Empty if nothing was uploaded.
    value: ${{ steps.run.outputs.artifact }}

runs:
  using: composite
  steps:
    - id: source
      if: inputs.package == ''
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/action/install.sh" key

    - id: cache
      if: inputs.package == ''
      uses: actions/cache/restore@v5
      with:
        key: ${{ steps.source.outputs.key }}
        path: ${{ steps.source.outputs.path }}

    - id: install
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/action/install.sh" install
      env:
        INPUT_PACKAGE: ${{ inputs.package }}
        INPUT_SHA256: ${{ inputs.sha256 }}

    # Saved now: `actions/cache` saves only at the end of a job that passed.
    - if: inputs.package == '' && steps.cache.outputs.cache-hit != 'true'
      uses: actions/cache/save@v5
      with:
        key: ${{ steps.source.outputs.key }}
        path: ${{ steps.source.outputs.path }}

    # `exec`, because a cancelled job signals only the step's first process.
    - id: run
      if: inputs.command != 'install'
      shell: bash
      run: exec python3 "$GITHUB_ACTION_PATH/action/run.py"
      env:
        INPUT_BINARY: ${{ steps.install.outputs.binary }}
        INPUT_COMMAND: ${{ inputs.command }}
        INPUT_BASELINE: ${{ inputs.baseline }}
        INPUT_BASELINE_UPDATE: ${{ inputs.baseline-update }}
        INPUT_UPLOAD: ${{ inputs.upload }}
        INPUT_ARTIFACT: ${{ inputs.artifact }}

    - if: always() && steps.run.outputs.artifact != ''
      uses: actions/upload-artifact@v7
      with:
        name: ${{ steps.run.outputs.artifact }}
        path: ${{ steps.run.outputs.staged }}
        include-hidden-files: true
        if-no-files-found: error
