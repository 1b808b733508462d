#!/bin/sh
# Builds the programs that the tests run. The results are in the repository, so
# that testing needs no compiler for C; run this after changing a source.
# Needs clang 14 with wasi-libc, and wat2wasm.
set -eu
cd "$(dirname "$0")"
compile() { clang-14 --target=wasm32-wasi --sysroot=/usr -O1 -Wall -Werror -B../../../publisher/toolchain/support -Wl,--strip-all "$@"; }
for f in guest places again card ported tensors list answers; do
	compile "$f.c" -o "$f.wasm"
done
compile -mexec-model=reactor steps.c -o steps.wasm
compile -mexec-model=reactor -DREOPENS steps.c -o reopens.wasm
compile -mexec-model=reactor reload.c -o reload.wasm
for f in traps/*.wat bad/*.wat; do
	wat2wasm "$f" -o "${f%.wat}.wasm"
done
chmod 644 ./*.wasm ./*/*.wasm
