// noise BYTES [FILE...] prints BYTES bytes that cannot be compressed. They depend on the task's seed and on every byte
// of the files. A missing file counts as empty, as the previous result is in the first round of a chain.
#define _DEFAULT_SOURCE // NOLINT: for getentropy
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

static uint64_t block[16 * 1024 / sizeof(uint64_t)];

// absorb mixes a file into the state x, as FNV-1a does, and returns the new state.
static uint64_t absorb(uint64_t x, const char *path) {
	int file = open(path, O_RDONLY);
	if (file < 0)
		return x;
	const unsigned char *bytes = (const unsigned char *)block;
	ssize_t size = 0;
	while ((size = read(file, block, sizeof block)) > 0)
		for (ssize_t i = 0; i < size; i++)
			x = (x ^ bytes[i]) * 0x100000001b3U;
	if (size < 0 || close(file) != 0)
		_Exit(3);
	return x;
}

int main(int argc, char **argv) {
	uint64_t x = 0;
	if (argc < 2 || getentropy(&x, sizeof x) != 0)
		return 2;
	for (int i = 2; i < argc; i++)
		x = absorb(x, argv[i]);
	for (long left = strtol(argv[1], NULL, 10); left > 0; left -= (long)sizeof block) {
		for (size_t i = 0; i < sizeof block / sizeof *block; i++) {
			x ^= x << 13U;
			x ^= x >> 7U;
			x ^= x << 17U;
			block[i] = x;
		}
		long size = left < (long)sizeof block ? left : (long)sizeof block;
		if (write(STDOUT_FILENO, block, (size_t)size) != size)
			return 1;
	}
	return 0;
}
