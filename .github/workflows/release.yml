# Builds the artifacts of a tag and attaches them to the run. A maintainer publishes them: see docs/releases.md.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  artifacts:
    # This runner has Docker, Helm and dpkg.
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 20
          package-manager-cache: false
      - run: .ci/pull-base-image
      - run: npm run release -- --tag "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v4
        with:
          name: flotilla-${{ github.ref_name }}
          path: release/
          if-no-files-found: error
