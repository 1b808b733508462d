// kernel.c: reads the number of rounds, runs the kernel, prints its digest.

#include <stdio.h>

#include "kernel.h"

int main(int argc, char **argv)
{
	uint64_t rounds = 0;
	if (argc != 2 || argv[1][0] == 0)
		return 2;
	for (const char *c = argv[1]; *c != 0; c++) {
		if (*c < '0' || *c > '9')
			return 2;
		rounds = rounds * 10 + (uint64_t)(*c - '0');
	}
	uint64_t digest = compute(rounds);
	char line[17];
	for (int i = 0; i < 16; i++)
		line[i] = "0123456789abcdef"[digest >> (60 - 4 * i) & 15];
	line[16] = '\n';
	return fwrite(line, sizeof line, 1, stdout) == 1 && fflush(stdout) == 0 ? 0 : 4;
}
