# Runs each part of .ci/run on a machine of its own: the short checks for every change, and all checks once a week.
# The machines start empty, so only the committed records are reused. See docs/build/ci.md.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v5
      - id: list # kubernetes:long needs cgroup v1, which these machines lack
        shell: bash
        env:
          FORMS: ${{ contains('push pull_request', github.event_name) && 'short' || 'short|long' }}
        run: |
          parts=$(.ci/check.sh --list | awk -v forms="$FORMS" '$2 ~ forms {print $1 ":" $2}' | jq -Rnc '[inputs] - ["kubernetes:long"] | unique')
          echo "parts=$parts" >>"$GITHUB_OUTPUT"

  part:
    needs: plan
    name: ${{ matrix.part }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.plan.outputs.parts) }}
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init # the checks create namespaces and mount disks
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # earlier releases are built from the history
      - uses: actions/setup-go@v6
        with:
          go-version-file: .go-version
          cache: false
      - uses: actions/setup-node@v5
        with:
          node-version: 20
      - uses: mamba-org/setup-micromamba@v2
      - env:
          PART: ${{ matrix.part }}
        run: |
          git config --global --add safe.directory "$PWD"
          .ci/run "$PART"
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs-${{ strategy.job-index }}
          path: ~/.cache/sheaf-test/logs
          include-hidden-files: true

  verdict:
    needs: part
    if: always()
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - env:
          RESULT: ${{ needs.part.result }}
        run: test "$RESULT" = success
