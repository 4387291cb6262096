# Builds what a release consists of. Publishing is the maintainer's step: see CONTRIBUTING.md.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - name: Check that the tag is the package's version
        run: |
          version=$(node -p "require('./package.json').version")
          [ "$GITHUB_REF_NAME" = "v$version" ] || { echo "::error::package.json has version $version."; exit 1; }
      - name: Build the tarball
        run: |
          npm ci
          mkdir release
          npm pack --pack-destination release
          cp dist/sbom.cdx.json release/
      - name: Build the image
        run: |
          docker build --file deploy/Containerfile --tag "slipway:$GITHUB_REF_NAME" .
          docker run --rm "slipway:$GITHUB_REF_NAME" --version
          docker save --output "release/slipway-image-$GITHUB_REF_NAME.tar" "slipway:$GITHUB_REF_NAME"
      - name: Write the checksums
        working-directory: release
        run: sha256sum -- *.json *.tar *.tgz > SHA256SUMS
      - uses: actions/upload-artifact@v4
        with:
          name: slipway-${{ github.ref_name }}
          path: release
          if-no-files-found: error
