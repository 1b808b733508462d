/* Fortran's MATMUL. libgfortran chooses among five implementations by the processor's make and features, and no variable
 * overrides that. This one runs the same instructions everywhere. */
#include "pins.h"

/* An array descriptor of gfortran 8 and later. versions.map keeps older programs from calling us. */
struct array {
	void *data;
	long offset, element_size;
	int version;
	signed char rank, type;
	short attribute;
	long span;
	struct dimension {
		long stride, lower, upper;
	} dimensions[2];
};

struct matrix {
	long rows, columns, down, right; /* the last two are strides */
};

static long extent(struct dimension d) { return d.upper < d.lower ? 0 : d.upper - d.lower + 1; }

static struct matrix as_matrix(const struct array *a, bool vector_is_row)
{
	const struct dimension *d = a->dimensions;
	if (a->rank == 2)
		return (struct matrix){extent(d[0]), extent(d[1]), d[0].stride, d[1].stride};
	return vector_is_row ? (struct matrix){1, extent(d[0]), 0, d[0].stride} : (struct matrix){extent(d[0]), 1, d[0].stride, 0};
}

static _Noreturn void fail(const char *problem)
{
	dprintf(2, "Fortran runtime error: %s in MATMUL\n", problem);
	exit(2);
}

/* Checks the shapes, and allocates the result if the caller has not. */
static struct matrix prepare(struct array *result, struct matrix a, struct matrix b, bool is_row, size_t element_size)
{
	if (a.columns != b.rows)
		fail("mismatched arguments");
	if (!result->data) {
		result->data = calloc(a.rows * b.columns + 1, element_size);
		if (!result->data)
			fail("out of memory");
		result->offset = 0;
		result->dimensions[0] = (struct dimension){1, 0, (is_row ? b.columns : a.rows) - 1};
		if (result->rank == 2)
			result->dimensions[1] = (struct dimension){a.rows, 0, b.columns - 1};
	}
	struct matrix c = as_matrix(result, is_row);
	if (c.rows < a.rows || c.columns < b.columns)
		fail("too small a result");
	return c;
}

static long smaller(long a, long b) { return a < b ? a : b; }

#define AT(data, m, i, j) (data)[(i) * (m).down + (j) * (m).right]

/* A panel of the left matrix is copied so that it is contiguous and stays in the cache, and multiplied by each column of
 * the right one. Its height fills eight vector registers with sums. A short panel repeats its last row, since zeros
 * times infinity would raise an exception. Narrow products are not worth the copy. */
#define MATMUL(name, T) \
	EXPORT __attribute__((target("avx2,fma"))) void name(struct array *result, const struct array *left, const struct array *right) \
	{ \
		enum { HEIGHT = 256 / sizeof(T), WIDTH = 96, NARROW = 8 }; \
		struct matrix a = as_matrix(left, true), b = as_matrix(right, false); \
		struct matrix c = prepare(result, a, b, left->rank == 1, sizeof(T)); \
		T *x = left->data, *y = right->data, *z = result->data; \
		bool narrow = a.rows < NARROW || b.columns < NARROW; \
		for (long j = 0; j < b.columns; j++) { \
			for (long i = 0; i < a.rows; i++) \
				AT(z, c, i, j) = 0; \
			for (long k = 0; narrow && k < a.columns; k++) \
				for (long i = 0; i < a.rows; i++) \
					AT(z, c, i, j) += AT(x, a, i, k) * AT(y, b, k, j); \
		} \
		for (long first = 0; !narrow && first < a.columns; first += WIDTH) \
			for (long top = 0; top < a.rows; top += HEIGHT) { \
				long height = smaller(HEIGHT, a.rows - top), width = smaller(WIDTH, a.columns - first); \
				_Alignas(32) T panel[WIDTH][HEIGHT]; \
				for (long k = 0; k < width; k++) \
					for (long i = 0; i < HEIGHT; i++) \
						panel[k][i] = AT(x, a, top + smaller(i, height - 1), first + k); \
				for (long j = 0; j < b.columns; j++) { \
					T sums[HEIGHT] = {0}; \
					for (long k = 0; k < width; k++) \
						_Pragma("unroll") for (long i = 0; i < HEIGHT; i++) \
							sums[i] += panel[k][i] * AT(y, b, first + k, j); \
					for (long i = 0; i < height; i++) \
						AT(z, c, top + i, j) += sums[i]; \
				} \
			} \
	}
MATMUL(_gfortran_matmul_r4, float)
MATMUL(_gfortran_matmul_r8, double)
MATMUL(_gfortran_matmul_c4, float _Complex)
MATMUL(_gfortran_matmul_c8, double _Complex)
