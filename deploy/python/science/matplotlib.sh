#!/bin/sh
# Builds matplotlib, with FreeType and Qhull.
set -eu
# shellcheck source=deploy/python/science/common.sh
. "$RECIPE/science/common.sh"

unpack freetype
cmake -G Ninja -S freetype -B freetype/build -DCMAKE_C_COMPILER=wasi-cc -DCMAKE_AR="$(command -v "$AR")" -DCMAKE_RANLIB=/bin/true \
	-DCMAKE_SYSTEM_NAME=Generic -DFT_DISABLE_ZLIB=1 -DFT_DISABLE_BZIP2=1 -DFT_DISABLE_PNG=1 -DFT_DISABLE_HARFBUZZ=1 -DFT_DISABLE_BROTLI=1
ninja -C freetype/build -j"$(nproc)"
describe freetype2 24.3.18 "-I$PWD/freetype/include"
echo "Libs: $PWD/freetype/build/libfreetype.a" >>freetype2.pc

unpack matplotlib
unpack qhull matplotlib/subprojects/qhull-8.0.2
cp -r matplotlib/subprojects/packagefiles/qhull-8.0.2 matplotlib/subprojects
sed -n 's/^Version: \(.*\)/print("\1")/p' matplotlib/PKG-INFO >matplotlib/setuptools_scm.py
sed -i "/^  '_tkagg': {/,/^  },/d" matplotlib/src/meson.build
build_with_meson matplotlib -Dsystem-freetype=true
