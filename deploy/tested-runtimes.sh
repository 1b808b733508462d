#!/usr/bin/env bash
# Hands runtimes from the part of `.ci/run` that tests them to deploy/release.sh, which has no other way to get them. PART is
# science, for the large Python runtimes, or llama.
#
#   PART stage DIR   before the tests: copies the runtimes from DIR, and records their digests and that of the tracked files
#   PART approve     after the tests have passed
#   PART path        prints the directory of the approved runtimes; fails if they or the tracked files have changed
set -euo pipefail
cd "$(dirname "$0")/.."
usage() { echo "usage: $0 science|llama stage DIR | approve | path" >&2 && exit 2; }

case ${1-} in
science) files=(python-{data.wasm,science.wasm,science-licenses.txt}) ;;
llama) files=(llama.wasm) ;;
*) usage ;;
esac
dir=.ci/tools/$1

digests() {
  git ls-files -z | xargs -0 sha256sum | sha256sum
  sha256sum "${files[@]/#/$dir/}"
}

case $#:${2-} in
3:stage)
  rm -rf "$dir" && mkdir -p "$dir"
  cp "${files[@]/#/$3/}" "$dir"
  digests >"$dir/staged"
  ;;
2:approve) mv "$dir/staged" "$dir/approved" ;;
2:path)
  if [ ! -e "$dir/approved" ] || [ "$(digests)" != "$(cat "$dir/approved")" ]; then
    echo "${files[0]} has not passed its tests with the current files. First run: .ci/run --fresh all" >&2
    exit 1
  fi
  echo "$PWD/$dir"
  ;;
*) usage ;;
esac
