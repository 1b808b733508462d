/* Random bytes, the clocks and the process ID. All of them derive from the task's seed, so that a script that seeds
 * its generator with time.time() or os.getpid() gets different numbers in each task. They are kept here, and not in
 * the sandbox, so that each call of a packed task can have its own. */
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <wasi/api.h>

#include "runtime.h"

#define REAL(name) extern __typeof__(name) __real_##name
REAL(__wasi_clock_time_get);
REAL(clock_nanosleep);
REAL(getentropy);

static const uint64_t SECOND = 1000000000, YEAR = 365 * 86400 * SECOND;

static struct ambient ambient;
static uint64_t origin; /* the sandbox's time when the task started */
static uint64_t lag;    /* of our clocks behind the sandbox's */

static uint64_t sandbox_time(void)
{
	__wasi_timestamp_t now = 0;
	(void)__real___wasi_clock_time_get(__WASI_CLOCKID_MONOTONIC, 1, &now);
	return now;
}

/* The finalizer of SplitMix64. */
static uint64_t mix(uint64_t x)
{
	x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
	x = (x ^ x >> 27) * 0x94d049bb133111eb;
	return x ^ x >> 31;
}

static uint64_t mix_strings(uint64_t sum, char **strings)
{
	for (; *strings != NULL; strings++)
		for (size_t i = 0, n = strlen(*strings); i <= n; i++)
			sum = mix(sum + (uint8_t)(*strings)[i]);
	return sum;
}

/* Seeds depend on a task's position. The arguments and the environment count too, or the second batch of an array job
 * would repeat the numbers of the first. */
void start_ambient(char **arguments)
{
	extern char **environ;
	__real_getentropy(&ambient, sizeof ambient);
	ambient.identity = mix_strings(mix_strings(ambient.identity, arguments), environ);
	for (int i = 0; i < 4; i++)
		ambient.random[i] = mix(ambient.random[i] + ambient.identity);
	origin = sandbox_time();
}

struct ambient swap_ambient(struct ambient next)
{
	uint64_t running = sandbox_time() - origin;
	struct ambient before = ambient;
	before.elapsed = running - lag - 1000; /* the sandbox counts a microsecond for this reading */
	ambient = next;
	lag = running - next.elapsed;
	return before;
}

/* Returns how far a clock is ahead of the sandbox's. */
static uint64_t offset(bool is_date) { return (is_date ? ambient.identity % YEAR : 0) - lag; }

__wasi_errno_t __wrap___wasi_clock_time_get(__wasi_clockid_t clock, __wasi_timestamp_t precision, __wasi_timestamp_t *now)
{
	__wasi_errno_t error = __real___wasi_clock_time_get(clock, precision, now);
	*now += offset(clock == __WASI_CLOCKID_REALTIME);
	return error;
}

/* Converts a deadline to the sandbox's time. */
int __wrap_clock_nanosleep(clockid_t clock, int flags, const struct timespec *until, struct timespec *left)
{
	uint64_t end = until->tv_sec * SECOND + until->tv_nsec;
	if (flags & TIMER_ABSTIME)
		end -= offset(clock == CLOCK_REALTIME);
	return __real_clock_nanosleep(clock, flags, &(struct timespec){end / SECOND, end % SECOND}, left);
}

/* Within Linux's range. */
pid_t __wrap_getpid(void) { return 2 + ambient.identity % ((1 << 22) - 3); }

/* Blackman and Vigna's xoshiro256**. Seeds are public, so a cryptographic generator would protect nothing. */
static uint64_t next_random(void)
{
	uint64_t *s = ambient.random;
	uint64_t result = __builtin_rotateleft64(s[1] * 5, 7) * 9, shifted = s[1] << 17;
	s[2] ^= s[0], s[3] ^= s[1], s[1] ^= s[2], s[0] ^= s[3];
	s[2] ^= shifted, s[3] = __builtin_rotateleft64(s[3], 45);
	return result;
}

int __wrap_getentropy(void *bytes, size_t n)
{
	for (size_t at = 0; at < n; at += 8) {
		uint64_t word = next_random();
		memcpy((char *)bytes + at, &word, n - at < 8 ? n - at : 8);
	}
	return 0;
}
