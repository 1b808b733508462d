#!/bin/sh
# Installs the tools that run during the build: Cython, meson and numpy's f2py, with the headers of the runtime's numpy.
set -eu
# shellcheck source=deploy/python/science/common.sh
. "$RECIPE/science/common.sh"

for name in cppy cython numpy pybind11; do
	"$PYTHON" -m zipfile -e ../downloads/"$name"-*.whl .
done
cp -r ../numpy/numpy/_core/include/numpy numpy/_core/include
cp ../numpy/build/numpy/_core/_numpyconfig.h numpy/_core/include/numpy
for library in numpy/_core/lib/libnpymath.a numpy/random/lib/libnpyrandom.a; do
	echo '!<arch>' >$library # the runtime has them already
done

# np.intp has 64 bits (patches/numpy-5-indices.patch), so its names in Cython must too. Shapes remain npy_intp.
sed -i -E 's/^(ctypedef npy_u?int)p( +u?intp_t)/\164\2/; s/^( +)NPY_(U?INT)P\b/& "NPY_\264"/' numpy/__init__.cython-30.pxd
# So do hashes (patches/cpython-5-hashes.patch).
sed -i -E 's/(define __Pyx_PyLong_FromHash_t).*/\1 PyLong_FromLongLong/; s/(define __Pyx_PyLong_AsHash_t).*/\1 PyLong_AsLongLong/' \
	Cython/Utility/*.c
# numpy is built without threads, but libraries that release the GIL themselves must get it back.
sed -i 's/define NPY_ALLOW_C_API_DEF$/& PyGILState_STATE gil;/; s/define NPY_ALLOW_C_API$/& gil = PyGILState_Ensure();/
	s/define NPY_DISABLE_C_API$/& PyGILState_Release(gil);/' numpy/_core/include/numpy/ndarraytypes.h

mkdir bin
tool() { printf '#!/bin/sh\nexec %s %s "$@"\n' "$PYTHON" "$2" >"bin/$1" && chmod +x "bin/$1"; }
tool cython "-P -m cython"
tool f2py "-P -m numpy.f2py"
tool meson "$WORK/numpy/vendored-meson/meson/meson.py"
sed "/^\[binaries\]/a pkg-config = 'pkgconf'" ../numpy/wasi.ini >wasi.ini
describe pybind11 2.13.6 "-I$PWD/pybind11/include"
