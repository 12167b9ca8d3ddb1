# Every tier of the tests, and the check for advisories, each night and before a release is published.
name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      commands: ${{ steps.list.outputs.commands }}
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - id: list
        shell: bash
        run: |
          {
            echo 'npm test'
            npm test --silent -- system --list | awk '{ print "npm test -- system " $1 }'
            echo 'npm test -- soak --minutes 60'
            echo 'npm run plant -- --check'
            echo 'npm run plant'
            echo 'node tools/bootstrap/release.mjs advisories'
          } | jq --raw-input --null-input --raw-output '"commands=\([inputs])"' >> "$GITHUB_OUTPUT"

  test:
    needs: plan
    uses: ./.github/workflows/test.yml
    with:
      commands: ${{ needs.plan.outputs.commands }}
