// Prints as many KiB as its argument says, which nothing can compress, and which differ from task to task.
//
//   clang-14 --target=wasm32-wasi --sysroot=/usr -O1 -Wall -Werror -Wl,--strip-all noise.c -o noise.wasm
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

int main(int argc, char **argv) {
	static uint64_t block[16 * 1024 / sizeof(uint64_t)];
	uint64_t x = 0;
	if (argc != 2 || getentropy(&x, sizeof x) != 0)
		return 2;
	for (long left = strtol(argv[1], NULL, 10) * 1024; left > 0; left -= (long)sizeof block) {
		for (size_t i = 0; i < sizeof block / sizeof *block; i++) {
			x ^= x << 13U;
			x ^= x >> 7U;
			x ^= x << 17U;
			block[i] = x;
		}
		long size = left < (long)sizeof block ? left : (long)sizeof block;
		if (write(STDOUT_FILENO, block, size) != size)
			return 1;
	}
	return 0;
}
