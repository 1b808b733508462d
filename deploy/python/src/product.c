/* numpy's products of floats, and of integers whose values fit into int8, in terms of Sheaf's. */
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "../../../task/matmul/matmul.h"
#include "../patches/numpy-product.h"

enum {
	WHOLE_BLOCK = 4096, /* rows, columns and terms of one call */
	COPIED_BLOCK = 512, /* the same where a matrix has to be copied: the copies count against the task's memory */
	EXACT_TERMS = 1 << 16, /* of int8 never wrap in 32 bits */
};

static size_t least(size_t x, size_t y) { return x < y ? x : y; }

static strided from(strided x, size_t row, size_t column)
{
	x.first += (ptrdiff_t)row * x.row + (ptrdiff_t)column * x.column;
	return x;
}

#define EACH(x, rows, columns, statement)                                  \
	for (size_t i = 0; i < (rows); i++) {                              \
		char *element = from(x, i, 0).first;                       \
		for (size_t j = 0; j < (columns); j++, element += (x).column) \
			statement; /* NOLINT(bugprone-macro-parentheses) */ \
	}

/* T is the signed integer of so many bytes, which also moves a float's bits. */
#define BY_SIZE(size, statement)                                      \
	switch (size) {                                               \
	case 1: { typedef int8_t T; statement; break; }               \
	case 2: { typedef int16_t T; statement; break; }              \
	case 4: { typedef int32_t __attribute__((may_alias)) T; statement; break; } \
	default: { typedef int64_t __attribute__((may_alias)) T; statement; }       \
	}

static bool fits_int8(strided x, size_t rows, size_t columns, size_t size)
{
	if (size > 1)
		BY_SIZE(size, EACH(x, rows, columns, if (*(T *)element != (int8_t) * (T *)element) return false))
	return true;
}

/* operand is a matrix, and the room for a block of it where Sheaf cannot take it as it lies. */
typedef struct {
	strided whole;
	size_t size, taken; /* bytes of an element: numpy's, and Sheaf's */
	bool copied;
	char *room;
} operand;

static operand examine(strided x, size_t rows, size_t columns, size_t size, size_t taken)
{
	if (columns == 1)
		x.column = (ptrdiff_t)size;
	if (rows == 1)
		x.row = (ptrdiff_t)(columns * size);
	bool in_rows = x.column == (ptrdiff_t)size && x.row >= (ptrdiff_t)(columns * size) && ((uintptr_t)x.first | (size_t)x.row) % size == 0;
	return (operand){x, size, taken, !in_rows || size != taken, NULL};
}

/* Views of one array may interleave without sharing an element. Sheaf calls that an overlap. */
static bool interleave(const operand *x, uint64_t x_rows, const operand *y, uint64_t y_rows)
{
	uint64_t x_first = (uintptr_t)x->whole.first, y_first = (uintptr_t)y->whole.first;
	return !x->copied && x_first < y_first + y_rows * (size_t)y->whole.row && y_first < x_first + x_rows * (size_t)x->whole.row;
}

/* place is where Sheaf finds a block, and sets its stride in elements. */
static char *place(const operand *x, size_t row, size_t column, size_t columns, size_t *stride)
{
	*stride = x->copied ? columns : (size_t)x->whole.row / x->size;
	return x->copied ? x->room : from(x->whole, row, column).first;
}

/* gather is place, for a factor. */
static void *gather(const operand *x, size_t row, size_t column, size_t rows, size_t columns, size_t *stride)
{
	strided block = from(x->whole, row, column);
	char *to = place(x, row, column, columns, stride);
	if (x->copied && x->taken == 1)
		BY_SIZE(x->size, EACH(block, rows, columns, to[i * columns + j] = (char)*(T *)element))
	else if (x->copied)
		BY_SIZE(x->size, EACH(block, rows, columns, ((T *)to)[i * columns + j] = *(T *)element))
	return to;
}

static void scatter(const operand *c, strided block, size_t rows, size_t columns)
{
	if (c->size == c->taken)
		BY_SIZE(c->size, EACH(block, rows, columns, *(T *)element = ((T *)c->room)[i * columns + j]))
	else
		BY_SIZE(c->size, EACH(block, rows, columns, *(T *)element = (T)((int32_t *)c->room)[i * columns + j]))
}

/* multiply computes m rows and n columns of C, from row i and column j. */
static void multiply(const operand *a, const operand *b, const operand *c, size_t i, size_t j, size_t m, size_t n, size_t k, size_t block)
{
	size_t lda, ldb, ldc;
	void *sums = place(c, i, j, n, &ldc);
	for (size_t row = 0; row < m; row++)
		memset((char *)sums + row * ldc * c->taken, 0, n * c->taken);
	for (size_t l = 0; l < k; l += block) {
		size_t terms = least(block, k - l);
		void *x = gather(a, i, l, m, terms, &lda), *y = gather(b, l, j, terms, n, &ldb);
		if (a->taken == 1 ? sheaf_matmul_i8(m, n, terms, x, lda, y, ldb, sums, ldc) :
		    a->taken == 4 ? sheaf_matmul_f32(m, n, terms, x, lda, y, ldb, sums, ldc) :
				    sheaf_matmul_f64(m, n, terms, x, lda, y, ldb, sums, ldc))
			abort(); /* all that Sheaf refuses was ruled out */
	}
	if (c->copied)
		scatter(c, from(c->whole, i, j), m, n);
}

/* pays says whether Sheaf's product gives the same bytes, and with less work: it counts at least 8 rows of 32 columns. */
static bool pays(char kind, size_t size, size_t m, size_t n, size_t k, strided a, strided b)
{
	if (m * n < 8 || (uint64_t)m * n * k < 512)
		return false;
	if (kind == 'i')
		return m >= 4 && n >= 4 && (size < 8 || k <= EXACT_TERMS) && fits_int8(a, m, k, size) && fits_int8(b, k, n, size);
	return kind == 'f' && (size == 4 || size == 8);
}

static bool plain_product(char kind, size_t size, size_t m, size_t n, size_t k, strided left, strided right, strided result)
{
	if (!pays(kind, size, m, n, k, left, right))
		return false;
	size_t factor = kind == 'i' ? 1 : size, sum = kind == 'i' ? 4 : size;
	operand a = examine(left, m, k, size, factor), b = examine(right, k, n, size, factor), c = examine(result, m, n, size, sum);
	c.copied = c.copied || interleave(&a, m, &c, m) || interleave(&b, k, &c, m);
	size_t block = a.copied || b.copied || c.copied ? COPIED_BLOCK : WHOLE_BLOCK;
	size_t rows = least(block, m), columns = least(block, n), terms = least(block, k);
	a.room = malloc(a.copied ? rows * terms * factor : 1);
	b.room = malloc(b.copied ? terms * columns * factor : 1);
	c.room = malloc(c.copied ? rows * columns * sum : 1);
	bool has_room = a.room != NULL && b.room != NULL && c.room != NULL;
	for (size_t i = 0; has_room && i < m; i += block)
		for (size_t j = 0; j < n; j += block)
			multiply(&a, &b, &c, i, j, least(block, m - i), least(block, n - j), k, block);
	free(a.room);
	free(b.room);
	free(c.room);
	return has_room;
}

static double wide_dot(size_t k, strided row, strided column)
{
	double sum = 0;
	for (size_t l = 0; l < k; l++, row.first += row.column, column.first += column.row)
		sum += (double)*(float *)row.first * *(float *)column.first;
	return sum;
}

/* long_block multiplies float32 a few terms at a time, and adds up the parts in double precision. */
static void long_block(size_t m, size_t n, size_t k, strided a, strided b, strided c)
{
	double *sums = calloc(m * n, sizeof(double));
	float *room = malloc(m * n * sizeof(float));
	strided part = {(char *)room, (ptrdiff_t)(n * sizeof(float)), sizeof(float)};
	size_t done = 0;
	while (sums != NULL && room != NULL && done < k) {
		size_t terms = least(COPIED_BLOCK, k - done);
		bool multiplied = plain_product('f', sizeof(float), m, n, terms, from(a, 0, done), from(b, done, 0), part);
		if (!multiplied)
			break;
		EACH(part, m, n, sums[i * n + j] += *(float *)element)
		done += terms;
	}
	EACH(c, m, n, *(float *)element = (float)((done > 0 ? sums[i * n + j] : 0) + wide_dot(k - done, from(a, i, done), from(b, done, j))))
	free(sums);
	free(room);
}

int sheaf_product(char kind, size_t size, size_t m, size_t n, size_t k, strided left, strided right, strided result)
{
	if (kind != 'f' || size != sizeof(float) || k <= PLAIN_TERMS)
		return plain_product(kind, size, m, n, k, left, right, result);
	for (size_t i = 0; i < m; i += COPIED_BLOCK)
		for (size_t j = 0; j < n; j += COPIED_BLOCK)
			long_block(least(COPIED_BLOCK, m - i), least(COPIED_BLOCK, n - j), k, from(left, i, 0), from(right, 0, j), from(result, i, j));
	return 1;
}
