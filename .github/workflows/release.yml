# Publishes the tag that `npm run release -- --publish` has pushed. Failed jobs can be run again: docs/releasing.md.
name: Release

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+']

permissions:
  contents: read

concurrency: release

jobs:
  test:
    uses: ./.github/workflows/nightly.yml

  publish:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    environment: release
    permissions:
      contents: write # the GitHub release
      id-token: write # npm's provenance
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          package-manager-cache: false
      - name: Build and publish
        env:
          GH_TOKEN: ${{ github.token }}
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
          APT_SIGNING_KEY: ${{ secrets.APT_SIGNING_KEY }}
          CLUSTER_APT_PASSPHRASE: ${{ secrets.APT_PASSPHRASE }}
          CLUSTER_APT_KEY: ${{ runner.temp }}/apt-signing-key.asc
        run: |
          registry=$(npm config get registry)
          echo "${registry#https:}:_authToken=\${NPM_TOKEN}" >> ~/.npmrc
          if [ -n "$APT_SIGNING_KEY" ]; then (umask 077 && printenv APT_SIGNING_KEY > "$CLUSTER_APT_KEY"); fi
          unset APT_SIGNING_KEY
          npm run release -- --publish
      - uses: actions/upload-artifact@v4
        with:
          name: apt
          path: dist/release/apt
          if-no-files-found: error
          overwrite: true

  site:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    permissions:
      contents: read
      pages: write
      id-token: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - uses: actions/configure-pages@v5
        id: pages
      - run: npm run docs -- build --out dist/site --base "$BASE_PATH/"
        env:
          BASE_PATH: ${{ steps.pages.outputs.base_path }}
      - uses: actions/download-artifact@v5
        with:
          name: apt
          path: dist/site/apt
      - uses: actions/upload-pages-artifact@v4
        with:
          path: dist/site
      - uses: actions/deploy-pages@v4
        id: deploy
