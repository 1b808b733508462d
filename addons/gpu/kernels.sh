#!/usr/bin/env bash
# Compiles the shaders to SPIR-V, which is committed, so that Go alone builds Sheaf. With --check it changes nothing, and
# fails if the committed files are not what their sources give.
#
# It needs glslang and spirv-val on the PATH, in the versions that .ci/common.sh takes from conda-forge. Debian 12's are
# too old for matrix units.
set -euo pipefail
[[ $* =~ ^(--check)?$ ]] || { echo "usage: $0 [--check]" >&2 && exit 2; }
cd "$(dirname "$0")/vulkan"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# compile NAME SOURCE FLAG...
compile() {
  glslang --quiet --target-env vulkan1.3 -g0 "${@:3}" "shaders/$2.comp" -o "$work/$1.spv"
  spirv-val --target-env vulkan1.3 "$work/$1.spv"
}

for name in attend choose dots finish rows store units; do compile $name $name; done
compile narrow-units units -DNARROW

if [ $# = 0 ]; then
  mkdir -p compiled
  cp "$work"/*.spv compiled
elif ! diff -rq "$work" compiled; then
  echo "The compiled shaders are stale. Run addons/gpu/kernels.sh, and commit the result." >&2
  exit 1
fi
