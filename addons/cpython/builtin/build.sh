#!/usr/bin/env bash
# Builds a runtime that the program embeds, and puts it here and its notices into internal/licenses. Commit both.
#
#   addons/cpython/builtin/build.sh python|llama [--check]
#
# With --check it changes nothing, and fails if the committed files differ. It needs Debian 12 with zstd, and the packages
# that deploy/python/build.sh or deploy/llama/build.sh lists with --packages. llama also needs sheaf, on the PATH or in SHEAF.
set -euo pipefail
[[ $* =~ ^(python|llama)(\ --check)?$ ]] || { echo "usage: $0 python|llama [--check]" >&2 && exit 2; }
cd "$(dirname "$0")/../../.."
compressed=addons/cpython/builtin/$1.wasm.zst
notices=internal/licenses/$1.txt
module=$("deploy/$1/build.sh")
built_notices=${module%.wasm}-licenses.txt

if [ $# = 1 ]; then
  zstd -19 --long=25 <"$module" >"$compressed"
  cp "$built_notices" "$notices"
elif ! zstdcat "$compressed" | cmp - "$module" || ! cmp "$notices" "$built_notices"; then
  echo "$compressed is stale. Run addons/cpython/builtin/build.sh $1, and commit the result." >&2
  exit 1
fi
