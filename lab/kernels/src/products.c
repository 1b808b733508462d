// products HOW TYPE N ROUNDS multiplies two N by N matrices of TYPE (i8, f32 or f64) so many times, and prints the sum of
// the result. The elements are small integers, so that every way gives the same sum. N is a multiple of 16.
//
// As WebAssembly, HOW is "sheaf" for Sheaf's products, or "loop" for the fastest loops that we could write without them.
// Natively, HOW is the file of an OpenBLAS, and a second line names the kernels that it chose.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

typedef void product(size_t n, const void *a, const void *b, void *c);

#ifdef __wasm__

#include <wasm_simd128.h>

#include "../../../task/matmul/matmul.h"

static void sheaf_i8(size_t n, const void *a, const void *b, void *c) { sheaf_matmul_i8(n, n, n, a, n, b, n, c, n); }
static void sheaf_f32(size_t n, const void *a, const void *b, void *c) { sheaf_matmul_f32(n, n, n, a, n, b, n, c, n); }
static void sheaf_f64(size_t n, const void *a, const void *b, void *c) { sheaf_matmul_f64(n, n, n, a, n, b, n, c, n); }

enum { ROWS = 4, STEPS = 256 };

// A tile of ROWS by two vectors stays in registers. B is packed, and each element of A is spread to a vector beforehand,
// which wazero is slow at. A step of int8 is two terms, as int16.
#define LOOP(type, F, S, terms, spread, pack, add)                                                                          \
	static void loop_##type(size_t n, const void *left, const void *right, void *result)                                \
	{                                                                                                                   \
		const F *a = left, *b = right;                                                                              \
		size_t width = 16 / sizeof(S), steps = n / (terms) < STEPS ? n / (terms) : STEPS;                           \
		v128_t panel[STEPS][2], (*wide)[ROWS] = malloc(n / ROWS * steps * sizeof *wide);                            \
		for (size_t p = 0; wide != NULL && p < n; p += steps * (terms)) {                                           \
			size_t count = (n - p) / (terms) < steps ? (n - p) / (terms) : steps;                               \
			for (size_t i = 0; i < n; i++)                                                                      \
				for (size_t l = 0; l < count; l++)                                                          \
					wide[i / ROWS * count + l][i % ROWS] = spread(a + i * n + p + l * (terms));         \
			for (size_t j = 0; j < n; j += 2 * width) {                                                         \
				for (size_t l = 0; l < count; l++)                                                          \
					pack(panel[l], b + (p + l * (terms)) * n + j, n);                                   \
				for (size_t i = 0; i < n; i += ROWS) {                                                      \
					v128_t sums[ROWS][2], (*strip)[ROWS] = wide + i / ROWS * count;                     \
					for (size_t r = 0; r < ROWS; r++)                                                   \
						for (size_t v = 0; v < 2; v++)                                              \
							sums[r][v] = wasm_v128_load((S *)result + (i + r) * n + j + v * width); \
					for (size_t l = 0; l < count; l++)                                                  \
						for (size_t r = 0; r < ROWS; r++)                                           \
							for (size_t v = 0; v < 2; v++)                                      \
								sums[r][v] = add(sums[r][v], strip[l][r], panel[l][v]);     \
					for (size_t r = 0; r < ROWS; r++)                                                   \
						for (size_t v = 0; v < 2; v++)                                              \
							wasm_v128_store((S *)result + (i + r) * n + j + v * width, sums[r][v]); \
				}                                                                                           \
			}                                                                                                   \
		}                                                                                                           \
		free(wide);                                                                                                 \
	}

static v128_t spread_pair(const int8_t *a) { return wasm_i32x4_splat((int32_t)((uint16_t)a[0] | (uint32_t)a[1] << 16)); }

static void pack_pairs(v128_t *to, const int8_t *b, size_t n)
{
	v128_t x = wasm_i16x8_load8x8(b), y = wasm_i16x8_load8x8(b + n);
	to[0] = wasm_i16x8_shuffle(x, y, 0, 8, 1, 9, 2, 10, 3, 11);
	to[1] = wasm_i16x8_shuffle(x, y, 4, 12, 5, 13, 6, 14, 7, 15);
}

static void pack_floats(v128_t *to, const void *b, size_t n)
{
	(void)n;
	to[0] = wasm_v128_load(b);
	to[1] = wasm_v128_load((const v128_t *)b + 1);
}

static v128_t add_i8(v128_t sum, v128_t x, v128_t y) { return wasm_i32x4_add(sum, wasm_i32x4_dot_i16x8(x, y)); }
static v128_t add_f32(v128_t sum, v128_t x, v128_t y) { return wasm_f32x4_add(sum, wasm_f32x4_mul(x, y)); }
static v128_t add_f64(v128_t sum, v128_t x, v128_t y) { return wasm_f64x2_add(sum, wasm_f64x2_mul(x, y)); }

LOOP(i8, int8_t, int32_t, 2, spread_pair, pack_pairs, add_i8)
LOOP(f32, float, float, 1, wasm_v128_load32_splat, pack_floats, add_f32)
LOOP(f64, double, double, 1, wasm_v128_load64_splat, pack_floats, add_f64)

static const char *remark = "";

static product *choose(const char *how, size_t size)
{
	if (strcmp(how, "loop") == 0)
		return size == 1 ? loop_i8 : size == 4 ? loop_f32 : loop_f64;
	return size == 1 ? sheaf_i8 : size == 4 ? sheaf_f32 : sheaf_f64;
}

#else

#include <dlfcn.h>

enum { ROW_MAJOR = 101, AS_IT_IS = 111 };

static void (*sgemm)(int, int, int, int, int, int, float, const void *, int, const void *, int, float, void *, int);
static void (*dgemm)(int, int, int, int, int, int, double, const void *, int, const void *, int, double, void *, int);

static void blas_f32(size_t size, const void *a, const void *b, void *c)
{
	int n = (int)size;
	sgemm(ROW_MAJOR, AS_IT_IS, AS_IT_IS, n, n, n, 1, a, n, b, n, 1, c, n);
}

static void blas_f64(size_t size, const void *a, const void *b, void *c)
{
	int n = (int)size;
	dgemm(ROW_MAJOR, AS_IT_IS, AS_IT_IS, n, n, n, 1, a, n, b, n, 1, c, n);
}

static const char *remark;

static product *choose(const char *how, size_t size)
{
	void *library = dlopen(how, RTLD_NOW);
	const char *(*config)(void) = library == NULL ? NULL : dlsym(library, "openblas_get_config");
	if (config == NULL) {
		fprintf(stderr, "%s\n", dlerror());
		exit(3);
	}
	remark = config();
	sgemm = dlsym(library, "cblas_sgemm");
	dgemm = dlsym(library, "cblas_dgemm");
	return size == 4 ? blas_f32 : blas_f64;
}

#endif

int main(int argc, char **argv)
{
	if (argc != 5)
		return 2;
	size_t size = strtoul(argv[2] + 1, NULL, 10) / 8, n = strtoul(argv[3], NULL, 10), rounds = strtoul(argv[4], NULL, 10);
	product *multiply = choose(argv[1], size);
	char *a = aligned_alloc(64, n * n * 3 * sizeof(double));
	if (a == NULL)
		return 4;
	char *b = a + n * n * size, *c = b + n * n * size;
	for (size_t i = 0; i < 2 * n * n; i++) {
		int8_t x = (int8_t)((int)(i * 2654435761u >> 13 & 3) - 1);
		if (size == 1)
			a[i] = (char)x;
		else if (size == 4)
			((float *)a)[i] = x;
		else
			((double *)a)[i] = x;
	}
	memset(c, 0, n * n * (size == 8 ? 8 : 4));
	for (size_t round = 0; round < rounds; round++)
		multiply(n, a, b, c);
	double sum = 0;
	for (size_t i = 0; i < n * n; i++)
		sum += size == 1 ? (double)((int32_t *)c)[i] : size == 4 ? (double)((float *)c)[i] : ((double *)c)[i];
	free(a);
	return printf("%.0f\n%s\n", sum, remark) < 0;
}
