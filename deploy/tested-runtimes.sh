#!/usr/bin/env bash
# Hands the large Python runtimes from `.ci/run science` to deploy/release.sh, which has no other way to get them.
#
#   stage DIR   before the tests: copies the runtimes from DIR, and records their digests and that of the tracked files
#   approve     after the tests have passed
#   path        prints the directory of the approved runtimes; fails if they or the tracked files have changed
set -euo pipefail
cd "$(dirname "$0")/.."
dir=.ci/tools/science

digests() {
  git ls-files -z | xargs -0 sha256sum | sha256sum
  sha256sum $dir/python-*
}

case $#:${1-} in
2:stage)
  rm -rf $dir && mkdir -p $dir
  cp "$2"/python-{data.wasm,science.wasm,science-licenses.txt} $dir
  digests >$dir/staged
  ;;
1:approve) mv $dir/staged $dir/approved ;;
1:path)
  if [ ! -e $dir/approved ] || [ "$(digests)" != "$(cat $dir/approved)" ]; then
    echo "The large Python runtimes have not passed their tests with the current files. First run: .ci/run --fresh all" >&2
    exit 1
  fi
  echo "$PWD/$dir"
  ;;
*) echo "usage: $0 stage DIR | approve | path" >&2 && exit 2 ;;
esac
