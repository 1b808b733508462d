/* The clocks advance by a fixed step at each reading, and by the time spent waiting (wait.c). So elapsed times are
 * repeatable and never zero, and a loop that watches the clock ends.
 *
 * Queues, locks and event loops read CLOCK_MONOTONIC more or less often depending on how threads are scheduled. It is
 * therefore counted apart from the calendar and the CPU clocks, which are the ones that scripts usually print. */
#include "pins.h"

#include <sys/resource.h>
#include <sys/time.h>
#include <sys/times.h>

/* Python computes what is left of a timeout in floating point, and rounds it up. These few nanoseconds keep it away from
 * whole milliseconds, where a rounding error would decide the length of the wait. */
enum { SKEW = 37 };

/* Clamps times that mean "forever", so that sums cannot overflow. */
int64_t nanoseconds(struct timespec t) { return t.tv_sec > 150 * YEAR / SECOND ? 150 * YEAR : t.tv_sec * SECOND + t.tv_nsec; }
struct timespec to_timespec(int64_t t) { return (struct timespec){t / SECOND, t % SECOND}; }
static struct timeval to_timeval(int64_t t) { return (struct timeval){t / SECOND, t % SECOND / MICROSECOND}; }

int64_t real_time(clockid_t clock)
{
	struct timespec now = {0};
	KERNEL(clock_gettime, clock, &now);
	return nanoseconds(now);
}

static int64_t advance_calendar(struct clocks *c, int64_t step)
{
	c->calendar += c->waited + step;
	c->waited = 0;
	return c->calendar;
}

static int64_t read_clock(clockid_t clock, int64_t step)
{
	if (step == 0)
		return real_time(clock);
	struct ambient *a = ambient();
	a->before_reading = a->now;
	a->just_read = true;
	switch (clock) {
	case CLOCK_REALTIME:
	case CLOCK_REALTIME_COARSE:
	case CLOCK_TAI:
		return YEAR_2000 + advance_calendar(&a->now, step);
	case CLOCK_MONOTONIC_RAW: /* nothing can wait on this clock, so it is only used to measure */
		return advance_calendar(&a->now, step);
	case CLOCK_MONOTONIC:
	case CLOCK_MONOTONIC_COARSE:
	case CLOCK_BOOTTIME:
		return a->now.monotonic += step + SKEW;
	default:
		return a->now.cpu += step;
	}
}

/* Solvers read the clock in their inner loops. With whole steps, their time limits would expire early. So Python's
 * extensions and C++ get short ones. */
static int64_t short_step(void) { return clock_step() / 100; }
#define NOW(clock) read_clock(clock, is_python_extension(__builtin_return_address(0)) ? short_step() : clock_step())

EXPORT int clock_gettime(clockid_t clock, struct timespec *t)
{
	if (clock > CLOCK_TAI) /* invalid */
		return KERNEL(clock_gettime, clock, t);
	*t = to_timespec(NOW(clock));
	return 0;
}

EXPORT int64_t _ZNSt6chrono3_V212steady_clock3nowEv(void) { return read_clock(CLOCK_MONOTONIC, short_step()); }
EXPORT int64_t _ZNSt6chrono3_V212system_clock3nowEv(void) { return read_clock(CLOCK_REALTIME, short_step()); }

EXPORT int gettimeofday(struct timeval *t, void *zone)
{
	struct timeval *volatile optional = t; /* glibc's header says that it is never null, but glibc accepts that */
	if (optional)
		*optional = to_timeval(NOW(CLOCK_REALTIME));
	if (zone)
		memset(zone, 0, sizeof(struct timezone));
	return 0;
}

EXPORT time_t time(time_t *copy)
{
	time_t seconds = NOW(CLOCK_REALTIME) / SECOND;
	if (copy)
		*copy = seconds;
	return seconds;
}

EXPORT int timespec_get(struct timespec *t, int base)
{
	return base == TIME_UTC && clock_gettime(CLOCK_REALTIME, t) == 0 ? base : 0;
}

EXPORT clock_t clock(void) { return NOW(CLOCK_PROCESS_CPUTIME_ID) / MICROSECOND; }

EXPORT clock_t times(struct tms *used)
{
	const int64_t tick = 10 * MILLISECOND;
	if (clock_step() == 0)
		return KERNEL(times, used);
	if (used)
		*used = (struct tms){.tms_utime = NOW(CLOCK_PROCESS_CPUTIME_ID) / tick};
	return NOW(CLOCK_MONOTONIC_RAW) / tick;
}

EXPORT int getrusage(__rusage_who_t who, struct rusage *used)
{
	int result = KERNEL(getrusage, who, used);
	if (result == 0 && clock_step() != 0)
		*used = (struct rusage){.ru_utime = to_timeval(who == RUSAGE_CHILDREN ? 0 : NOW(CLOCK_PROCESS_CPUTIME_ID))};
	return result;
}

/* FFTW times its algorithms with the CPU's cycle counter, and they round differently. This answer means that there is no
 * such counter, so it estimates their costs instead. */
EXPORT double fftw_measure_execution_time(void) { return -1; }
ALIAS(fftwf_measure_execution_time, fftw_measure_execution_time);
ALIAS(fftwl_measure_execution_time, fftw_measure_execution_time);
