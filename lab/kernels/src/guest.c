// guest.c: programs that show how the sandbox treats a program, whatever that
// does. The first argument says what, the second how many MiB of memory it
// holds meanwhile.

#include <math.h>
#include <regex.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

// Never called: with them this program is as large as usual ones.
typedef void (*library)(void);
static const volatile library libraries[] = {
	(library)regcomp, (library)regexec, (library)printf, (library)sscanf, (library)strtod, (library)strftime, (library)qsort,
	(library)pow, (library)tgamma, (library)lgamma, (library)erf, (library)sinh, (library)acos, (library)cbrt, (library)powf,
};

static volatile uint32_t sink;

static void compute(void)
{
	for (;;)
		sink++;
}

static void call(void)
{
	for (;;)
		sink = (uint32_t)time(NULL);
}

static uint32_t nested(uint32_t depth) { return depth == 0 ? sink : 3 * nested(depth - 1) + sink; }

static void nest(void)
{
	for (;;)
		sink = nested(1000);
}

static void rewrite_file(void)
{
	static char bytes[1 << 20];
	FILE *f = fopen("/out/file", "w");
	if (f == NULL)
		exit(4);
	for (;;)
		if (fseek(f, 0, SEEK_SET) != 0 || fwrite(bytes, sizeof bytes, 1, f) != 1)
			exit(4);
}

static void end(void) {}

static const struct {
	const char *name;
	void (*run)(void);
} ways[] = { { "end", end }, { "compute", compute }, { "call", call }, { "nest", nest }, { "write", rewrite_file } };

int main(int argc, char **argv)
{
	if (argc != 3 || libraries[0] == NULL)
		return 2;
	size_t bytes = (size_t)atoi(argv[2]) << 20;
	if (bytes > 0) {
		char *memory = malloc(bytes);
		if (memory == NULL)
			return 5;
		memset(memory, 1, bytes);
		sink = (uint32_t)memory[bytes - 1]; // NOLINT(clang-analyzer-unix.Malloc): held until the end, to be measured
		sink = (uint32_t)time(NULL); // the sandbox looks at the work that was done
	}
	for (size_t i = 0; i < sizeof ways / sizeof *ways; i++)
		if (strcmp(argv[1], ways[i].name) == 0) {
			ways[i].run();
			return 0;
		}
	return 2;
}
