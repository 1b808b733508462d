/* The entry point and the system calls of the launcher, for amd64 and arm64. Calls return -errno on failure. */
#include <stdbool.h>
#include <stddef.h>

_Noreturn void start(char **arguments, char **environment);

/* The kernel leaves the number of arguments on the stack, followed by the arguments, NULL and the environment. */
_Noreturn void enter(long *stack) { start((char **)stack + 1, (char **)stack + 2 + *stack); }

#ifdef __x86_64__
#define NUMBER(amd64, arm64) amd64
__asm__(".text\n.globl _start\n_start: mov %rsp, %rdi\ncall enter");

static long call(long number, long a, long b, long c, long d)
{
	register long r10 __asm__("r10") = d;
	__asm__ volatile("syscall" : "+a"(number) : "D"(a), "S"(b), "d"(c), "r"(r10) : "rcx", "r11", "memory");
	return number;
}
#else
#define NUMBER(amd64, arm64) arm64
__asm__(".text\n.globl _start\n_start: mov x0, sp\nbl enter");

static long call(long number, long a, long b, long c, long d)
{
	register long x8 __asm__("x8") = number, x0 __asm__("x0") = a, x1 __asm__("x1") = b, x2 __asm__("x2") = c, x3 __asm__("x3") = d;
	__asm__ volatile("svc 0" : "+r"(x0) : "r"(x8), "r"(x1), "r"(x2), "r"(x3) : "memory");
	return x0;
}
#endif

enum { O_RDONLY = 0, O_WRONLY = 1, O_RDWR = 2, O_CREAT = 0100, O_TRUNC = 01000, O_APPEND = 02000, O_CLOEXEC = 02000000 };
enum { STDERR = 2, AT_FDCWD = -100, SEEK_END = 2, SIGCHLD = 17, WNOHANG = 1 };

static long open(const char *name, long flags) { return call(NUMBER(257, 56), AT_FDCWD, (long)name, flags | O_CLOEXEC, 0644); }
static long close(long file) { return call(NUMBER(3, 57), file, 0, 0, 0); }
static long dup(long file, long as) { return call(NUMBER(292, 24), file, as, 0, 0); }
static long write(long file, const char *from, long n) { return call(NUMBER(1, 64), file, (long)from, n, 0); }
static long pread(long file, char *to, long n, long at) { return call(NUMBER(17, 67), file, (long)to, n, at); }
static long pwrite(long file, const char *from, long n, long at) { return call(NUMBER(18, 68), file, (long)from, n, at); }
static long lseek(long file, long offset, long whence) { return call(NUMBER(8, 62), file, offset, whence, 0); }
static long ftruncate(long file, long size) { return call(NUMBER(77, 46), file, size, 0, 0); }
static long unlink(const char *name) { return call(NUMBER(263, 35), AT_FDCWD, (long)name, 0, 0); }
static long rename(const char *from, const char *to) { return call(NUMBER(264, 38), AT_FDCWD, (long)from, AT_FDCWD, (long)to); }
static long fork(void) { return call(NUMBER(56, 220), SIGCHLD, 0, 0, 0); }
static long wait4(long child, int *status, long flags) { return call(NUMBER(61, 260), child, (long)status, flags, 0); }

static long execve(const char *program, char **arguments, char **environment)
{
	return call(NUMBER(59, 221), (long)program, (long)arguments, (long)environment, 0);
}

static void sleep_milliseconds(long n)
{
	long duration[2] = {n / 1000, n % 1000 * 1000000};
	call(NUMBER(35, 101), (long)duration, 0, 0, 0);
}

static _Noreturn void exit(int code)
{
	for (;;)
		call(NUMBER(231, 94), code, 0, 0, 0);
}
