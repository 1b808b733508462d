#!/bin/sh
# Rebuilds matmul.wasm in place. With the packages that examples/build.sh names it has the same bytes.
set -eu
cd "$(dirname "$0")"

# The module shares a program's memory, so it may have no stack there, and no data. Address 0 is as good as any other.
flags="--target=wasm32-wasi --sysroot=/usr -std=c11 -O3 -msimd128 -ffp-contract=off -fno-delete-null-pointer-checks -Wall -Wextra -Werror"
# shellcheck disable=SC2086 # a list
{
	if clang-14 $flags -S -o - matmul.c | grep -E 'global\.[gs]et|\.section.*\.(data|rodata|bss)'; then
		echo "$0: matmul.c needs memory of its own" >&2
		exit 1
	fi
	clang-14 $flags -nostdlib -B../../../publisher/toolchain/support -Wl,--no-entry,--import-memory,--strip-all,-z,stack-size=0 -o matmul.wasm matmul.c
}
chmod 644 matmul.wasm
