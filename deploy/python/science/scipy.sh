#!/bin/sh
# Builds scipy. BLAS and LAPACK are added when the runtime is linked.
set -eu
# shellcheck source=deploy/python/science/common.sh
. "$RECIPE/science/common.sh"

unpack scipy
fitpack=scipy/scipy/interpolate/fitpack
# f2c reads only Fortran 77. The print statements merely repeat invalid arguments, which scipy reports anyway.
sed -i -E 's/^( +)recursive /\1/; s/ result\(\w+\)//; s/ :: / /; s/\be_res\b/evapol/; s/_res\b//g; s/print\*.*/continue/' $fitpack/*.f
translate_fortran $fitpack $fitpack/*.f
cp ../lapack/libf2c2/f2c.h $fitpack
sed -i "s/\.f'/.c'/" scipy/scipy/interpolate/meson.build
describe reference 3.9.0
build_with_meson scipy -Dblas=reference -Dlapack=reference -Duse-pythran=false \
	-Dcpp_args="-DBOOST_MATH_DISABLE_THREADS -DPOCKETFFT_NO_MULTITHREADING"
