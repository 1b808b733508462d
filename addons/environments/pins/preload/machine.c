/* Facts about the host that the sandbox cannot hide. Scripts print them, and libraries size their blocks by them. */
#include "pins.h"

#include <fcntl.h>
#include <sched.h>
#include <stdarg.h>
#include <sys/utsname.h>

EXPORT int uname(struct utsname *name)
{
	if (KERNEL(uname, name) != 0)
		return -1;
	strncpy(name->release, "5.8.0", sizeof name->release); /* the oldest kernel that runs images */
	strncpy(name->version, "#1", sizeof name->version);
	return 0;
}

EXPORT int sched_getaffinity(pid_t pid, size_t size, cpu_set_t *set)
{
	int earlier = errno;
	if (KERNEL(sched_getaffinity, 0, size, set) < 0 && errno == EFAULT) /* OpenBLAS 0.3.5 passes an invalid pointer */
		return -1;
	cpu_set_t real = {0};
	KERNEL(sched_getaffinity, 0, sizeof real, &real);
	errno = earlier; /* other errors depend on the host's number of CPUs */
	CPU_ZERO_S(size, set);
	for (int core = 0; core == 0 || core < CPU_COUNT(&real); core++)
		CPU_SET_S(core, size, set);
	return 0;
}

/* The sandbox lists the CPU's features only for tasks that have a workspace, so the image brings a list for the others. */
const char *pinned_path(const char *path)
{
	return path && strcmp(path, "/proc/cpuinfo") == 0 && !getenv("SHEAF_CORES") ? "/opt/sheaf/cpuinfo" : path;
}

static int open_pinned(int directory, const char *path, int flags, va_list more)
{
	mode_t mode = flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(more, mode_t) : 0;
	return KERNEL(openat, directory, pinned_path(path), flags, mode);
}

EXPORT int openat(int directory, const char *path, int flags, ...)
{
	va_list more;
	va_start(more, flags);
	int fd = open_pinned(directory, path, flags, more);
	va_end(more);
	return fd;
}
ALIAS(openat64, openat);
ALIAS(__openat_2, openat);
ALIAS(__openat64_2, openat);

EXPORT int open(const char *path, int flags, ...)
{
	va_list more;
	va_start(more, flags);
	int fd = open_pinned(AT_FDCWD, path, flags, more);
	va_end(more);
	return fd;
}
ALIAS(open64, open);
ALIAS(__open_2, open);
ALIAS(__open64_2, open);

/* The sandbox reports the task's memory limit in /proc/meminfo. */
EXPORT long get_phys_pages(void)
{
	char text[64] = {0};
	int fd = open("/proc/meminfo", O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return -1;
	long n = KERNEL(read, fd, text, sizeof text - 1);
	close(fd);
	return n < 0 ? -1 : strtol(text + strlen("MemTotal:"), NULL, 10) / 4;
}
ALIAS(get_avphys_pages, get_phys_pages);

long __sysconf(int name); /* glibc's other name for sysconf */

/* _SC_NPROCESSORS_CONF stays real, because OpenMP and allocators size their per-core tables by it. */
EXPORT long sysconf(int name)
{
	switch (name) {
	case _SC_PHYS_PAGES:
	case _SC_AVPHYS_PAGES:
		return get_phys_pages();
	case _SC_LEVEL1_DCACHE_SIZE: /* the caches are Haswell's */
		return 32 << 10;
	case _SC_LEVEL2_CACHE_SIZE:
		return 256 << 10;
	case _SC_LEVEL3_CACHE_SIZE:
		return 8 << 20;
	default:
		return __sysconf(name);
	}
}
