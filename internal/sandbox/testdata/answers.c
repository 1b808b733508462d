// A small runtime for requests, which speaks to the planner as llama.wasm does. It answers each line with the last
// number of a model in two parts.
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "../../../task/tensors/tensors.h"

int main(int argc, char **argv) {
	if (argc > 1) { // --check
		puts("{\"tensors\": 67108864, \"least\": 1048576, \"stored\": 1, \"load_work\": 1000000000, \"token_work\": 2000000000,"
		     " \"longest\": 4096, \"requests\": 4, \"tokens\": 400, \"most_tokens\": 1000}");
		return 0;
	}
	uint32_t file = open("/in/big-00002-of-00002.gguf", O_RDONLY);
	uint8_t digest[32];
	if (sheaf_digest(file, digest) != 0)
		return 3;
	float row[32];
	uint32_t first = 0;
	struct sheaf_op ops[] = {
		{.code = SHEAF_LOAD, .out = 1, .kind = SHEAF_TABLE, .rows = 1, .width = 32, .file = file, .offset = lseek(file, 0, SEEK_END) - sizeof row},
		{.code = SHEAF_CREATE, .out = 2, .kind = SHEAF_FLOATS, .rows = 1, .width = 32},
		{.code = SHEAF_PICK, .out = 2, .a = 1, .rows = 1},
		{.code = SHEAF_READ, .a = 2, .rows = 1},
	};
	sheaf_tensors(ops, 4, &first, sizeof first, row, sizeof row);
	FILE *requests = fopen("/in/requests.jsonl", "r");
	for (char line[256]; fgets(line, sizeof line, requests);)
		printf("{\"model\": \"%02x%02x\", \"last\": %g}\n", digest[0], digest[1], row[31]);
	return 0;
}
