/* Programs built for an old glibc reach newer system calls through syscall(). */
#include "pins.h"

#include <linux/futex.h>
#include <stdarg.h>
#include <sys/random.h>
#include <sys/stat.h>

long kernel(long call, long a, long b, long c, long d, long e, long f)
{
	register long r10 __asm__("r10") = d, r8 __asm__("r8") = e, r9 __asm__("r9") = f;
	long result;
	__asm__ volatile("syscall" : "=a"(result) : "a"(call), "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8), "r"(r9) : "rcx", "r11", "memory");
	if (result >= 0 || result < -4095)
		return result;
	errno = -result;
	return -1;
}

EXPORT long syscall(long call, ...)
{
	long a[6];
	va_list list;
	va_start(list, call);
	for (int i = 0; i < 6; i++)
		a[i] = va_arg(list, long);
	va_end(list);

	switch (call) {
	case SYS_getrandom:
		return getrandom((void *)a[0], a[1], a[2]);
	case SYS_clock_gettime:
		return clock_gettime(a[0], (struct timespec *)a[1]);
	case SYS_statx:
		return statx(a[0], (const char *)a[1], a[2], a[3], (struct statx *)a[4]);
	case SYS_futex: {
		int operation = a[1], command = operation & FUTEX_CMD_MASK;
		if (a[3] && (command == FUTEX_WAIT || command == FUTEX_WAIT_BITSET))
			return timed_futex(a[0], operation, a[2], (const struct timespec *)a[3], a[4], a[5]);
	}
	}
	return kernel(call, a[0], a[1], a[2], a[3], a[4], a[5]);
}
