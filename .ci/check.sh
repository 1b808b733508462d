#!/usr/bin/env bash
# The shell's side of .ci/run, which calls it in two ways:
#
#   check.sh --list      prints each check with its inputs
#   check.sh PART NAME   runs one check
# shellcheck source=/dev/null disable=SC2317 # the parts call check
set -euo pipefail
shopt -s extglob
. .ci/common.sh
. .ci/subjects.sh

if [ "$1" = --list ]; then
  check() { echo "$(basename "$part" .sh) $* $part"; }
  # The longest checks start first, so that they use the time in which other checks wait.
  # kubernetes comes last, because it reuses the release that the part releases builds.
  for part in $(printf '%s\n' .ci/parts/{runtimes,tests,race,python,releases,science,!(kubernetes),kubernetes}.sh | awk '!seen[$0]++'); do
    [ ! -e "$part" ] || (. "$part")
  done
  exit
fi

check() { :; }
export PASSED_TESTS=$OUTPUT/tests
uses go env GOVERSION GOARCH GOAMD64 GOEXPERIMENT
uses uname --kernel-release
uses grep --max-count 1 'model name' /proc/cpuinfo
uses dpkg-query --show bash coreutils git libc6
. ".ci/parts/$1.sh"
"$2"
