name: Retrial
description: Checks whether a Kafka application loses or duplicates work, and writes the result to the job summary

inputs:
  args:
    description: The arguments of `retrial check`, such as `-- python3 billing.py`. Quotes group words, and nothing is expanded
    required: true
  working-directory:
    description: The directory in which the check runs
    default: .
  from:
    description: >-
      The path of a wheel, a release archive or a binary of Retrial, which may have wildcards. Without it, Retrial is built from
      the action's own source with Cargo, and cached
    default: ""
  artifact:
    description: The name under which the results are uploaded, unique in the workflow run. If it is empty, nothing is uploaded
    default: retrial

outputs:
  result:
    description: "`pass`, `fail`, `interrupted`, or `error` if nothing was tested"
    value: ${{ steps.check.outputs.result }}
  results:
    description: The directory with report.json, report.html, report.sarif, junit.xml and the findings
    value: ${{ steps.check.outputs.results }}

# Inputs reach the script only through variables. In `run` they would be executed.
runs:
  using: composite
  steps:
    # The runner's Python may be too old for the script. PATH stays as it is, because the program under test runs with the job's Python.
    - id: python
      uses: actions/setup-python@v7
      with:
        python-version: "3.15"
        update-environment: false
    - id: source
      if: inputs.from == ''
      shell: bash
      run: '"$ACTION_PYTHON" -IB "$GITHUB_ACTION_PATH/packaging/action/action.py" key'
      env:
        ACTION_PYTHON: ${{ steps.python.outputs.python-path }}
    - id: cache
      if: inputs.from == ''
      uses: actions/cache/restore@v6
      with:
        path: ${{ runner.temp }}/retrial/bin
        key: ${{ steps.source.outputs.key }}
    - id: install
      shell: bash
      run: '"$ACTION_PYTHON" -IB "$GITHUB_ACTION_PATH/packaging/action/action.py" install'
      env:
        ACTION_PYTHON: ${{ steps.python.outputs.python-path }}
        INPUT_FROM: ${{ inputs.from }}
        CACHE_HIT: ${{ steps.cache.outputs.cache-hit }}
    # actions/cache itself would save nothing after a failed check.
    - if: inputs.from == '' && steps.cache.outputs.cache-hit != 'true'
      uses: actions/cache/save@v6
      with:
        path: ${{ runner.temp }}/retrial/bin
        key: ${{ steps.source.outputs.key }}
    - id: check
      shell: bash
      run: '"$ACTION_PYTHON" -IB "$GITHUB_ACTION_PATH/packaging/action/action.py" check'
      working-directory: ${{ inputs.working-directory }}
      env:
        ACTION_PYTHON: ${{ steps.python.outputs.python-path }}
        INPUT_ARGS: ${{ inputs.args }}
        INPUT_ARTIFACT: ${{ inputs.artifact }}
    - if: always() && inputs.artifact != '' && steps.check.outputs.results != ''
      uses: actions/upload-artifact@v7
      with:
        name: ${{ inputs.artifact }}
        path: ${{ steps.check.outputs.results }}
