/* Sleeps and timeouts take real time, because other threads and processes need that time to work. Deadlines are
 * translated to the kernel's clocks, and ours are advanced afterwards. */
#include "pins.h"

#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/epoll.h>
#include <sys/select.h>
#include <sys/wait.h>

/* A wait up to this long is taken for polling, if there is a thread or child to poll. */
#define POLLING (10 * MILLISECOND)

struct wait {
	int64_t length; /* 0 if the wait does not affect the clocks */
	int64_t began;  /* on the kernel's monotonic clock */
	bool until_date;
	struct timespec deadline; /* for the kernel */
};

static bool is_valid(const struct timespec *t) { return t && t->tv_sec >= 0 && t->tv_nsec >= 0 && t->tv_nsec < SECOND; }
static int64_t length_of(const struct timespec *t) { return is_valid(t) ? nanoseconds(*t) : 0; }

static struct wait wait_for(int64_t length)
{
	if (length <= 0 || clock_step() == 0)
		return (struct wait){0};
	return (struct wait){.length = length, .began = real_time(CLOCK_MONOTONIC)};
}

static struct wait wait_until(clockid_t clock, const struct timespec *deadline)
{
	if (!is_valid(deadline) || clock_step() == 0)
		return (struct wait){.deadline = *deadline};
	struct ambient *a = ambient();
	bool is_date = clock == CLOCK_REALTIME || clock == CLOCK_TAI;
	struct wait w = wait_for(nanoseconds(*deadline) - (is_date ? YEAR_2000 + a->now.calendar + a->now.waited : a->now.monotonic));
	w.until_date = is_date;
	w.deadline = to_timespec(real_time(clock) + w.length);
	return w;
}

static bool has_children(void)
{
	siginfo_t child;
	int saved = errno;
	bool found = KERNEL(waitid, P_ALL, 0, &child, WEXITED | WNOHANG | WNOWAIT) == 0;
	errno = saved;
	return found;
}

/* The monotonic clock counts all waiting, so that a timeout spread over many waits expires on time. The calendar counts
 * only what is repeatable. How often a thread polls others is not, so of its waits between two readings, only the
 * longest counts. */
static void finish(struct wait w, bool expired)
{
	if (w.length == 0)
		return;
	struct ambient *a = ambient();
	a->just_read = false;
	a->now.monotonic += expired ? w.length : real_time(CLOCK_MONOTONIC) - w.began;
	if (!expired)
		return;
	int64_t length = (w.length + MICROSECOND / 2) / MICROSECOND * MICROSECOND; /* without the caller's rounding errors */
	if (w.until_date || !(a->has_threads || has_children()))
		a->now.waited += length;
	else if (length > POLLING && length > a->now.waited)
		a->now.waited = length;
}

/* Makes a call that waits. The call can refer to `w`, and the test for expiry to `result`. */
#define TIMED(start, call, expired) ({ struct wait w = start; long result = call; finish(w, expired); result; })

EXPORT int clock_nanosleep(clockid_t clock, int flags, const struct timespec *t, struct timespec *left)
{
	if (flags & TIMER_ABSTIME)
		return TIMED(wait_until(clock, t), NEXT(clock_nanosleep)(clock, flags, &w.deadline, left), result == 0);
	return TIMED(wait_for(length_of(t)), NEXT(clock_nanosleep)(clock, flags, t, left), result == 0);
}

EXPORT int nanosleep(const struct timespec *t, struct timespec *left)
{
	return TIMED(wait_for(length_of(t)), NEXT(nanosleep)(t, left), result == 0);
}

EXPORT unsigned sleep(unsigned n) { return TIMED(wait_for(n * SECOND), NEXT(sleep)(n), result == 0); }
EXPORT int usleep(useconds_t n) { return TIMED(wait_for(n * MICROSECOND), NEXT(usleep)(n), result == 0); }

EXPORT int poll(struct pollfd *fds, nfds_t n, int timeout)
{
	return TIMED(wait_for(timeout * MILLISECOND), NEXT(poll)(fds, n, timeout), result == 0);
}

EXPORT int ppoll(struct pollfd *fds, nfds_t n, const struct timespec *t, const sigset_t *mask)
{
	return TIMED(wait_for(length_of(t)), NEXT(ppoll)(fds, n, t, mask), result == 0);
}

EXPORT int select(int n, fd_set *in, fd_set *out, fd_set *urgent, struct timeval *t)
{
	int64_t length = t ? nanoseconds((struct timespec){t->tv_sec, t->tv_usec * MICROSECOND}) : 0;
	return TIMED(wait_for(length), NEXT(select)(n, in, out, urgent, t), result == 0);
}

EXPORT int pselect(int n, fd_set *in, fd_set *out, fd_set *urgent, const struct timespec *t, const sigset_t *mask)
{
	return TIMED(wait_for(length_of(t)), NEXT(pselect)(n, in, out, urgent, t, mask), result == 0);
}

EXPORT int epoll_pwait(int fd, struct epoll_event *events, int n, int timeout, const sigset_t *mask)
{
	return TIMED(wait_for(timeout * MILLISECOND), NEXT(epoll_pwait)(fd, events, n, timeout, mask), result == 0);
}

EXPORT int epoll_wait(int fd, struct epoll_event *events, int n, int timeout) { return epoll_pwait(fd, events, n, timeout, NULL); }

/* Rust, Abseil and std::future wait on futexes directly. */
long timed_futex(long address, long operation, long value, const struct timespec *timeout, long address2, long mask)
{
	bool absolute = (operation & FUTEX_CMD_MASK) == FUTEX_WAIT_BITSET;
	clockid_t clock = operation & FUTEX_CLOCK_REALTIME ? CLOCK_REALTIME : CLOCK_MONOTONIC;
	return TIMED(absolute ? wait_until(clock, timeout) : wait_for(length_of(timeout)),
		     kernel(SYS_futex, address, operation, value, (long)(absolute ? &w.deadline : timeout), address2, mask),
		     result < 0 && errno == ETIMEDOUT);
}

#define TIMED_LOCKS(type, timed, clocked) \
	EXPORT int timed(type *lock, const struct timespec *t) \
	{ \
		return TIMED(wait_until(CLOCK_REALTIME, t), NEXT(timed)(lock, &w.deadline), result == ETIMEDOUT); \
	} \
	EXPORT int clocked(type *lock, clockid_t clock, const struct timespec *t) \
	{ \
		return TIMED(wait_until(clock, t), NEXT(clocked)(lock, clock, &w.deadline), result == ETIMEDOUT); \
	}
TIMED_LOCKS(pthread_mutex_t, pthread_mutex_timedlock, pthread_mutex_clocklock)
TIMED_LOCKS(pthread_rwlock_t, pthread_rwlock_timedrdlock, pthread_rwlock_clockrdlock)
TIMED_LOCKS(pthread_rwlock_t, pthread_rwlock_timedwrlock, pthread_rwlock_clockwrlock)

/* CPython reads a clock to compute a deadline only when it finds a lock taken, which is a matter of chance. Those readings
 * are taken back. */
static void take_back_reading(void)
{
	struct ambient *a = ambient();
	if (a->just_read)
		a->now = a->before_reading;
	a->just_read = false;
}

static struct wait condition_wait(pthread_cond_t *condition, const struct timespec *deadline)
{
	/* No function tells which clock a condition variable uses, but our two are thirty years apart. */
	struct wait w = wait_until(nanoseconds(*deadline) >= YEAR_2000 ? CLOCK_REALTIME : CLOCK_MONOTONIC, deadline);
	if (is_python_state(condition)) { /* the global interpreter lock */
		take_back_reading();
		w.length = 0;
	}
	return w;
}

EXPORT int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *t)
{
	return TIMED(condition_wait(condition, t), NEXT_VERSION(pthread_cond_timedwait, "GLIBC_2.3.2")(condition, mutex, &w.deadline),
		     result == ETIMEDOUT);
}

EXPORT int pthread_cond_clockwait(pthread_cond_t *condition, pthread_mutex_t *mutex, clockid_t clock, const struct timespec *t)
{
	return TIMED(wait_until(clock, t), NEXT(pthread_cond_clockwait)(condition, mutex, clock, &w.deadline), result == ETIMEDOUT);
}

/* A reading made before trying a lock does not depend on whether the lock was taken, so it stays. */
EXPORT int sem_trywait(sem_t *semaphore)
{
	ambient()->just_read = false;
	return NEXT(sem_trywait)(semaphore);
}

EXPORT int sem_timedwait(sem_t *semaphore, const struct timespec *t)
{
	struct wait start = wait_until(CLOCK_REALTIME, t);
	if (has_python()) {
		take_back_reading();
		start.until_date = false; /* the script gave a timeout, not a date */
	}
	return TIMED(start, NEXT(sem_timedwait)(semaphore, &w.deadline), result < 0 && errno == ETIMEDOUT);
}

EXPORT int sem_clockwait(sem_t *semaphore, clockid_t clock, const struct timespec *t)
{
	return TIMED(wait_until(clock, t), NEXT(sem_clockwait)(semaphore, clock, &w.deadline), result < 0 && errno == ETIMEDOUT);
}
