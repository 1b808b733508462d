// Sheaf's matrix products as a WebAssembly module, for engines that cannot call machine code: browsers. It works in the
// program's own memory and writes nothing but C, so it has no stack and no data; build.sh sees to that. It answers bad
// arguments as internal/sandbox/wasi does. Counting the work is up to whoever joins it to a program.
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <wasm_simd128.h>

#define INLINE static inline __attribute__((always_inline))

// The loop has a fixed end, so that it is unrolled and sums live in registers, whatever rows is.
#define EACH_ROW for (int r = 0; r < 4; r++) if (r < rows)

enum { FAULT = 21, INVALID = 28 };

// end is the first byte behind a matrix, or more than any memory has.
INLINE uint64_t end(const void *first, size_t rows, size_t columns, size_t stride, size_t size)
{
	uint64_t elements = (uint64_t)(rows - 1) * stride + columns;
	return elements > UINT32_MAX ? UINT64_MAX : (uintptr_t)first + elements * size;
}

INLINE int misplaced(const void *first, uint64_t last, size_t size)
{
	if ((uintptr_t)first % size != 0)
		return INVALID;
	return last > (uint64_t)__builtin_wasm_memory_size(0) << 16 ? FAULT : 0;
}

INLINE int check(size_t m, size_t n, size_t k, const void *a, size_t lda, const void *b, size_t ldb, void *c, size_t ldc, size_t factor, size_t sum)
{
	uint64_t most = 1ull << 36, high = ((uint64_t)m + 7) & ~7ull, wide = ((uint64_t)n + 31) & ~31ull;
	if (high > most / wide || high * wide > most / k || lda < k || ldb < n || ldc < n)
		return INVALID;
	uint64_t end_a = end(a, m, k, lda, factor), end_b = end(b, k, n, ldb, factor), end_c = end(c, m, n, ldc, sum);
	int error = misplaced(a, end_a, factor);
	error = error ? error : misplaced(b, end_b, factor);
	error = error ? error : misplaced(c, end_c, sum);
	bool overlap = ((uintptr_t)a < end_c && (uintptr_t)c < end_a) || ((uintptr_t)b < end_c && (uintptr_t)c < end_b);
	return error ? error : overlap ? INVALID : 0;
}

// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are types

// A tile is some rows of C by two vectors. A cell is one element.
#define FLOATS(type, T, nan)                                                                                       \
	INLINE void tile_##type(int rows, size_t k, const T *a, size_t lda, const T *b, size_t ldb, T *c, size_t ldc) \
	{                                                                                                          \
		typedef T vector __attribute__((vector_size(16), aligned(sizeof(T))));                             \
		vector sums[4][2];                                                                                 \
		EACH_ROW                                                                                           \
			for (int v = 0; v < 2; v++)                                                                \
				sums[r][v] = ((vector *)(c + r * ldc))[v];                                         \
		for (size_t l = 0; l < k; l++, b += ldb)                                                           \
			EACH_ROW                                                                                   \
				for (int v = 0; v < 2; v++)                                                        \
					sums[r][v] += a[r * lda + l] * ((const vector *)b)[v];                     \
		EACH_ROW                                                                                           \
			for (int v = 0; v < 2; v++)                                                                \
				wasm_v128_store((vector *)(c + r * ldc) + v,                                       \
						wasm_v128_bitselect(nan, (v128_t)sums[r][v], (v128_t)(sums[r][v] != sums[r][v]))); \
	}                                                                                                          \
	INLINE void cell_##type(size_t k, const T *a, const T *b, size_t ldb, T *c)                                \
	{                                                                                                          \
		typedef T vector __attribute__((vector_size(16)));                                                 \
		T sum = *c;                                                                                        \
		for (size_t l = 0; l < k; l++)                                                                     \
			sum += a[l] * b[l * ldb];                                                                  \
		*c = sum == sum ? sum : ((vector)nan)[0];                                                          \
	}

FLOATS(f32, float, wasm_i32x4_const_splat(0x7fc00000))
FLOATS(f64, double, wasm_i64x2_const_splat(0x7ff8000000000000))

// A step takes two terms, as int16: WebAssembly multiplies and adds such pairs in one instruction.
INLINE void tile_i8(int rows, size_t k, const int8_t *a, size_t lda, const int8_t *b, size_t ldb, int32_t *c, size_t ldc)
{
	v128_t sums[4][2];
	EACH_ROW
		for (int v = 0; v < 2; v++)
			sums[r][v] = wasm_v128_load(c + r * ldc + 4 * v);
	for (size_t l = 0; l < k; l += 2) {
		size_t next = l + 1 < k ? l + 1 : l;
		v128_t x = wasm_i16x8_load8x8(b + l * ldb), y = next > l ? wasm_i16x8_load8x8(b + next * ldb) : wasm_i16x8_const_splat(0);
		v128_t pairs[2] = {wasm_i16x8_shuffle(x, y, 0, 8, 1, 9, 2, 10, 3, 11), wasm_i16x8_shuffle(x, y, 4, 12, 5, 13, 6, 14, 7, 15)};
		EACH_ROW {
			const int8_t *row = a + r * lda;
			v128_t factors = wasm_i16x8_extend_low_i8x16(next > l ? wasm_v128_load16_splat(row + l) : wasm_v128_load8_splat(row + l));
			for (int v = 0; v < 2; v++)
				sums[r][v] = wasm_i32x4_add(sums[r][v], wasm_i32x4_dot_i16x8(factors, pairs[v]));
		}
	}
	EACH_ROW
		for (int v = 0; v < 2; v++)
			wasm_v128_store(c + r * ldc + 4 * v, sums[r][v]);
}

INLINE void cell_i8(size_t k, const int8_t *a, const int8_t *b, size_t ldb, int32_t *c)
{
	uint32_t sum = (uint32_t)*c;
	for (size_t l = 0; l < k; l++)
		sum += (uint32_t)(a[l] * b[l * ldb]);
	*c = (int32_t)sum;
}

// Columns are the outer loop, so that a tile's columns of B stay in the cache for all rows.
#define MATMUL(type, F, S)                                                                                                     \
	__attribute__((export_name("matmul_" #type))) int matmul_##type(size_t m, size_t n, size_t k, const F *a, size_t lda,  \
									 const F *b, size_t ldb, S *c, size_t ldc)             \
	{                                                                                                                      \
		if (m == 0 || n == 0 || k == 0)                                                                                \
			return 0;                                                                                              \
		int error = check(m, n, k, a, lda, b, ldb, c, ldc, sizeof(F), sizeof(S));                                      \
		if (error)                                                                                                     \
			return error;                                                                                          \
		size_t j = 0, i, width = 32 / sizeof(S);                                                                       \
		for (; j + width <= n; j += width) {                                                                           \
			for (i = 0; i + 4 <= m; i += 4)                                                                        \
				tile_##type(4, k, a + i * lda, lda, b + j, ldb, c + i * ldc + j, ldc);                         \
			for (; i < m; i++)                                                                                     \
				tile_##type(1, k, a + i * lda, lda, b + j, ldb, c + i * ldc + j, ldc);                         \
		}                                                                                                              \
		for (; j < n; j++)                                                                                             \
			for (i = 0; i < m; i++)                                                                                \
				cell_##type(k, a + i * lda, b + j, ldb, c + i * ldc + j);                                      \
		return 0;                                                                                                      \
	}

// NOLINTEND(bugprone-macro-parentheses)

MATMUL(i8, int8_t, int32_t)
MATMUL(f32, float, float)
MATMUL(f64, double, double)
