// A program that keeps its own checkpoints, for the tests of them: it writes
// what it needs to /ckpt, says so, and begins again from there.
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

__attribute__((import_module("sheaf"), import_name("checkpointed"))) void checkpointed(void);
__attribute__((import_module("sheaf"), import_name("progress"))) void progress(double done);

struct state {
	unsigned round, begun;
	uint64_t sum;
};

static void save(const struct state *s) {
	FILE *f = fopen("/ckpt/state", "wb");
	if (f == NULL || fwrite(s, sizeof *s, 1, f) != 1 || fclose(f) != 0)
		exit(4);
}

// again.wasm ROUNDS WORK
int main(int argc, char **argv) {
	if (argc != 3)
		return 2;
	unsigned rounds = atoi(argv[1]), work = atoi(argv[2]);
	struct state s = {0, 0, 1};
	FILE *f = fopen("/ckpt/state", "rb");
	if (f != NULL) {
		if (fread(&s, sizeof s, 1, f) != 1)
			return 3;
		fclose(f);
	}
	s.begun++;
	if (s.round < rounds) {
		for (unsigned i = 0; i < work; i++)
			s.sum = s.sum * 6364136223846793005 + 1442695040888963407 + (s.sum >> 33);
		struct timespec now;
		uint64_t random;
		clock_gettime(CLOCK_REALTIME, &now);
		getentropy(&random, sizeof random);
		s.sum ^= random;
		f = fopen("/out/log", "a");
		if (f == NULL || fprintf(f, "%u %ld %016llx\n", s.round, now.tv_nsec, (unsigned long long)s.sum) < 0 || fclose(f) != 0)
			return 4;
		s.round++;
		progress((double)s.round / rounds);
		printf("round %u\n", s.round);
		fflush(stdout);
		save(&s);
		checkpointed();
		return 5; // it begins again instead
	}
	printf("%016llx, begun %u times\n", (unsigned long long)s.sum, s.begun);
	return 0;
}
