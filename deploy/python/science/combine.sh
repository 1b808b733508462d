#!/bin/sh
# Links data.wasm and science.wasm from python.wasm's parts and the libraries.
# shellcheck disable=SC2046,SC2086 # $CC and the lists are split on purpose
set -eu
# shellcheck source=deploy/python/science/common.sh
. "$RECIPE/science/common.sh"

for name in cycler fonttools joblib packaging pyparsing python_dateutil six tzdata; do
	"$PYTHON" -m zipfile -e ../downloads/"$name"-*.whl site
done
add_metadata numpy ../numpy
cp "$RECIPE"/science/src/*.py site

# Spreadsheets in Chinese, Japanese and Korean need these encodings.
for source in ../cpython/Modules/cjkcodecs/*.c; do
	name=$(basename "$source" .c)
	wasi-cc -c "$source" -o codec.o
	wasi-cc -shared -o "site/_${name#_}.so" codec.o
done
rm codec.o

support=$RECIPE/../../publisher/toolchain/support
echo "$support"/*.c ../cpython/zlib/compress.c | compile support wasi-cc
echo "$support"/*.cc | compile support wasi-c++ -std=c++17
flags="-O2 -Wall -Werror -DNDEBUG -DSNAPSHOT -mbulk-memory -fno-builtin -I../cpython -I../cpython/Include"
$CC $flags -D__real___wasi_path_open=site_path_open -c "$RECIPE"/src/*.c
# numpy has its own small LAPACK, which must not take the place of scipy's.
numpy=$(sed 's|^|../numpy/build/|' ../numpy/build/objects)
wasi-cc -shared -o linalg.obj $(echo "$numpy" | grep /linalg/)

# link_with OUTPUT STAGE...: adds the libraries of those stages to ./site, and links all that is there.
link_with() {
	output=$1 && shift
	for stage; do
		cp -rlf "../$stage/site" .
	done
	"$PYTHON" -S "$RECIPE/science/pack.py"

	sed 's/library/site_data/g; s/site_data.bin/site.bin/; /^$/q' "$RECIPE/src/library.s" | $CC -w -c -x assembler - -o data.o
	$CC $flags -I../cpython/zlib -I"$RECIPE/science/src" -c table.c "$RECIPE"/science/src/*.c

	# CPython comes first, so that `finish snapshot` can spare it the checks for exceptions.
	$CC -nostartfiles -o "$output" ../link/library.obj ./*.o ../cpython/lib*.a support/*.o -lc-printscan-long-double -lc ../link/modules.o \
		$(echo "$numpy" | grep -v /linalg/) linalg.obj $(cat objects) ../lapack/liblapack.a \
		../cpython/Modules/_decimal/libmpdec/libmpdec.a ../cpython/Modules/expat/libexpat.a \
		-lc++ -lc++abi -lwasi-emulated-signal -lwasi-emulated-getpid -lwasi-emulated-process-clocks \
		$(llvm-nm-19 --defined-only ./*.o | sed -n 's/.* __wrap_/-Wl,--wrap=/p') \
		-Wl,--fatal-warnings,--error-limit=0,--strip-debug,--stack-first,-z,stack-size=4194304
}

link_with data.wasm pandas imaging matplotlib
link_with science.wasm scipy sklearn
