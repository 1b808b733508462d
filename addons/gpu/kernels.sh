#!/usr/bin/env bash
# Compiles the kernels of graphics cards: SPIR-V for Vulkan and PTX for CUDA. Both are committed, so that Go alone
# builds Sheaf. With --check it changes nothing, and fails if they are not what their sources give.
#
# It needs Debian 12's glslang-tools, spirv-tools and clang-14. If NVIDIA's assembler is on PATH, or PTXAS names it
# (pip install nvidia-cuda-nvcc-cu12), the PTX must also pass that, for old and new cards.
set -euo pipefail
cd "$(dirname "$0")"
case ${1:-} in
'' | --check) ;;
*) echo "usage: addons/gpu/kernels.sh [--check]" >&2 && exit 2 ;;
esac
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/vulkan" "$work/cuda"

for type in i8 f32 f64; do
  glslangValidator --quiet --target-env vulkan1.2 -g0 "-DBITS=${type#?}" vulkan/matmul.comp -o "$work/vulkan/matmul_$type.spv"
  spirv-val --target-env vulkan1.2 "$work/vulkan/matmul_$type.spv"
done

clang-14 -x cuda -std=c++17 --cuda-device-only --cuda-gpu-arch=sm_50 --cuda-path=/nonexistent -nocudainc -nocudalib \
  -O2 -ffp-contract=off -Wall -Werror -Wno-unknown-cuda-version -S cuda/matmul.cu -o "$work/cuda/matmul.ptx"
if ptxas=$(command -v "${PTXAS:-ptxas}"); then
  for card in sm_50 sm_61 sm_75 sm_86 sm_90 sm_120; do
    "$ptxas" --gpu-name "$card" --warn-on-spills --warning-as-error "$work/cuda/matmul.ptx" -o /dev/null
  done
elif [ -n "${PTXAS:-}" ]; then
  echo "PTXAS names $PTXAS, which is no program" >&2 && exit 1
fi

for made in "$work"/*/*; do
  file=${made#"$work"/}
  if [ -z "${1:-}" ]; then
    cp "$made" "$file"
  elif ! cmp -s "$made" "$file"; then
    echo "addons/gpu/$file is not what its source gives; run addons/gpu/kernels.sh" >&2 && exit 1
  fi
done
