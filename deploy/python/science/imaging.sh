#!/bin/sh
# Builds the compiled packages that matplotlib needs: Pillow with JPEG support, kiwisolver and contourpy.
set -eu
# shellcheck source=deploy/python/science/common.sh
. "$RECIPE/science/common.sh"

mkdir site
unpack libjpeg-turbo
cmake -G Ninja -S libjpeg-turbo -B jpeg -DCMAKE_C_COMPILER=wasi-cc -DCMAKE_AR="$(command -v "$AR")" -DCMAKE_RANLIB=/bin/true \
	-DCMAKE_SYSTEM_NAME=Generic -DCMAKE_SYSTEM_PROCESSOR=wasm32 -DENABLE_SHARED=0 -DWITH_SIMD=0 -DWITH_TURBOJPEG=0
ninja -C jpeg -j"$(nproc)" libjpeg.a

unpack pillow
cp -r pillow/src/PIL site
(cd pillow/src && realpath _imaging.c _imagingmath.c _imagingmorph.c decode.c encode.c map.c outline.c path.c libImaging/*.c) |
	compile pillow/objects wasi-cc -DHAVE_LIBZ -I"$WORK/cpython/zlib" -DHAVE_LIBJPEG -I"$PWD/jpeg" -I"$PWD/libjpeg-turbo" \
		-DPILLOW_VERSION="\"$(sed -n 's/^Version: //p' pillow/PKG-INFO)\""
for module in _imagingmath _imagingmorph; do
	wasi-cc -shared -o site/PIL/$module.so pillow/objects/$module.o
	rm pillow/objects/$module.o
done
wasi-cc -shared -o site/PIL/_imaging.so pillow/objects/*.o jpeg/libjpeg.a
add_metadata pillow

unpack kiwisolver
cp -r kiwisolver/py/kiwisolver site
echo kiwisolver/py/src/*.cpp | compile kiwisolver/objects wasi-c++ -I"$PWD/kiwisolver" -I"$WORK/tools/cppy/include"
wasi-cc -shared -o site/kiwisolver/_cext.so kiwisolver/objects/*.o
add_metadata kiwisolver

unpack contourpy
sed -i 's/im.version("meson-python")/"none"/' contourpy/lib/contourpy/util/meson.build
build_with_meson contourpy
