#!/usr/bin/env bash
# Hands the large Python runtimes from `.ci/run science`, which tests them, to deploy/release.sh, which has no other way to
# get them.
#
#   stage DIR   before the tests: copies the runtimes from DIR, and records their digests and that of the tracked files
#   approve     after the tests have passed
#   path        prints the directory of the approved runtimes; fails if they or the tracked files have changed
set -euo pipefail
cd "$(dirname "$0")/.."
files=(python-{data.wasm,science.wasm,science-licenses.txt})
dir=.ci/tools/science

digests() {
  git ls-files -z -- . ':!.ci/records' | xargs -0 sha256sum | sha256sum
  sha256sum "${files[@]/#/$dir/}"
}

case $#:${1-} in
2:stage)
  rm -rf "$dir" && mkdir -p "$dir"
  cp "${files[@]/#/$2/}" "$dir"
  digests >"$dir/staged"
  ;;
1:approve) mv "$dir/staged" "$dir/approved" ;;
1:path)
  if [ ! -e "$dir/approved" ] || [ "$(digests)" != "$(cat "$dir/approved")" ]; then
    echo "${files[0]} has not passed its tests with the current files. First run: .ci/run --fresh science" >&2
    exit 1
  fi
  echo "$PWD/$dir"
  ;;
*) echo "usage: $0 stage DIR | approve | path" >&2 && exit 2 ;;
esac
