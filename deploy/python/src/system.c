/* What Python and numpy need of a C library, and wasi-libc lacks or does otherwise. */
#include <math.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime.h"

/* Sheaf keeps no outputs of a program that ends with a code outside of 0 to 63. */
_Noreturn void __real___wasi_proc_exit(int code);
_Noreturn void __wrap___wasi_proc_exit(int code)
{
	if (code < 0 || code > 63) {
		fprintf(stderr, "The script ended with exit code %d, which Sheaf reports as 63.\n", code);
		code = 63;
	}
	__real___wasi_proc_exit(marked && code == 0 ? 1 : code); /* with a mark, calls remain to be made */
}

/* WebAssembly has no floating-point flags. These hold what errors.c infers, and what numpy raises itself. */
static int flags;

int feraiseexcept(int which)
{
	flags |= which;
	return 0;
}

int feclearexcept(int which)
{
	flags &= ~which;
	return 0;
}

int fetestexcept(int which) { return flags & which; }

int fegetround(void) { return 0; /* to nearest, the only way */ }

int fesetround(int mode) { return mode != 0; }

/* wasi-libc returns a number for some negative arguments. */
float __real_acoshf(float x);
float __wrap_acoshf(float x) { return x < 1 ? NAN : __real_acoshf(x); }

/* Only the large runtimes have exceptions. Those of numpy's FFT say that memory is lacking. */
#ifndef SNAPSHOT
void *__cxa_allocate_exception(size_t size)
{
	fputs("MemoryError in numpy.fft: raise limits.memory in the job file.\n", stderr);
	exit(1);
}

void __cxa_throw(void *exception, void *type, void *destructor) { abort(); }
#endif

void bz_internal_error(int code) { abort(); }

/* An engine copies long runs of bytes fastest, but takes a while to begin. */
enum { LONG_RUN = 33 };
typedef uint64_t __attribute__((aligned(1), may_alias)) eight;
typedef uint32_t __attribute__((aligned(1), may_alias)) four;

void *memmove(void *to, const void *from, size_t n)
{
	char *t = to;
	const char *f = from;
	if (n >= LONG_RUN) {
		__builtin_memmove(to, from, n);
	} else if (n >= 8) {
		size_t second = n > 16 ? 8 : 0, last = n - 8, third = last - second;
		eight a = *(eight *)f, b = *(eight *)(f + second), c = *(eight *)(f + third), d = *(eight *)(f + last);
		*(eight *)t = a, *(eight *)(t + second) = b, *(eight *)(t + third) = c, *(eight *)(t + last) = d;
	} else if (n >= 4) {
		four a = *(four *)f, b = *(four *)(f + n - 4);
		*(four *)t = a, *(four *)(t + n - 4) = b;
	} else if (n > 0) {
		char a = f[0], b = f[n / 2], c = f[n - 1];
		t[0] = a, t[n / 2] = b, t[n - 1] = c;
	}
	return to;
}

void *memcpy(void *to, const void *from, size_t n) __attribute__((alias("memmove")));
