/* Sends the real matrix products of scipy and scikit-learn to Sheaf's own, and defines what the translated Fortran lacks. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "../patches/numpy-product.h"

/* Fortran stores columns, and Sheaf stores rows. So all three matrices are transposed, and the factors change places. */
static strided transposed(void *first, char operation, ptrdiff_t stride, ptrdiff_t size)
{
	return operation == 'N' || operation == 'n' ? (strided){first, stride * size, size} : (strided){first, size, stride * size};
}

/* Reports whether a sum of squares has neither overflowed nor lost digits to underflow. */
static int in_range(double squares) { return isnan(squares) || (squares > 1e-280 && squares < INFINITY); }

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

/* A plane rotation with the signs of LAPACK 3.10 and later, which determine those of singular vectors and eigenvectors. */
#define LARTG(name, T)                                                                                                \
	void name##_(const T *first, const T *second, T *cosine, T *sine, T *length)                                  \
	{                                                                                                             \
		const double f = *first, g = *second, squares = f * f + g * g;                                        \
		const double unit = in_range(squares) ? 1 : fmax(fabs(f), fabs(g)), x = f / unit, y = g / unit;       \
		const double r = copysign(sqrt(x * x + y * y), f);                                                    \
		*cosine = (T)(g == 0 ? 1 : f == 0 ? 0 : x / r);                                                       \
		*sine = (T)(g == 0 ? 0 : f == 0 ? copysign(1, g) : y / r);                                            \
		*length = (T)(g == 0 ? f : f == 0 ? fabs(g) : r * unit);                                              \
	}

/* The reference norm gives NaN for two infinities, and loses most digits on long vectors in single precision. */
#define NRM2(name, T, parts)                                                                                          \
	T name##_(const int *n, const T *x, const int *stride)                                                        \
	{                                                                                                             \
		const int step = abs(*stride) * parts;                                                                \
		double squares = 0, norm = 0;                                                                         \
		for (int i = 0; i < *n; i++)                                                                          \
			for (int j = 0; j < parts; j++)                                                               \
				squares += (double)x[i * step + j] * x[i * step + j];                                 \
		if (in_range(squares))                                                                                \
			return (T)sqrt(squares);                                                                      \
		for (int i = 0; i < *n; i++)                                                                          \
			for (int j = 0; j < parts; j++)                                                               \
				norm = hypot(norm, x[i * step + j]);                                                  \
		return (T)norm;                                                                                       \
	}
/* NOLINTEND(bugprone-macro-parentheses) */

GEMM(sgemm, float)
GEMM(dgemm, double)
LARTG(slartg, float)
LARTG(dlartg, double)
NRM2(snrm2, float, 1)
NRM2(dnrm2, double, 1)
NRM2(scnrm2, float, 2)
NRM2(dznrm2, double, 2)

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
