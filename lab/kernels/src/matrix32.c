// matrix32.c: products of matrices in single precision.

#define REAL float
#include "matrix.h"
