/* POSIX threads, for a program that starts none. Locks keep their state, so that trying one gives the true answer.
 * Each function is weak, so a program's own wins. */
#include "../fallback/pthread.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define WEAK __attribute__((weak))

enum { exit_threads = 60, max_keys = 128 };

/* An error code would not do: many programs ignore it, and would report success with their work undone. */
static _Noreturn void stop(const char *attempt)
{
	fprintf(stderr, "The program tried to %s, but Sheaf's sandbox has only one thread. "
			"Tell the program to use no other threads, or run it in a container.\n", attempt);
	exit(exit_threads);
}

_Noreturn void __sheaf_deadlock(void) { stop("wait for another thread"); }

WEAK int pthread_create(pthread_t *thread, const pthread_attr_t *attr, void *(*run)(void *), void *argument) { stop("start a thread"); }
WEAK int pthread_join(pthread_t thread, void **result) { return thread == pthread_self() ? EDEADLK : ESRCH; }
WEAK int pthread_detach(pthread_t thread) { return thread == pthread_self() ? 0 : ESRCH; }
WEAK int pthread_cancel(pthread_t thread) { return thread == pthread_self() ? ENOTSUP : ESRCH; }
WEAK void pthread_exit(void *result) { exit(0); }
WEAK pthread_t pthread_self(void) { return (pthread_t)1; }
WEAK int(pthread_equal)(pthread_t a, pthread_t b) { return a == b; }
WEAK int pthread_atfork(void (*before)(void), void (*parent)(void), void (*child)(void)) { return 0; }

WEAK int pthread_once(pthread_once_t *done, void (*run)(void))
{
	if (!*done)
		run();
	*done = 1;
	return 0;
}

WEAK int pthread_attr_init(pthread_attr_t *attr) { return 0; }
WEAK int pthread_attr_destroy(pthread_attr_t *attr) { return 0; }
WEAK int pthread_attr_setdetachstate(pthread_attr_t *attr, int state) { return 0; }
WEAK int pthread_attr_setstacksize(pthread_attr_t *attr, size_t size) { return 0; }

/* The fields of a lock. A read-write lock has -1 holds while it is locked for writing. */
#define HOLDS(lock) ((lock)->__u.__i[0])
#define TYPE(lock) ((lock)->__u.__i[1])

WEAK int pthread_mutexattr_init(pthread_mutexattr_t *attr) { return pthread_mutexattr_settype(attr, PTHREAD_MUTEX_DEFAULT); }
WEAK int pthread_mutexattr_destroy(pthread_mutexattr_t *attr) { return 0; }

WEAK int pthread_mutexattr_settype(pthread_mutexattr_t *attr, int type)
{
	attr->__attr = type;
	return 0;
}

WEAK int pthread_mutex_init(pthread_mutex_t *mutex, const pthread_mutexattr_t *attr)
{
	HOLDS(mutex) = 0;
	TYPE(mutex) = attr != NULL ? attr->__attr : PTHREAD_MUTEX_DEFAULT;
	return 0;
}

WEAK int pthread_mutex_destroy(pthread_mutex_t *mutex) { return HOLDS(mutex) != 0 ? EBUSY : 0; }

WEAK int pthread_mutex_trylock(pthread_mutex_t *mutex)
{
	if (HOLDS(mutex) != 0 && TYPE(mutex) != PTHREAD_MUTEX_RECURSIVE)
		return EBUSY;
	HOLDS(mutex)++;
	return 0;
}

WEAK int pthread_mutex_lock(pthread_mutex_t *mutex)
{
	if (pthread_mutex_trylock(mutex) == 0)
		return 0;
	if (TYPE(mutex) != PTHREAD_MUTEX_ERRORCHECK)
		__sheaf_deadlock();
	return EDEADLK;
}

WEAK int pthread_mutex_unlock(pthread_mutex_t *mutex)
{
	if (HOLDS(mutex) == 0)
		return EPERM;
	HOLDS(mutex)--;
	return 0;
}

WEAK int pthread_rwlock_init(pthread_rwlock_t *lock, const pthread_rwlockattr_t *attr) { return HOLDS(lock) = 0; }
WEAK int pthread_rwlock_destroy(pthread_rwlock_t *lock) { return HOLDS(lock) != 0 ? EBUSY : 0; }

WEAK int pthread_rwlock_rdlock(pthread_rwlock_t *lock)
{
	if (HOLDS(lock) < 0)
		return EDEADLK;
	HOLDS(lock)++;
	return 0;
}

WEAK int pthread_rwlock_wrlock(pthread_rwlock_t *lock)
{
	if (HOLDS(lock) != 0)
		return EDEADLK;
	HOLDS(lock) = -1;
	return 0;
}

WEAK int pthread_rwlock_unlock(pthread_rwlock_t *lock)
{
	if (HOLDS(lock) == 0)
		return EPERM;
	HOLDS(lock) += HOLDS(lock) < 0 ? 1 : -1;
	return 0;
}

WEAK int pthread_cond_init(pthread_cond_t *cond, const pthread_condattr_t *attr) { return 0; }
WEAK int pthread_cond_destroy(pthread_cond_t *cond) { return 0; }
WEAK int pthread_cond_signal(pthread_cond_t *cond) { return 0; }
WEAK int pthread_cond_broadcast(pthread_cond_t *cond) { return 0; }
WEAK int pthread_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex) { __sheaf_deadlock(); }

WEAK int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until)
{
	int error = clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, until, NULL);
	return error != 0 ? error : ETIMEDOUT;
}

static struct {
	int used;
	const void *value;
} keys[max_keys];

/* As on Linux, the destructor does not run when the program exits. */
WEAK int pthread_key_create(pthread_key_t *key, void (*destroy)(void *))
{
	for (*key = 0; *key < max_keys; ++*key) {
		if (!keys[*key].used) {
			keys[*key].used = 1;
			return pthread_setspecific(*key, NULL);
		}
	}
	return EAGAIN;
}

WEAK int pthread_key_delete(pthread_key_t key) { return key < max_keys ? keys[key].used = 0 : EINVAL; }
WEAK void *pthread_getspecific(pthread_key_t key) { return key < max_keys ? (void *)keys[key].value : NULL; }

WEAK int pthread_setspecific(pthread_key_t key, const void *value)
{
	if (key >= max_keys)
		return EINVAL;
	keys[key].value = value;
	return 0;
}
