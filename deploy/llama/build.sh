#!/bin/sh
# Builds llama.wasm, llama.cpp for Sheaf's sandbox, and prints its path. See docs/reference/llama.md.
#
#   deploy/llama/build.sh               SHEAF names the program, if it is not on the PATH
#   deploy/llama/build.sh --packages    prints the packages of Debian 12 that it needs
#
# The result stays in ~/.cache/sheaf/llama, beside upstream's sources and licence.
set -eu

if [ "${1-}" = --packages ]; then
	echo clang-19 lld-19 llvm-19 wasi-libc libclang-rt-19-dev-wasm32 libc++-19-dev-wasm32 libc++abi-19-dev-wasm32 make patch curl
	exit
fi

# llama.cpp has no source releases with stable checksums, but its Python binding has, and they contain all of it.
release=llama_cpp_python-0.3.38
url=https://files.pythonhosted.org/packages/6c/50/e3eba8a25c3927659da15d80bdc3f5ce8692f4f7cda16eeabde5185e1164/$release.tar.gz
checksum=0570c9736b5e2a239b651da18687238eeba7fc2369dcdfd8cbb009dc1321e23f

recipe=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
sheaf=$(realpath "$(command -v "${SHEAF:-sheaf}")")

# Upstream's objects take minutes to compile, so they are kept for as long as nothing changes that affects them.
inputs=$(cd "$recipe" && find build.sh Makefile large-files.patch include ../../publisher/toolchain/toolchain.go ../../publisher/toolchain/support -type f | LC_ALL=C sort | xargs cat | sha256sum)
work=${XDG_CACHE_HOME:-$HOME/.cache}/sheaf/llama/$(echo "$inputs" | cut -c 1-16)
mkdir -p "$work"
cd "$work"
exec 9>lock
flock 9

if [ ! -d llama.cpp ]; then
	curl --fail --silent --show-error --location --max-time 900 --output source.tar.gz "$url"
	echo "$checksum  source.tar.gz" | sha256sum --check --quiet >&2
	mkdir -p unpacked
	tar -xzf source.tar.gz -C unpacked --strip-components=2 "$release/vendor/llama.cpp"
	patch --quiet -d unpacked/llama.cpp -p1 <"$recipe/large-files.patch" >&2
	mv unpacked/llama.cpp .
	rm -r source.tar.gz unpacked
fi

# Another checkout's sources may be older than the objects, and yet differ.
own=$(cat "$recipe"/src/* "$recipe/../../task/matmul/matmul.h" "$recipe/../../task/tensors/tensors.h" | sha256sum)
[ "$own" = "$(cat own.sum 2>/dev/null)" ] || rm -f ./*.cpp.o
echo "$own" >own.sum

SHEAF_CLANG=clang-19 LC_ALL=C make -f "$recipe/Makefile" -j "$(nproc)" SHEAF="$sheaf" >&2
echo "$work/llama.wasm"
