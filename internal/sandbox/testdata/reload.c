// A program in steps that keeps a running sum in a tensor. With an argument, its reload misbehaves by printing.
#include <stdio.h>
#include <wasi/api.h>

#include "../../../task/tensors/tensors.h"

enum { WIDTH = 16, STEPS = 200 };

static int steps, prints;
static float sum[WIDTH];

static void make(void) {
	struct sheaf_op ops[] = {
		{.code = SHEAF_CREATE, .out = 1, .kind = SHEAF_FLOATS, .rows = 1, .width = WIDTH},
		{.code = SHEAF_CREATE, .out = 2, .kind = SHEAF_FLOATS, .rows = 1, .width = WIDTH},
		{.code = SHEAF_CREATE, .out = 3, .kind = SHEAF_FLOATS, .rows = 1, .width = WIDTH},
		{.code = SHEAF_WRITE, .out = 1, .rows = 1},
	};
	sheaf_tensors(ops, 4, sum, sizeof sum, NULL, 0);
}

__attribute__((export_name("init"))) void init(void) {
	size_t arguments, bytes;
	prints = __wasi_args_sizes_get(&arguments, &bytes) == 0 && arguments > 1;
	make();
}

__attribute__((export_name("step"))) int step(void) {
	float term[WIDTH] = {++steps};
	struct sheaf_op ops[] = {
		{.code = SHEAF_WRITE, .out = 2, .rows = 1},
		{.code = SHEAF_ADD, .out = 3, .a = 1, .b = 2, .rows = 1},
		{.code = SHEAF_COPY, .out = 1, .a = 3, .rows = 1},
		{.code = SHEAF_READ, .a = 1, .rows = 1},
	};
	sheaf_tensors(ops, 4, term, sizeof term, sum, sizeof sum);
	for (volatile int i = 0; i < 300000; i++)
		;
	return steps == STEPS;
}

// All but the tensors is undone, so neither the count of steps nor the larger memory may show.
__attribute__((export_name("reload"))) void reload(void) {
	make();
	steps = 0;
	__builtin_wasm_memory_grow(0, 3);
	if (prints)
		dprintf(1, "reloading\n");
}

__attribute__((export_name("result"))) void result(void) { dprintf(1, "%d\n", (int)sum[0]); }
