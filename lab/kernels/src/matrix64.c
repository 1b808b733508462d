// matrix64.c: products of matrices in double precision.

#define REAL double
#include "matrix.h"
