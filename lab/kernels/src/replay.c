// replay makes the calls of Sheaf's matrix products that /in/calls lists. Each is eleven numbers of 32 bits and an image
// of some memory: the type (0 to 2), the nine arguments with pointers counted from the image, and the image's bytes.
// For each it prints the call's result as one byte, and the image as it is afterwards.
#include <fcntl.h>
#include <stdalign.h>
#include <unistd.h>

#include "../../../task/matmul/matmul.h"

static alignas(8) char image[8 << 20];

// The system calls move all that they are asked to, and unlike stdio they take no time in an interpreter.
static int move(ssize_t moved, size_t n) { return moved == (ssize_t)n; }

int main(void)
{
	int calls = open("/in/calls", O_RDONLY);
	if (calls < 0)
		return 2;
	struct {
		uint32_t type, m, n, k, a, lda, b, ldb, c, ldc, size;
	} x;
	while (move(read(calls, &x, sizeof x), sizeof x)) {
		if (x.size > sizeof image || !move(read(calls, image, x.size), x.size))
			return 3;
		void *a = (void *)((uintptr_t)image + x.a), *b = (void *)((uintptr_t)image + x.b), *c = (void *)((uintptr_t)image + x.c);
		char result = (char)(x.type == 0 ? sheaf_matmul_i8(x.m, x.n, x.k, a, x.lda, b, x.ldb, c, x.ldc) :
				     x.type == 1 ? sheaf_matmul_f32(x.m, x.n, x.k, a, x.lda, b, x.ldb, c, x.ldc) :
						   sheaf_matmul_f64(x.m, x.n, x.k, a, x.lda, b, x.ldb, c, x.ldc));
		if (!move(write(1, &result, 1), 1) || !move(write(1, image, x.size), x.size))
			return 4;
	}
	return 0;
}
