// matrix.h: the product of two matrices of 192 rows and columns is a round.
// Who includes it says what a REAL is.
//
// The product is made in tiles of 4 rows and 2 vectors, which stay in registers
// while a column of one matrix meets a row of the other. So the one is kept by
// columns: what a tile needs of it lies side by side.

#include "kernel.h"

#define SIZE 192
#define LANES (16 / sizeof(REAL))

typedef REAL vector __attribute__((vector_size(16)));

static REAL a[SIZE][SIZE]; // by columns
static vector b[SIZE][SIZE / LANES], c[SIZE][SIZE / LANES];

static void multiply(void)
{
	for (size_t column = 0; column < SIZE / LANES; column += 2) {
		for (size_t row = 0; row < SIZE; row += 4) {
			vector sum[4][2] = { 0 };
			for (size_t k = 0; k < SIZE; k++) {
				const vector left = b[k][column], right = b[k][column + 1];
				for (size_t i = 0; i < 4; i++) {
					sum[i][0] += a[k][row + i] * left;
					sum[i][1] += a[k][row + i] * right;
				}
			}
			for (size_t i = 0; i < 4; i++) {
				c[row + i][column] = sum[i][0];
				c[row + i][column + 1] = sum[i][1];
			}
		}
	}
}

uint64_t compute(uint64_t rounds)
{
	uint64_t state = 1, digest = 0;
	for (size_t i = 0; i < SIZE; i++) {
		for (size_t j = 0; j < SIZE; j++) {
			a[j][i] = (REAL)next_unit(&state);
			b[i][j / LANES][j % LANES] = (REAL)next_unit(&state);
		}
	}
	for (uint64_t round = 0; round < rounds; round++) {
		multiply();
		for (size_t i = 0; i < SIZE; i++) { // the next product is another one
			digest = mix_bits(digest, (double)c[i][i / LANES][i % LANES]);
			a[round % SIZE][i] = (REAL)next_unit(&state);
		}
	}
	return digest;
}
