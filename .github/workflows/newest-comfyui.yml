name: Real class on the tested, an earlier and the newest ComfyUI

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash # for pipefail

jobs:
  real-class:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        release: [v0.50.0, v0.33.0, newest]
    env:
      RELEASE: ${{ matrix.release }}
      COMFYUI_SOURCE: https://github.com/Comfy-Org/ComfyUI
      COMFYUI_DIR: /opt/ComfyUI # ComfyUI runs as another user, who can't read the runner's home.
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: ./.github/actions/setup-go
        with: {cache: false} # Unpinned code must not write to other jobs' cache.
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends ffmpeg g++ nftables
      - uses: actions/setup-python@v6
        with: {python-version: "3.13"} # The one that workshops install.
      - name: Clone the release
        run: |
          tag=$RELEASE
          [ "$tag" != newest ] || tag=$(git ls-remote --tags --refs "$COMFYUI_SOURCE" | cut -d/ -f3- | grep -E '^v[0-9]+\.[0-9]+\.[0-9]+$' | sort -V | tail -n 1)
          echo "ComfyUI $tag" | tee -a "$GITHUB_STEP_SUMMARY"
          sudo git clone --depth 1 --branch "$tag" "$COMFYUI_SOURCE" "$COMFYUI_DIR"
      - name: Install its libraries for the CPU
        run: |
          cd "$COMFYUI_DIR"
          sudo "$(command -v python3)" -m venv .venv
          sudo .venv/bin/pip install --no-cache-dir --index-url https://download.pytorch.org/whl/cpu torch torchvision torchaudio
          sudo .venv/bin/pip install --no-cache-dir --requirement requirements.txt setuptools
      - name: Run the class, and check isolation and that models stay loaded
        run: sudo --preserve-env env "PATH=$PATH" make test-real COMFYUI_DIR="$COMFYUI_DIR" ONLY='^TestReal(Class|HookContract|ReleaseCheck.*|Workspaces|CacheSurvivesAnotherUsersJob)$'
      - if: failure()
        run: sudo chmod -R a+rX .cache
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-and-screenshots-${{ matrix.release }}
          include-hidden-files: true
          path: |
            .cache/*.log
            .cache/screenshots
