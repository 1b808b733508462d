/* Sends the real matrix products of scipy and scikit-learn to Sheaf's own, and defines what the translated Fortran lacks. */
#include <stdio.h>
#include <stdlib.h>

#include "../patches/numpy-product.h"

/* Fortran stores columns, and Sheaf stores rows. So all three matrices are transposed, and the factors change places. */
static strided transposed(void *first, char operation, ptrdiff_t stride, ptrdiff_t size)
{
	return operation == 'N' || operation == 'n' ? (strided){first, stride * size, size} : (strided){first, size, stride * size};
}

/* NOLINTBEGIN(bugprone-macro-parentheses): T is a type */
#define PARAMETERS(T) char *op_a, char *op_b, int *m, int *n, int *k, T *alpha, T *a, int *lda, T *b, int *ldb, T *beta, T *c, int *ldc

#define GEMM(name, T)                                                                                                 \
	void plain_##name(PARAMETERS(T));                                                                             \
	void name##_(PARAMETERS(T))                                                                                   \
	{                                                                                                             \
		T *product = *m > 0 && *n > 0 && *k > 0 && *alpha != 0 ? malloc(sizeof(T) * *m * *n) : NULL;          \
		if (product != NULL && sheaf_product('f', sizeof(T), *n, *m, *k, transposed(b, *op_b, *ldb, sizeof(T)), \
					transposed(a, *op_a, *lda, sizeof(T)), transposed(product, 'N', *m, sizeof(T)))) { \
			const T scale = *alpha, kept = *beta, *column = product;                                      \
			for (int j = 0; j < *n; j++, c += *ldc, column += *m)                                         \
				for (int i = 0; i < *m; i++)                                                          \
					c[i] = scale * column[i] + (kept != 0 ? kept * c[i] : 0);                     \
		} else {                                                                                              \
			plain_##name(op_a, op_b, m, n, k, alpha, a, lda, b, ldb, beta, c, ldc);                       \
		}                                                                                                     \
		free(product);                                                                                        \
	}
/* NOLINTEND(bugprone-macro-parentheses) */

GEMM(sgemm, float)
GEMM(dgemm, double)

void xerbla_(const char *routine, const int *argument, int length)
{
	fprintf(stderr, " ** On entry to %.*s parameter number %2d had an illegal value\n", length, routine, *argument);
}

void blas_error(const char *routine, const int *argument) { xerbla_(routine, argument, 6); }

void xerbla_array_(const char *routine, const int *length, const int *argument) { xerbla_(routine, argument, *length); }

/* As scipy declares it. */
char chla_transtype_(const int *code) { return *code >= 111 && *code <= 113 ? "NTC"[*code - 111] : 'X'; }

/* f2py would write this in Fortran, for the common block by which FITPACK tells the size of its integers. */
void f2pyinittypes_(void (*set_up)(int *))
{
	static int integer;
	set_up(&integer);
}
