name: Test and release

on:
  push:
    branches: [main]
    tags: ["v[0-9]*"]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: ./.github/actions/setup-go
        with: {cache: true}
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends ffmpeg nftables prometheus rclone
      - run: sudo --preserve-env env "PATH=$PATH" make test test-rest # The isolation tests need root.

  # As an ordinary user, without make and with only the programs that the runner has.
  plain-go:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: ./.github/actions/setup-go
      - run: go vet ./...
      - run: go test ./...

  # A release does not wait for this job.
  macos:
    runs-on: macos-15
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: ./.github/actions/setup-go
        with: {cache: true}
      - run: brew install ffmpeg
      - run: make test test-rest

  vulnerabilities:
    uses: ./.github/workflows/vulnerabilities.yml

  release:
    if: github.ref_type == 'tag'
    needs: [test, plain-go, vulnerabilities]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: ./.github/actions/setup-go
      - run: make dist
      - name: Check that the tag is the source's version
        run: dist/comfyume-agent-linux-amd64 version | grep -F " ${GITHUB_REF_NAME#v}+"
      - run: gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --generate-notes
        env:
          GH_TOKEN: ${{ github.token }}
