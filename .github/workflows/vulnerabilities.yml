name: Known vulnerabilities

on:
  schedule:
    - cron: "41 3 * * 1"
  workflow_call:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: ./.github/actions/setup-go
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 -tags nodynamic ./agent/comfyume-agent/...
        env:
          CGO_ENABLED: "0"
