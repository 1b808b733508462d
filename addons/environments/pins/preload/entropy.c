/* Random bytes and temporary names. */
#include "pins.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

EXPORT void arc4random_buf(void *bytes, size_t n)
{
	for (size_t at = 0; at < n; at += 8) {
		uint64_t word = draw(BYTES);
		memcpy((char *)bytes + at, &word, n - at < 8 ? n - at : 8);
	}
}

EXPORT uint32_t arc4random(void) { return draw(BYTES); }
EXPORT uint32_t arc4random_uniform(uint32_t limit) { return (unsigned __int128)draw(BYTES) * limit >> 64; }
ALIAS(_ZNSt13random_device9_M_getvalEv, arc4random); /* std::random_device, which would ask the processor */

EXPORT ssize_t getrandom(void *bytes, size_t n, unsigned flags)
{
	arc4random_buf(bytes, n);
	return n;
}

EXPORT int getentropy(void *bytes, size_t n)
{
	arc4random_buf(bytes, n);
	return 0;
}

/* Asking the kernel also recognizes descriptors that were duplicated or inherited. */
static bool is_random_device(int fd)
{
	struct stat s = {0};
	KERNEL(fstat, fd, &s);
	return S_ISCHR(s.st_mode) && major(s.st_rdev) == 1 && (minor(s.st_rdev) == 8 || minor(s.st_rdev) == 9);
}

ssize_t __read(int fd, void *bytes, size_t n); /* glibc's other name for read */

EXPORT ssize_t read(int fd, void *bytes, size_t n)
{
	ssize_t got = __read(fd, bytes, n);
	return got > 0 && is_random_device(fd) ? getrandom(bytes, n, 0) : got;
}

EXPORT ssize_t __read_chk(int fd, void *bytes, size_t n, size_t capacity)
{
	if (n > capacity)
		abort();
	return read(fd, bytes, n);
}

static ssize_t read_device(void *device, char *bytes, size_t n) { return getrandom(bytes, n, 0); }
static int close_device(void *device) { return fclose(device); }

/* stdio does not go through read. */
EXPORT FILE *fopen(const char *path, const char *mode)
{
	FILE *file = NEXT(fopen)(pinned_path(path), mode);
	if (!file || mode[0] != 'r' || !is_random_device(fileno(file)))
		return file;
	FILE *seeded = fopencookie(file, mode, (cookie_io_functions_t){.read = read_device, .close = close_device});
	if (seeded)
		seeded->_fileno = fileno(file); /* C++ streams read from the descriptor */
	else
		fclose(file);
	return seeded;
}
ALIAS(fopen64, fopen);

/* Replaces the XXXXXX before a template's suffix until it names a new file, or with O_DIRECTORY a new directory. */
static int create_temporary(char *template, int suffix, int flags)
{
	static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
	long at = (long)strlen(template) - suffix - 6;
	if (suffix < 0 || at < 0 || strncmp(template + at, "XXXXXX", 6) != 0) {
		errno = EINVAL;
		return -1;
	}
	for (int attempt = 0; attempt < TMP_MAX; attempt++) {
		for (int i = 0; i < 6; i++)
			template[at + i] = letters[draw(NAMES) % strlen(letters)];
		int result = flags == O_DIRECTORY ? mkdir(template, 0700) : open(template, flags, 0600);
		if (result >= 0 || errno != EEXIST)
			return result;
	}
	return -1;
}

EXPORT int mkostemps(char *template, int suffix, int flags)
{
	return create_temporary(template, suffix, (flags & ~O_ACCMODE) | O_RDWR | O_CREAT | O_EXCL);
}

EXPORT int mkostemp(char *template, int flags) { return mkostemps(template, 0, flags); }
EXPORT int mkstemps(char *template, int suffix) { return mkostemps(template, suffix, 0); }
EXPORT int mkstemp(char *template) { return mkostemps(template, 0, 0); }
EXPORT char *mkdtemp(char *template) { return create_temporary(template, 0, O_DIRECTORY) < 0 ? NULL : template; }
ALIAS(mkostemps64, mkostemps);
ALIAS(mkostemp64, mkostemp);
ALIAS(mkstemps64, mkstemps);
ALIAS(mkstemp64, mkstemp);
