// state.c: a program in steps that never ends and holds 64 MiB which cannot be
// compressed, to be saved between two of them.

#include <stdlib.h>

#include "kernel.h"

#define NUMBERS (8 << 20)

#define EXPORT(name) __attribute__((export_name(name)))

static uint64_t *numbers, state = 1;

EXPORT("init") void init(void)
{
	numbers = malloc(NUMBERS * sizeof *numbers);
	if (numbers == NULL)
		exit(5);
	for (size_t i = 0; i < NUMBERS; i++)
		numbers[i] = next(&state);
}

EXPORT("step") int step(void)
{
	for (size_t i = 0; i < 100000; i++)
		numbers[next(&state) % NUMBERS]++;
	return 0;
}

EXPORT("result") void result(void) {}
