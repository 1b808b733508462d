// Runs the list of tensor operations in /in/ops and /in/data, which loads from /in/file, and prints its reply.
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "../../../task/tensors/tensors.h"

static struct sheaf_op ops[SHEAF_MAX_OPS];
static char data[1 << 20], reply[1 << 22];

// list.wasm REPLY_BYTES
int main(int argc, char **argv) {
	size_t count = read(open("/in/ops", O_RDONLY), ops, sizeof ops) / sizeof *ops;
	size_t data_bytes = read(open("/in/data", O_RDONLY), data, sizeof data);
	int file = open("/in/file", O_RDONLY), reply_bytes = atoi(argv[argc - 1]);
	for (size_t i = 0; i < count; i++)
		ops[i].file = file;
	sheaf_tensors(ops, count, data, data_bytes, reply, reply_bytes);
	return write(1, reply, reply_bytes) != reply_bytes;
}
