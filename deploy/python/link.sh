#!/bin/sh
# Makes python.wasm and python-licenses.txt in the current folder, of the CPython and numpy beside it. build.sh calls it.
# shellcheck disable=SC2046,SC2086 # $CC and the lists are split on purpose
set -eu

"$PYTHON" -S "$RECIPE/freeze.py"
$CC -w -c "$RECIPE/src/library.s" -o library.obj
$CC -O2 -Wall -Werror -DNDEBUG -mbulk-memory -fno-builtin -I../cpython -I../cpython/Include -c modules.c "$RECIPE"/src/*.c

# Without -O, or clang would run a wasm-opt that happens to be installed.
$CC -nostartfiles -o named.wasm library.obj ./*.o $(sed 's|^|../numpy/build/|' ../numpy/build/objects) \
	../cpython/lib*.a ../cpython/Modules/_decimal/libmpdec/libmpdec.a ../cpython/Modules/expat/libexpat.a \
	-lc++ -lc++abi -lc-printscan-long-double -lwasi-emulated-signal -lwasi-emulated-getpid -lwasi-emulated-process-clocks \
	$(llvm-nm-19 --defined-only ./*.o | sed -n 's/.* __wrap_/-Wl,--wrap=/p') \
	-Wl,--fatal-warnings,--strip-debug,--compress-relocations,--stack-first,-z,stack-size=4194304
"$PYTHON" -S "$RECIPE/order.py" apply named.wasm python.wasm

license() {
	printf '======== %s ========\n\n' "$1"
	shift
	cat "$@"
	printf '\n\n'
}
{
	license "CPython, with expat, libmpdec and its other parts" ../cpython/Doc/license.rst
	license zlib ../cpython/zlib/LICENSE
	license bzip2 ../cpython/bzip2/LICENSE
	license numpy ../numpy/LICENSE.txt
	for file in $(cd ../numpy && find numpy/_core/include numpy/fft numpy/linalg numpy/ma numpy/random -name 'LICENSE*' | sort); do
		license "${file%/*}" "../numpy/$file"
	done
	sed '/\*\//q' ../numpy/numpy/_core/src/multiarray/dragon4.c | license "numpy's Dragon4" -
	license wasi-libc /usr/share/doc/wasi-libc/copyright
	license "LLVM's libc++ and compiler-rt" /usr/share/doc/libc++-19-dev-wasm32/copyright
	license "Apache License 2.0" /usr/share/common-licenses/Apache-2.0
} >python-licenses.txt

# For numpy-tests/run.py.
tar -czf numpy-tests.tar.gz -C ../numpy/numpy _core/tests fft/tests lib/tests linalg/tests polynomial/tests random/tests
