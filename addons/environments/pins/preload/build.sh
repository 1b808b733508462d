#!/bin/sh
# build.sh [OUTPUT] rebuilds libpins.so, by default in place. Debian 12's clang-19 and lld-19 always give the same bytes.
set -eu
output=$(realpath "${1:-$(dirname "$0")/libpins.so}")
cd "$(dirname "$0")"
export LC_ALL=C
stubs=$(mktemp -d)
trap 'rm -r "$stubs"' EXIT

link() { clang-19 --target=x86_64-linux-gnu -shared -nostdlib -fuse-ld=lld "$@"; }

# Linking against an empty libc records no symbol versions, so the library works with any glibc from 2.34 on.
link -Wl,-soname,libc.so.6 -o "$stubs/libc.so" -x c /dev/null
link -std=gnu11 -O2 -fPIC -fvisibility=hidden -ftls-model=initial-exec -fcx-limited-range -fno-delete-null-pointer-checks \
	-Wall -Wextra -Wno-unused-parameter -Werror \
	-Wl,-soname,libpins.so,--version-script=versions.map,-Bsymbolic,-z,now,--build-id=none,--strip-all -o "$output" ./*.c "$stubs/libc.so"
objcopy --remove-section=.comment "$output" # it names the compiler's exact build
chmod 644 "$output"
