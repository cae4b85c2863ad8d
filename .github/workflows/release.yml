# Builds the artifacts of a tag, attaches them to the run, and publishes the image and the chart. See docs/releases.md.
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

  # Only this job has write access, and it runs no code of the dependencies.
  publish:
    needs: artifacts
    # This runner has skopeo and Helm.
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v5
        with:
          name: flotilla-${{ github.ref_name }}
          path: release/
      - run: .ci/publish "ghcr.io/$GITHUB_REPOSITORY" release
        env:
          REGISTRY_USER: ${{ github.actor }}
          REGISTRY_TOKEN: ${{ github.token }}
