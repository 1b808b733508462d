/* File times, which end up in zip, tar and gzip files. */
#include "pins.h"

#include <fcntl.h>
#include <sys/stat.h>

/* Times from the kernel's clock become the start of 2000. Earlier ones were set on purpose, and stay.
 *
 * Python lists a directory of modules again only if its time has changed, so a directory's time includes its size. In a
 * task's writable directories, that is proportional to the number of entries. */
static struct timespec pinned_time(struct timespec t, mode_t mode, int64_t size)
{
	if (clock_step() == 0 || t.tv_sec < (YEAR_2000 + 25 * YEAR) / SECOND)
		return t;
	return to_timespec(YEAR_2000 + (S_ISDIR(mode) ? size * MICROSECOND : 0));
}

static int pin_times(long result, struct stat *s)
{
	struct timespec *times[] = {&s->st_atim, &s->st_mtim, &s->st_ctim};
	for (int i = 0; i < 3 && result == 0; i++)
		*times[i] = pinned_time(*times[i], s->st_mode, s->st_size);
	return result;
}

EXPORT int fstatat(int dir, const char *path, struct stat *s, int flags) { return pin_times(KERNEL(newfstatat, dir, path, s, flags), s); }
EXPORT int fstat(int fd, struct stat *s) { return pin_times(KERNEL(fstat, fd, s), s); }
EXPORT int stat(const char *path, struct stat *s) { return fstatat(AT_FDCWD, path, s, 0); }
EXPORT int lstat(const char *path, struct stat *s) { return fstatat(AT_FDCWD, path, s, AT_SYMLINK_NOFOLLOW); }
ALIAS(fstatat64, fstatat);
ALIAS(fstat64, fstat);
ALIAS(stat64, stat);
ALIAS(lstat64, lstat);

/* The same functions, for programs built against glibc 2.32 or earlier. */
EXPORT int __fxstatat(int version, int dir, const char *path, struct stat *s, int flags) { return fstatat(dir, path, s, flags); }
EXPORT int __fxstat(int version, int fd, struct stat *s) { return fstat(fd, s); }
EXPORT int __xstat(int version, const char *path, struct stat *s) { return stat(path, s); }
EXPORT int __lxstat(int version, const char *path, struct stat *s) { return lstat(path, s); }
ALIAS(__fxstatat64, __fxstatat);
ALIAS(__fxstat64, __fxstat);
ALIAS(__xstat64, __xstat);
ALIAS(__lxstat64, __lxstat);

EXPORT int statx(int dir, const char *path, int flags, unsigned mask, struct statx *s)
{
	if (KERNEL(statx, dir, path, flags, mask, s) != 0)
		return -1;
	s->stx_mask &= ~STATX_BTIME; /* only some kernels record it */
	struct statx_timestamp *times[] = {&s->stx_atime, &s->stx_mtime, &s->stx_ctime};
	for (int i = 0; i < 3; i++) {
		struct timespec t = pinned_time((struct timespec){times[i]->tv_sec, times[i]->tv_nsec}, s->stx_mode, s->stx_size);
		*times[i] = (struct statx_timestamp){.tv_sec = t.tv_sec, .tv_nsec = t.tv_nsec};
	}
	return 0;
}
