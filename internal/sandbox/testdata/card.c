// card ROUNDS: so many matrix products of each type, each of which adds to the one before. It prints a hash of the sums.
#include <stdio.h>
#include <stdlib.h>

#include "../../../task/matmul/matmul.h"

enum { M = 100, N = 130, K = 200 };

static uint64_t state = 1;

static int8_t draw(void)
{
	state = state * 6364136223846793005U + 1442695040888963407U;
	return (int8_t)(state >> 56);
}

static uint64_t hash(const void *bytes, size_t size)
{
	uint64_t h = 14695981039346656037U;
	for (size_t i = 0; i < size; i++)
		h = (h ^ ((const uint8_t *)bytes)[i]) * 1099511628211U;
	return h;
}

#define PRODUCTS(type, factor, sum, divisor)                                   \
	do {                                                                   \
		static factor a[M * K], b[K * N];                              \
		static sum c[M * N];                                           \
		for (int i = 0; i < M * K; i++)                                \
			a[i] = (factor)draw() / (divisor);                     \
		for (int i = 0; i < K * N; i++)                                \
			b[i] = (factor)draw() / (divisor);                     \
		for (long round = 0; round < rounds; round++)                  \
			if (sheaf_matmul_##type(M, N, K, a, K, b, N, c, N))    \
				return 1;                                      \
		printf(#type " %016llx\n", hash(c, sizeof c));                 \
	} while (0)

int main(int argc, char **argv)
{
	long rounds = argc > 1 ? strtol(argv[1], NULL, 10) : 1;
	PRODUCTS(i8, int8_t, int32_t, 1);
	PRODUCTS(f32, float, float, 7);
	PRODUCTS(f64, double, double, 7);
	return 0;
}
