# Runs the tests for each push and pull request, and the longer release run once a week or on request.
name: Test

on:
  push:
    branches: ['**']
  pull_request:
  schedule:
    - cron: '17 2 * * 0'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # As a new user would run it: without root, history or further programs.
  unit:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 20
          package-manager-cache: false
      - run: npm test

  all:
    # .ci/run needs Debian 12, which no hosted runner has. See docs/releases.md.
    if: vars.CI_RUNNER != ''
    runs-on: ${{ vars.CI_RUNNER }}
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
        with:
          # Upgrade tests run the code of earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 20
          package-manager-cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/pull-base-image
      # sudo replaces PATH, which has Node.js and micromamba.
      - if: github.event_name == 'push' || github.event_name == 'pull_request'
        timeout-minutes: 90
        run: sudo env "PATH=$PATH" .ci/run --all
      - if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: sudo env "PATH=$PATH" .ci/run --release
