// A program for the tests of graphics cards. It takes any file as weights, and prints a hash of two products with them.
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "../../../task/tensors/tensors.h"

__attribute__((import_module("sheaf"), import_name("checkpointed"))) void checkpointed(void);

enum { WIDTH = 256, Q8_0 = 8, ROW_BYTES = WIDTH / 32 * 34, MAX_ROWS = 1 << 15 };

static float factor[WIDTH];
static uint32_t product[MAX_ROWS];

// card.wasm FILE BEGINNINGS SEED
int main(int argc, char **argv) {
	if (argc != 4)
		return 2;
	uint32_t file = open(argv[1], O_RDONLY);
	uint64_t size = lseek(file, 0, SEEK_END);
	uint32_t rows = size / ROW_BYTES < MAX_ROWS ? size / ROW_BYTES : MAX_ROWS;
	struct sheaf_op setup[] = {
		{.code = SHEAF_LOAD, .out = 1, .kind = SHEAF_WEIGHTS, .format = Q8_0, .rows = rows, .width = WIDTH, .file = file, .offset = size - rows * ROW_BYTES},
		{.code = SHEAF_CREATE, .out = 2, .kind = SHEAF_FLOATS, .rows = 1, .width = WIDTH},
		{.code = SHEAF_CREATE, .out = 3, .kind = SHEAF_LEVELS, .rows = 1, .width = WIDTH},
		{.code = SHEAF_CREATE, .out = 4, .kind = SHEAF_FLOATS, .rows = 1, .width = rows},
	};
	sheaf_tensors(setup, 4, NULL, 0, NULL, 0);

	struct sheaf_op multiply[] = {
		{.code = SHEAF_WRITE, .out = 2, .rows = 1},
		{.code = SHEAF_COPY, .out = 3, .a = 2, .rows = 1},
		{.code = SHEAF_PRODUCT, .out = 4, .a = 3, .b = 1, .rows = 1},
		{.code = SHEAF_READ, .a = 4, .rows = 1},
	};
	uint32_t hash = atoi(argv[3]);
	for (int round = 0; round < 2; round++) {
		for (int i = 0; i < WIDTH; i++)
			factor[i] = (hash + i) % 101 - 50.0f;
		sheaf_tensors(multiply, 4, factor, sizeof factor, product, rows * sizeof *product);
		for (uint32_t i = 0; i < rows; i++)
			hash = hash * 31 + product[i];
	}
	printf("%08x\n", hash);
	fflush(stdout);

	int marks = open("/ckpt/marks", O_WRONLY | O_CREAT | O_APPEND, 0600);
	write(marks, "x", 1);
	if (lseek(marks, 0, SEEK_END) < atoi(argv[2]))
		checkpointed();
	return 0;
}
