/* How numpy reaches Sheaf's matrix products. */
#include <stddef.h>

enum { PLAIN_TERMS = 4096 }; /* of float32 are summed in float32; a million would be off by a percent */

/* A matrix as numpy holds it: the bytes from row to row and from column to column may be anything, also negative. */
typedef struct {
	char *first;
	ptrdiff_t row, column;
} strided;

/*
 * Sets C (m by n) to A (m by k) times B, with the bytes of numpy's own loop, and returns 1. It returns 0 where that loop
 * has to do it. kind and size are those of the dtype. Very long sums of float32 are more accurate than in that loop.
 */
int sheaf_product(char kind, size_t size, size_t m, size_t n, size_t k, strided a, strided b, strided c);
