// A program in steps, for the tests of checkpoints. What it keeps lies
// everywhere where state can be: memory that grows, a variable, an open file
// with an offset, a file without a name, a listing that has begun, the clock,
// random bytes, and what was printed.
#include <dirent.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define EXPORT(name) __attribute__((export_name(name)))

__attribute__((import_module("sheaf"), import_name("progress"))) void progress(double done);

static unsigned steps, rounds, at;
static size_t length;
static uint64_t *numbers;
static FILE *log_;
static int lost;
static DIR *listing;

static uint64_t mix(uint64_t x) {
	x ^= x >> 30, x *= 0xbf58476d1ce4e5b9, x ^= x >> 27, x *= 0x94d049bb133111eb;
	return x ^ x >> 31;
}

static void fail(const char *what) {
	perror(what);
	exit(9);
}

// /in/steps holds three numbers: so many steps, over so many KiB, so often in
// each.
EXPORT("init") void init(void) {
	char text[64];
	int in = open("/in/steps", O_RDONLY);
	ssize_t n = read(in, text, sizeof text - 1);
	if (n < 0)
		fail("/in/steps");
	close(in);
	text[n] = 0;
	unsigned kib;
	if (sscanf(text, "%u %u %u", &steps, &kib, &rounds) != 3)
		fail("steps");
	length = kib * 1024 / sizeof *numbers;
	numbers = malloc(length * sizeof *numbers);
	if (numbers == NULL)
		fail("malloc");
	for (size_t i = 0; i < length; i++)
		numbers[i] = mix(i + 1);
	log_ = fopen("/out/log", "w+");
	lost = open("/out/lost", O_CREAT | O_RDWR, 0644);
	if (log_ == NULL || lost < 0 || unlink("/out/lost") != 0)
		fail("/out");
#ifdef REOPENS // what contract w2 adds: descriptors that have moved, /tmp, and a listing with inputs in it
	if (freopen("/tmp/lost", "w+", stdin) == NULL || freopen("printed", "w", stdout) == NULL)
		fail("freopen");
	lost = STDIN_FILENO;
	listing = opendir(".");
#else
	listing = opendir("/out");
#endif
}

EXPORT("step") int step(void) {
	for (unsigned round = 0; round < rounds; round++)
		for (size_t i = 0; i < length; i++)
			numbers[i] = mix(numbers[i] + numbers[(i * 7 + at) % length]);
	if (at % 8 == 0) {
		struct timespec now;
		uint64_t random;
		clock_gettime(CLOCK_REALTIME, &now);
		getentropy(&random, sizeof random);
		// NOLINTNEXTLINE(clang-analyzer-core.DivideZero): the test asks for memory
		fprintf(log_, "%u %lld.%09ld %016llx\n", at, (long long)now.tv_sec, now.tv_nsec, (unsigned long long)(random ^ numbers[at % length]));
		write(lost, &random, sizeof random);
		printf("step %u\n", at);
	}
	progress((double)++at / steps);
	return at == steps;
}

EXPORT("result") void result(void) {
	uint64_t sum = 0, value;
	for (size_t i = 0; i < length; i++)
		sum = mix(sum + numbers[i]);
	lseek(lost, 0, SEEK_SET);
	while (read(lost, &value, sizeof value) == sizeof value)
		sum = mix(sum ^ value);
	struct dirent *e = readdir(listing);
	printf("%016llx, %ld bytes of log, first %s\n", (unsigned long long)sum, ftell(log_), e == NULL ? "nothing" : e->d_name);
	fclose(log_);
	fflush(stdout);
}
