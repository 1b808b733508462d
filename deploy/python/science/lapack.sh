#!/bin/sh
# Builds BLAS and LAPACK for scipy. OpenBLAS has LAPACK translated to C. The reference BLAS is translated here.
set -eu
# shellcheck source=deploy/python/science/common.sh
. "$RECIPE/science/common.sh"

unpack cmeel_openblas
netlib=cmeel_openblas/OpenBLAS/lapack-netlib
unpack libf2c2
cp libf2c2/f2c.h0 libf2c2/f2c.h
mkdir blas lapack
rm $netlib/BLAS/SRC/xerbla* $netlib/SRC/xerbla* $netlib/BLAS/SRC/*nrm2.f $netlib/SRC/[sd]lartg.c # see lapack.c
# A running sum in single precision is off by a percent after a million terms. Native libraries keep many shorter sums.
for name in sdot sasum scasum sgemv ssyrk cdotc cdotu cgemv; do
	sed -i -E 's/REAL (S?TEMP)$/DOUBLE PRECISION \1/; s/COMPLEX (C?TEMP)$/DOUBLE COMPLEX \1/' $netlib/BLAS/SRC/$name.f
done
translate_fortran blas $netlib/BLAS/SRC/*.f
sed -i 's/void \(.gemm\)_(/void plain_\1(/' blas/[sd]gemm.c

# Left out are the routines that need extended precision, and others that scipy does not offer.
printf '%s\n' $netlib/SRC/*.c $netlib/SRC/DEPRECATED/*.c $netlib/INSTALL/?lamch.c $netlib/INSTALL/?roundup_lwork.c $netlib/INSTALL/ilaver.c |
	grep -Ev '/.h?la_|svxx|rfsx|2stage|2s[bt]|2hb|gedmd|_aa|tsqr_row|qp.rk' | xargs cp -t lapack
# A function must be called with the signature that it has, and these files disagree on what subroutines return.
sed -i -E 's/(Subroutine \*\/|extern) +int /\1 void /; s/^int (\w+_\()/void \1/' lapack/*.c
# Fortran's SIGN treats -0 as negative. In a reflection, that determines the signs of a QR decomposition.
sed -i 's/^\(#define u_sign.*\)(__b) >= 0/\1!signbit(__b)/' lapack/?larfg.c
# This release has debugging output left in it.
sed -i '/^\s*fprintf(stdout/d' lapack/sgelsd.c

echo blas/*.c "$RECIPE/science/lapack.c" libf2c2/cabs.c libf2c2/[cz]_abs.c libf2c2/[cz]_div.c libf2c2/[rd]_cnjg.c libf2c2/[rd]_imag.c \
	libf2c2/[rd]_sign.c libf2c2/pow_d[di].c libf2c2/pow_ii.c |
	LEVEL="-O2 -msimd128" compile objects wasi-cc -I"$PWD/libf2c2" -DIEEE_COMPLEX_DIVIDE
echo lapack/*.c | compile objects wasi-cc -Wno-return-mismatch -Wno-implicit-function-declaration
$AR rcs liblapack.a objects/*.o
