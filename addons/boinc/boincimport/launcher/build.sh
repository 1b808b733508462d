#!/bin/sh
# build.sh [DIR] rebuilds the launchers, by default in place. Debian 12's clang-19 and lld-19 always give the same bytes.
set -eu
output=$(realpath "${1:-$(dirname "$0")}")
cd "$(dirname "$0")"

build() { # TARGET ARCHITECTURE
	clang-19 --target="$1-linux-gnu" -std=gnu11 -Os -ffreestanding -fno-stack-protector -fno-asynchronous-unwind-tables -Wall -Wextra -Werror \
		-nostdlib -static -fuse-ld=lld -Wl,--build-id=none,--strip-all -o "$output/$2.bin" launcher.c
	llvm-objcopy-19 --remove-section=.comment "$output/$2.bin" # it names the compiler's exact build
	chmod 644 "$output/$2.bin"
}
build x86_64 amd64
build aarch64 arm64
