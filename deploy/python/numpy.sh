#!/bin/sh
# Compiles numpy in the current folder, for the CPython beside it. build.sh calls it.
# numpy's own build makes shared libraries, which WASI lacks: only their objects are made, and listed in build/objects.
set -eu

tar -xf ../sources/numpy-*.tar.gz --strip-components=1
cat "$RECIPE"/patches/numpy-*.patch | patch -p1 --fuzz=0
mkdir sheaf && cp "$RECIPE"/patches/numpy-*.h sheaf
"$PYTHON" -m zipfile -e ../sources/Cython-*.whl host
# Cython would write this folder's name into code objects.
sed -i 's|get_filenametable_entry()|&.rpartition("/numpy/numpy/")[2]|' host/Cython/Compiler/ExprNodes.py

# numpy keeps its compilers' commands in a module, so these have names without a folder.
# Loops over arrays are made fast, with vectors; the rest is made small. src/system.c has the floating-point flags.
mkdir bin
cat >bin/wasi-cc <<-'end'
	#!/bin/sh
	case "$*" in
	*loops*.dispatch.c* | *matmul.c* | *einsum_sumprod.c* | *f2c_blas.c*) level="-O2 -msimd128" ;;
	*/distributions/* | */npysort/quicksort* | *random/src/*) level=-O2 ;;
	*.pyx.c* | *_tests.*) level=-Oz ;;
	*) level=-Os ;;
	esac
	case $0 in
	*++) language="--driver-mode=g++ -isystem/usr/include/wasm32-wasi/c++/v1 -fignore-exceptions -Drestrict=__restrict" ;;
	esac
	case " $* " in
	*" -c "*) ;;
	*) level=-O0 ;;
	esac
	exec $CC $language -I"$WORK/cpython" -I"$WORK/cpython/Include" -I"$WORK/numpy/sheaf" -ffile-prefix-map="$WORK"= "$@" $level \
		-fno-trapping-math -fno-PIC -fwrapv -DFE_INVALID=1 -DFE_DIVBYZERO=4 -DFE_OVERFLOW=8 -DFE_UNDERFLOW=16
end
cp bin/wasi-cc bin/wasi-c++
printf '#!/bin/sh\nexec %s -m cython --no-docstrings "$@"\n' "$PYTHON" >bin/cython
chmod +x bin/*
export PATH="$PWD/bin:$PATH" PYTHONPATH="$PWD/host" WORK="${PWD%/*}"

cat >wasi.ini <<-end
	[binaries]
	c = 'wasi-cc'
	cpp = 'wasi-c++'
	cython = 'cython'
	ar = '$AR'
	python = '$PYTHON'
	[properties]
	longdouble_format = 'IEEE_QUAD_LE'
	[host_machine]
	system = 'wasi'
	cpu_family = 'wasm32'
	cpu = 'wasm32'
	endian = 'little'
end
"$PYTHON" vendored-meson/meson/meson.py setup build --cross-file wasi.ini --buildtype release -Dblas=none -Dlapack=none \
	-Ddisable-optimization=true -Ddisable-threading=true -Ddisable-highway=true -Ddisable-intel-sort=true -Ddisable-svml=true

# Left out are _simd, and the second copies of what several libraries compile.
ninja -C build -t targets all | sed -n 's/\(\.o\): .*/\1/p' | sort |
	grep -Ev '/(lib)?_simd\.|/lapack_lite\..*/lapack_lite_|_tests\..*/src_common_|/mtrand\..*/src_distributions_' >build/objects
xargs ninja -C build -j"$(nproc)" <build/objects
