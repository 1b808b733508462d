#!/bin/sh
# build.sh makes numeric.wasm of src/numeric.c. The committed file was made with Debian
# 12's packages clang-14, lld-14, libclang-rt-14-dev-wasm32 and wasi-libc, and with
# them a rebuild gives the same bytes.
set -eu
cd -- "$(dirname -- "$0")"
"${CC:-clang-14}" --target=wasm32-wasi --sysroot=/usr -std=c11 -Oz -Wall -Wextra -Wconversion -Wshadow -Werror \
	-B../toolchain/support -Wl,--strip-all -Wl,--stack-first -Wl,-z,stack-size=1048576 -o numeric.wasm src/numeric.c
chmod 644 numeric.wasm
