// A program that uses tensors, for the tests of them. It loads the last rows of a file, and prints what it finds.
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "../../../task/tensors/tensors.h"

__attribute__((import_module("sheaf"), import_name("checkpointed"))) void checkpointed(void);

enum { WIDTH = 1024 };

static float row[WIDTH];
static uint32_t data[SHEAF_MAX_DATA / 4];

// tensors.wasm FILE ROWS BEGINNINGS LISTS
int main(int argc, char **argv) {
	if (argc != 5)
		return 2;
	uint32_t file = open(argv[1], O_RDONLY), rows = atoi(argv[2]);
	uint8_t digest[32];
	int refused = sheaf_digest(file, digest);
	for (int i = 0; i < 32 && !refused; i++)
		printf("%02x", digest[i]);
	printf(" %d %s", refused, getenv("SHEAF_TENSOR_MEMORY"));

	uint64_t offset = lseek(file, 0, SEEK_END) - (uint64_t)rows * sizeof row;
	struct sheaf_op setup[] = {
		{.code = SHEAF_LOAD, .out = 1, .kind = SHEAF_TABLE, .rows = rows, .width = WIDTH, .file = file, .offset = offset},
		{.code = SHEAF_CREATE, .out = 2, .kind = SHEAF_FLOATS, .rows = 1, .width = WIDTH},
	};
	sheaf_tensors(setup, 2, NULL, 0, NULL, 0);
	struct sheaf_op last[] = {
		{.code = SHEAF_PICK, .out = 2, .a = 1, .rows = 1},
		{.code = SHEAF_READ, .a = 2, .rows = 1},
	};
	data[0] = rows - 1;
	for (int lists = atoi(argv[4]); lists > 0; lists--)
		sheaf_tensors(last, 2, data, sizeof data, row, sizeof row);
	printf(" %g\n", row[WIDTH - 1]);
	fflush(stdout);

	int marks = open("/ckpt/marks", O_WRONLY | O_CREAT | O_APPEND, 0600);
	write(marks, "x", 1);
	if (lseek(marks, 0, SEEK_END) < atoi(argv[3]))
		checkpointed();
	return 0;
}
