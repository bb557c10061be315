name: Set up Go
description: Installs the version of Go that the Dockerfile declares.

inputs:
  cache:
    description: Whether to keep modules and build results between runs
    default: "false"

runs:
  using: composite
  steps:
    - id: declared
      shell: bash
      run: sed -n 's/^FROM .*golang:\([0-9.]*\).*/version=\1/p' Dockerfile | grep . >>"$GITHUB_OUTPUT"
    - uses: actions/setup-go@v6
      with:
        go-version: ${{ steps.declared.outputs.version }}
        cache: ${{ inputs.cache }}
