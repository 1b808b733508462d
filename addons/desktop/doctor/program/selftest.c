// The program that the self-test runs. Its argument selects a behavior by its first letter; see step.
// After changing it, run "go generate ./addons/desktop/doctor", and update the known results in tasks.go.
#include <stdint.h>
#include <wasi/api.h>

#include "../../../../task/matmul/matmul.h"

#define EXPORT(name) __attribute__((export_name(name)))

enum { PAGE = 65536, SIDE = 64 };

static char behavior;
static unsigned steps;
static uint64_t state = 1;
static double sum;
static float factor[SIDE * SIDE], product[SIDE * SIDE];
static volatile int zero;

static void print(const void *bytes, size_t size) {
	size_t written;
	(void)__wasi_fd_write(1, &(__wasi_ciovec_t){bytes, size}, 1, &written);
}

// Adds a page to the memory and writes to it. Returns 0 at the memory limit.
static int grow(void) {
	size_t page = __builtin_wasm_memory_grow(0, 1);
	if (page == SIZE_MAX)
		return 0;
	*(volatile char *)(page * PAGE + PAGE - 1) = 1; // NOLINT(performance-no-int-to-ptr)
	return 1;
}

static void compute(void) {
	for (int i = 0; i < SIDE * SIDE; i++) {
		state = state * 6364136223846793005U + 1442695040888963407U;
		sum += __builtin_sqrt((double)(state % 1000003)) / (i + 1);
		factor[i] = (float)(state >> 40) / 16777216 - 0.5F;
	}
	if (sheaf_matmul_f32(SIDE, SIDE, SIDE, factor, SIDE, factor, SIDE, product, SIDE) != 0)
		__builtin_trap();
}

// NOLINTNEXTLINE(misc-no-recursion)
static void recurse(void) {
	if (!zero)
		recurse();
	zero = 0;
}

EXPORT("init") void init(void) {
	static uint8_t *args[4], text[256];
	if (__wasi_args_get(args, text) != 0)
		__builtin_trap();
	behavior = (char)args[1][0];
}

// Returns 1 when the program has finished.
EXPORT("step") int step(void) {
	steps++;
	switch (behavior) {
	case 's': // short
		compute();
		return steps == 10;
	case 'l': // long enough for a checkpoint
		compute();
		grow();
		return steps == 10000;
	case 'g': // grow
		return !grow();
	case 'p': // print
		print(product, sizeof product);
		return 0;
	case 'o': // out of bounds
		return *(volatile int *)0x70000000;
	case 'd': // divide
		return (int)steps / zero;
	case 'r':
		recurse();
		return 1;
	default: // endless
		compute();
		return 0;
	}
}

EXPORT("result") void result(void) {
	print(&sum, sizeof sum);
	print(product, sizeof product);
}
