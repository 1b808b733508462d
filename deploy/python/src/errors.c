/* Infers numpy's floating-point errors from operands and results, because WebAssembly has no flags for them:
 *
 *   - A NaN that no operand had is invalid.
 *   - An infinity from finite operands is an overflow, or a division by zero.
 *   - A zero or subnormal result from finite operands other than zero is an underflow.
 *
 * Operands are examined only if a quick scan of the results finds something. */
#include <math.h>
#include <stdint.h>
#include <string.h>

#include "../patches/numpy-errors.h"

double npy_half_to_double(uint16_t half);
int feraiseexcept(int which);
enum { INVALID = 1, DIVISION = 4, OVERFLOW = 8, UNDERFLOW = 16 }; /* as in numpy.sh */

enum {
	WATCHED = 1,
	DIVIDES = 2, /* an infinity is a division by zero if an operand is zero */
	HAS_POLE = 4, /* an infinity is always a division by zero */
	SHRINKS = 8, /* it can underflow */
	NEXTAFTER = 16, LOGADDEXP = 32, BASE_2 = 64,
	BY_VALUE = NEXTAFTER | LOGADDEXP, /* the kinds of the operands do not tell enough */
	MATMUL = 128, MATVEC = 256, VECMAT = 512, VECDOT = 1024,
};

static const struct {
	int rules;
	const char *ufuncs;
} table[] = {
	{0, " add subtract remainder fmod sqrt expm1 sin cos tan sinh cosh arcsin arccos arccosh hypot degrees rad2deg "},
	{DIVIDES, " floor_divide divmod "},
	{DIVIDES | SHRINKS, " divide reciprocal power float_power "},
	{HAS_POLE, " log log2 log10 log1p arctan arctanh "},
	{SHRINKS, " multiply square exp exp2 ldexp deg2rad radians "},
	{SHRINKS | NEXTAFTER, " nextafter "}, {SHRINKS | LOGADDEXP, " logaddexp "}, {SHRINKS | LOGADDEXP | BASE_2, " logaddexp2 "},
	{MATMUL, " matmul "}, {MATVEC, " matvec "}, {VECMAT, " vecmat "}, {VECDOT, " vecdot "},
};

int sheaf_error_rules(const char *ufunc)
{
	char word[32] = " ";
	strlcat(word, ufunc, sizeof word);
	strlcat(word, " ", sizeof word);
	for (size_t i = 0; i < sizeof table / sizeof *table; i++)
		if (strstr(table[i].ufuncs, word) != NULL)
			return WATCHED | table[i].rules;
	return 0;
}

/* Returns the size of a floating-point type, or 0 for any other. */
static long size_of(char type)
{
	switch (type) {
	case 'e': return 2;
	case 'f': return 4;
	case 'd': case 'F': return 8;
	case 'g': case 'D': return 16;
	case 'G': return 32;
	default: return 0;
	}
}

void sheaf_narrow_rules(watch *w, bool underflows)
{
	if (size_of(w->types[w->inputs]) == 0)
		w->rules = 0;
	if (!underflows)
		w->rules &= ~SHRINKS;
}

/* The kinds of number. A set of them describes several numbers. */
enum { ZERO = 1, TINY = 2, NORMAL = 4, INFINITE = 8, NO_NUMBER = 16, NOT_FINITE = INFINITE | NO_NUMBER };

#define KIND(x) __builtin_fpclassify(NO_NUMBER, INFINITE, NORMAL, TINY, ZERO, x)

static int kind_of_half(int bits)
{
	return bits > 0x7c00 ? NO_NUMBER : bits == 0x7c00 ? INFINITE : bits >= 0x400 ? NORMAL : bits > 0 ? TINY : ZERO;
}

/* A complex number is small only if both its parts are. */
static int kind_of_pair(int parts) { return parts >= NORMAL ? parts & ~(ZERO | TINY) : parts & TINY ? TINY : ZERO; }

static int kind(char type, const void *x)
{
	switch (type) {
	case 'e': return kind_of_half(*(const uint16_t *)x & 0x7fff);
	case 'f': return KIND(*(const float *)x);
	case 'd': return KIND(*(const double *)x);
	case 'g': return KIND(*(const long double *)x);
	case 'F': return kind_of_pair(kind('f', x) | kind('f', (const float *)x + 1));
	case 'D': return kind_of_pair(kind('d', x) | kind('d', (const double *)x + 1));
	case 'G': return kind_of_pair(kind('g', x) | kind('g', (const long double *)x + 1));
	case 'm': return *(const int64_t *)x == INT64_MIN ? NO_NUMBER : *(const int64_t *)x == 0 ? ZERO : NORMAL; /* NaT is the minimum */
	default: return NORMAL;
	}
}

/* It stops at a NaN, which explains any result. */
static int kinds(char type, const char *x, long step, long n)
{
	int found = 0;
	for (; n > 0 && !(found & NO_NUMBER); n--, x += step)
		found |= kind(type, x);
	return found;
}

static int unusual(int rules) { return rules & SHRINKS ? NOT_FINITE | ZERO | TINY : NOT_FINITE; }

static void judge(int rules, int operands, int result)
{
	if (result & NO_NUMBER && (rules & LOGADDEXP || !(operands & NO_NUMBER)))
		feraiseexcept(INVALID);
	if (operands & NOT_FINITE || rules & BY_VALUE)
		return;
	if (result & INFINITE)
		feraiseexcept(rules & HAS_POLE || (rules & DIVIDES && operands & ZERO) ? DIVISION : OVERFLOW);
	if (rules & SHRINKS && result & (ZERO | TINY) && !(operands & ZERO))
		feraiseexcept(UNDERFLOW);
}

static long double value(char type, const void *x)
{
	switch (type) {
	case 'e': return npy_half_to_double(*(const uint16_t *)x);
	case 'f': return *(const float *)x;
	case 'd': return *(const double *)x;
	default: return *(const long double *)x;
	}
}

/* logaddexp underflows when it exponentiates the gap between its operands. It computes halves as floats. */
static void judge_values(int rules, char type, const void *x, const void *y, int result)
{
	const long double a = value(type, x), b = value(type, y), gap = fabsl(a - b);
	const int exponents = type == 'g' ? 16382 : type == 'd' ? 1022 : 126;
	if (rules & NEXTAFTER && a != b && result & INFINITE)
		feraiseexcept(OVERFLOW);
	if (rules & NEXTAFTER && a != b && result & (ZERO | TINY) && type != 'e')
		feraiseexcept(UNDERFLOW);
	if (rules & LOGADDEXP && isfinite(gap) && gap > exponents * (rules & BASE_2 ? 1 : M_LN2))
		feraiseexcept(UNDERFLOW);
}

/* Sums and products of finite numbers reach NaN only by way of an infinity. */
static void judge_many(int rules, int operands, int result)
{
	judge(rules, operands, result & NO_NUMBER && !(rules & DIVIDES) ? result | INFINITE : result);
}

void sheaf_watch_result(int rules, char type, const void *a, const void *b, const void *result)
{
	int made = kind(type, result);
	if (made & unusual(rules))
		judge(rules, kind(type, a) | kind(type, b), made);
}

/* Reports whether any pair of words has all the bits of an exponent set. n is a multiple of 128. */
__attribute__((target("simd128"))) static bool has_full_exponent(const char *x, long n, uint32_t low, uint32_t high)
{
	typedef uint32_t words __attribute__((vector_size(16), aligned(1), may_alias));
	const words mask = {low, high, low, high};
	words most = {0};
	for (const words *at = (const words *)x, *end = (const words *)(x + n); at < end; at += 8)
#pragma clang loop unroll(full)
		for (int i = 0; i < 8; i++)
			most = __builtin_elementwise_max(most, at[i] & mask);
	return most[0] == high || most[1] == high || most[2] == high || most[3] == high;
}

/* Returns false if none of the results can be an error. Nearly every ufunc calls it, so it has to be quick. */
static bool suspect(int rules, char type, const char *x, long step, long n)
{
	const bool single = type == 'f' || type == 'F', pair = type == 'F' || type == 'D';
	if (rules & SHRINKS || !(single || pair || type == 'd'))
		return true;
	const uint32_t exponent = single ? 0x7f800000 : 0x7ff00000;
	const long size = size_of(type), first = single ? 0 : 4, last = size - 4; /* the words that hold exponents */
	if (step == size && n * size >= 128) {
		long bytes = n * size / 128 * 128;
		if (has_full_exponent(x, bytes, single ? exponent : 0, exponent))
			return true;
		x += bytes, n -= bytes / size;
	}
	typedef uint32_t __attribute__((may_alias)) word;
	for (; n > 0; n--, x += step)
		if ((*(const word *)(x + last) & exponent) == exponent || (pair && (*(const word *)(x + first) & exponent) == exponent))
			return true;
	return false;
}

static void judge_elements(const watch *w, char *const *operands, const long *steps, long n)
{
	for (int out = w->inputs; out < w->operands; out++) {
		if (!suspect(w->rules, w->types[out], operands[out], steps[out], n))
			continue;
		for (long i = 0; i < n; i++) {
			int made = kind(w->types[out], operands[out] + i * steps[out]), given = 0;
			if (w->rules & BY_VALUE && (w->rules & SHRINKS || made & INFINITE))
				judge_values(w->rules, w->types[0], operands[0] + i * steps[0], operands[1] + i * steps[1], made);
			if (!(made & unusual(w->rules)))
				continue;
			for (int in = 0; in < w->inputs; in++)
				given |= kind(w->types[in], operands[in] + i * steps[in]);
			judge(w->rules, given, made);
		}
	}
}

/* Reports whether a loop writes results over an input that it has read. */
static bool overwrites(const watch *w, char *const *operands, const long *steps, long n, int in)
{
	for (int out = w->inputs; out < w->operands; out++) {
		long ahead = operands[in] - operands[out], length = n * steps[out];
		if (ahead == 0 || (0 < ahead && ahead < length) || (length < ahead && ahead < 0))
			return size_of(w->types[in]) > 0;
	}
	return false;
}

/* Runs a loop in blocks, and keeps a copy of each block of the inputs that are marked as lost. */
static void run_in_place(const watch *w, ufunc_loop *loop, char *const *operands, const long *steps, long n, void *data, const bool *lost)
{
	enum { BLOCK = 1024 };
	_Alignas(16) char copies[2][BLOCK * 32];
	for (long done = 0; done < n; done += BLOCK) {
		long count = n - done < BLOCK ? n - done : BLOCK, kept_steps[4];
		char *block[4], *kept[4];
		__builtin_assume(w->operands >= 2);
		for (int i = 0; i < w->operands; i++) {
			kept[i] = block[i] = operands[i] + done * steps[i];
			kept_steps[i] = steps[i];
			if (!lost[i])
				continue;
			long size = size_of(w->types[i]), run = steps[i] == size ? count : 1;
			for (long j = 0; j < count; j += run)
				memcpy(copies[i] + j * size, block[i] + j * steps[i], run * size);
			kept[i] = copies[i];
			kept_steps[i] = size;
		}
		loop(block, &count, steps, data);
		judge_elements(w, kept, kept_steps, count);
	}
}

static void run_reduction(const watch *w, ufunc_loop *loop, char **operands, const long *steps, long n, void *data)
{
	int initial = kind(w->types[0], operands[0]);
	loop(operands, &n, steps, data);
	int made = kind(w->types[2], operands[2]);
	if (made & unusual(w->rules) && !(initial & NO_NUMBER))
		judge_many(w->rules, initial | kinds(w->types[1], operands[1], steps[1], n), made);
}

/* The sizes of a product of A (m by k) and B (k by n), and the steps along the axes of A, B and the result C. */
struct product {
	long m, k, n, a_m, a_k, b_k, b_n, c_m, c_n;
};

static struct product describe_product(int rules, const long *size, const long *step)
{
	if (rules & MATMUL)
		return (struct product){size[0], size[1], size[2], step[0], step[1], step[2], step[3], step[4], step[5]};
	if (rules & MATVEC)
		return (struct product){size[0], size[1], 1, step[0], step[1], step[2], 0, step[3], 0};
	if (rules & VECMAT)
		return (struct product){1, size[0], size[1], 0, step[0], step[1], step[2], 0, step[3]};
	return (struct product){1, size[0], 1, 0, step[0], step[1], 0, 0, 0};
}

/* It goes through a few columns at a time, so that it examines each of B's only once. */
static void judge_product(char type, const struct product *p, const char *a, const char *b, const char *c)
{
	enum { COLUMNS = 1024 };
	for (long first = 0; first < p->n; first += COLUMNS, b += COLUMNS * p->b_n, c += COLUMNS * p->c_n) {
		long n = p->n - first < COLUMNS ? p->n - first : COLUMNS;
		uint8_t columns[COLUMNS];
		memset(columns, 0, n);
		for (long i = 0; i < p->m; i++) {
			if (!suspect(WATCHED, type, c + i * p->c_m, p->c_n, n))
				continue;
			int row = kinds(type, a + i * p->a_m, p->a_k, p->k);
			for (long j = 0; j < n && !(row & NO_NUMBER); j++) {
				int made = kind(type, c + i * p->c_m + j * p->c_n);
				if (made & NOT_FINITE && columns[j] == 0)
					columns[j] = kinds(type, b + j * p->b_n, p->b_k, p->k);
				judge_many(WATCHED, row | columns[j], made);
			}
		}
	}
}

void sheaf_watch_loop(const watch *w, ufunc_loop *loop, char *const *operands, const long *sizes, const long *steps, void *data)
{
	__builtin_assume(w->operands >= 2); /* every ufunc has an input and an output */
	const long n = sizes[0];
	char *moving[4]; /* some loops advance these */
	for (int i = 0; i < w->operands; i++)
		moving[i] = operands[i];

	if (w->rules >= MATMUL) {
		loop(moving, sizes, steps, data);
		struct product p = describe_product(w->rules, sizes + 1, steps + 3);
		for (long i = 0; i < n; i++)
			judge_product(w->types[2], &p, operands[0] + i * steps[0], operands[1] + i * steps[1], operands[2] + i * steps[2]);
		return;
	}
	if (n > 1 && w->inputs == 2 && operands[0] == operands[2] && steps[2] == 0) {
		run_reduction(w, loop, moving, steps, n, data);
		return;
	}
	bool lost[4] = {0};
	for (int i = 0; i < w->inputs; i++)
		lost[i] = overwrites(w, operands, steps, n, i);
	if (lost[0] || lost[1]) {
		run_in_place(w, loop, operands, steps, n, data, lost);
		return;
	}
	loop(moving, sizes, steps, data);
	judge_elements(w, operands, steps, n);
}
