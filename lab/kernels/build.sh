#!/bin/sh
# build.sh rebuilds the kernels' programs.
#
#   lab/kernels/build.sh          rebuilds every .wasm file in place
#   lab/kernels/build.sh --check  rebuilds into a temporary folder, and
#                                      fails naming each file that differs
#
# It installs nothing. The committed files were made with the packages that
# examples/build.sh names, and with them a rebuild gives the same bytes, in
# whatever folder and whenever it runs. CC names another compiler.

set -eu

compiler=${CC:-clang-14}
kernels=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
check=no
destination=$kernels

case "$#,${1-}" in
0,) ;;
1,--check) check=yes ;;
*)
	echo "usage: $0 [--check]" >&2
	exit 2
	;;
esac

if ! command -v "$compiler" >/dev/null; then
	echo "$0: there is no $compiler; on Debian 12 it comes with: apt-get install clang-14 lld-14 wasi-libc libclang-rt-14-dev-wasm32" >&2
	exit 1
fi

if [ "$check" = yes ]; then
	destination=$(mktemp -d)
	trap 'rm -rf -- "$destination"' EXIT
	trap 'exit 1' HUP INT TERM
fi

# Relative paths, so that nothing of this machine's folders can get into a file.
cd "$kernels/src"
different=0
for program in nbody matrix32 matrix64 sieve collatz sha256 mix fft network guest state products replay noise; do
	case $program in
	guest | products | replay | noise) main= ;;
	state) main=-mexec-model=reactor ;;
	*) main=kernel.c ;;
	esac
	# What clang gets natively, in kernels.go, and what WebAssembly needs.
	"$compiler" -std=c11 -O3 -ffp-contract=off -fno-math-errno -Wall -Wextra -Wconversion -Wshadow -Werror \
		--target=wasm32-wasi --sysroot=/usr -msimd128 -B../../../publisher/toolchain/support \
		-Wl,--strip-all -Wl,--stack-first -Wl,-z,stack-size=65536 \
		-o "$destination/$program.wasm" $main "$program.c"
	chmod 644 "$destination/$program.wasm"
	if [ "$check" = yes ] && ! cmp -s "$destination/$program.wasm" "../$program.wasm"; then
		echo "$0: lab/kernels/$program.wasm is not what its sources give with $("$compiler" --version | head -n 1)" >&2
		different=1
	fi
done
exit $different
