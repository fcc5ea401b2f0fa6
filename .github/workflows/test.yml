name: Test

on:
  push:
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # The tests run as root on Debian 12, and create cgroups, namespaces and mounts.
    container: &debian
      image: node:26-bookworm
      # --init reaps orphans. Checkpoints of moving tasks are kept in /dev/shm.
      options: --privileged --cgroupns=host --init --shm-size=4g
      # Tests mount overlays below /tmp, which the container's own overlay cannot hold.
      volumes:
        - /tmp
    steps:
      - &checkout
        uses: actions/checkout@v5
        with:
          # The compatibility tests build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - &trust-checkout
        name: Let root use the checkout, which the runner's user owns
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - &micromamba
        name: Install micromamba, for the programs that Debian 12 lacks
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
      - run: .ci/run

  lab-parts:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: |
          names=$(node -p "JSON.stringify(Object.keys(require('./test/runner/lab-parts.json')))")
          echo "names=$names" >> "$GITHUB_OUTPUT"

  lab:
    needs: lab-parts
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.lab-parts.outputs.names) }}
    runs-on: ubuntu-24.04
    # A part takes at most 45 minutes, after the installation and the build.
    timeout-minutes: 75
    container: *debian
    steps:
      - *checkout
      - *trust-checkout
      - *micromamba
      - run: ./drvs test --lab "$PART"
        env:
          PART: ${{ matrix.part }}
