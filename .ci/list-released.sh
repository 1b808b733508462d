#!/usr/bin/env bash
# Adds what each release in .ci/releases.txt offers to the lists in cmd/sheaf/testdata/released. It runs today's tests of
# those lists on each release, where they write the lists instead of checking them.
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=.ci/common.sh
. .ci/common.sh
BUILT=$(mktemp -d)
OUTPUT=$BUILT lists=$PWD/cmd/sheaf/testdata/released
trap 'rm -rf "$BUILT"' EXIT

for release in $(releases); do
  step "$release"
  released "$release"
  cp --parents cmd/sheaf/released_test.go "$RELEASED/$release"
  go test -C "$RELEASED/$release" -vet=off ./cmd/sheaf -run TestReleasedSurface -args -write-released "$lists"
  go test -vet=off ./cmd/sheaf -run "$(scripts released)" -args -write-released "$lists" -released "$RELEASED/$release/sheaf"
done
git diff --stat -- cmd/sheaf/testdata/released
