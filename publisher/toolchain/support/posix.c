/* What old programs expect of the C library and wasi-libc lacks. Each function
 * is weak, so a program's own wins, and the linker drops those that nobody calls. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define WEAK __attribute__((weak))

enum { exit_subprocess = 60, exit_longjmp = 61, nobody = 65534 };

/* clang replaces the calls that it compiles: see jump.c. These symbols remain for configure scripts, and for object files
 * from older releases. */
static int ignore_setjmp(void *place) { return *(int *)place = 0; }
WEAK int setjmp(void *place) __attribute__((alias("ignore_setjmp")));
WEAK int _setjmp(void *place) __attribute__((alias("ignore_setjmp")));
WEAK int sigsetjmp(void *place, int save_mask) { return ignore_setjmp(place); }

static void refuse_longjmp(void *place, int value)
{
	fputs("The program called longjmp in code compiled without support for it. Run make clean, and build it again.\n", stderr);
	exit(exit_longjmp);
}

WEAK void longjmp(void *place, int value) __attribute__((alias("refuse_longjmp")));
WEAK void _longjmp(void *place, int value) __attribute__((alias("refuse_longjmp")));
WEAK void siglongjmp(void *place, int value) __attribute__((alias("refuse_longjmp")));

static void refuse(const char *command)
{
	fprintf(stderr, "Sheaf's sandbox cannot start other programs, so this did not run: %s\n", command);
	errno = ENOSYS;
}

WEAK int system(const char *command)
{
	if (command == NULL)
		return 0; /* there is no shell */
	refuse(command);
	exit(exit_subprocess); /* many programs would ignore an error */
}

WEAK FILE *popen(const char *command, const char *mode)
{
	refuse(command);
	return NULL;
}

WEAK int pclose(FILE *stream)
{
	errno = ECHILD;
	return -1;
}

/* follow appends the parts of a path to whole, which has PATH_MAX bytes and no
 * slash at its end. It returns 0 if they do not fit. */
static int follow(char *whole, const char *path)
{
	for (size_t n; *(path += strspn(path, "/")) != '\0'; path += n) {
		n = strcspn(path, "/");
		size_t end = strlen(whole);
		if (n == 2 && strncmp(path, "..", n) == 0) {
			if (end > 0)
				*strrchr(whole, '/') = '\0';
		} else if (n != 1 || *path != '.') {
			if (end + 1 + n >= PATH_MAX)
				return 0;
			snprintf(whole + end, PATH_MAX - end, "/%.*s", (int)n, path);
		}
	}
	return 1;
}

/* The sandbox has no links, so the text of a path that exists says where it leads. */
WEAK char *realpath(const char *restrict path, char *restrict resolved)
{
	char whole[PATH_MAX] = "", current[PATH_MAX] = "";
	struct stat status;
	if (stat(path, &status) != 0 || (*path != '/' && getcwd(current, sizeof current) == NULL))
		return NULL;
	if (!follow(whole, current) || !follow(whole, path)) {
		errno = ENAMETOOLONG;
		return NULL;
	}
	const char *found = *whole != '\0' ? whole : "/";
	return resolved == NULL ? strdup(found) : memcpy(resolved, found, strlen(found) + 1);
}

/* Nobody else makes files in the sandbox, so counting gives names that are good enough. */
WEAK int mkstemp(char *name)
{
	static unsigned made;
	static const char blank[] = "XXXXXX";
	size_t length = strlen(name), digits = strlen(blank);
	if (length < digits || strcmp(name + length - digits, blank) != 0) {
		errno = EINVAL;
		return -1;
	}
	int file;
	do {
		snprintf(name + length - digits, sizeof blank, "%06x", made++ & 0xffffff);
		file = open(name, O_RDWR | O_CREAT | O_EXCL, 0600);
	} while (file < 0 && errno == EEXIST);
	return file;
}

enum { name_size = 20 }; /* L_tmpnam */

/* Contract w1 has no /tmp. The folder stands apart from the name, or sheaf app build
 * would take the program for one that was written for /out. */
static int temporary(char *name)
{
	snprintf(name, name_size, "%s/tmpXXXXXX", access("/tmp", F_OK) == 0 ? "/tmp" : "/out");
	return mkstemp(name);
}

WEAK char *tmpnam(char *name)
{
	static char own[name_size];
	if (name == NULL)
		name = own;
	int file = temporary(name);
	return file >= 0 && close(file) == 0 && unlink(name) == 0 ? name : NULL;
}

WEAK FILE *tmpfile(void)
{
	char name[name_size];
	int file = temporary(name);
	if (file < 0)
		return NULL;
	FILE *stream = unlink(name) == 0 ? fdopen(file, "w+") : NULL;
	if (stream == NULL)
		close(file);
	return stream;
}

/* There is one user, files have no permissions, and the time zone is UTC. */
WEAK uid_t getuid(void) { return nobody; }
WEAK uid_t geteuid(void) { return nobody; }
WEAK gid_t getgid(void) { return nobody; }
WEAK gid_t getegid(void) { return nobody; }
WEAK mode_t umask(mode_t mask) { return 022; }
WEAK int chmod(const char *path, mode_t mode) { return access(path, F_OK); }
WEAK int fchmod(int file, mode_t mode) { return fcntl(file, F_GETFL) < 0 ? -1 : 0; }
WEAK void tzset(void) {}
