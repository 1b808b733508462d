/* A script expects one folder to read from and write to; a task has /in and /out. The linker puts these functions in
 * front of the C library's (--wrap), and they lay the two folders over each other:
 *
 *   - What is not in the one is looked for in the other.
 *   - What is new goes to /out. An input that is changed by its name in /out is copied there first.
 *   - Listings of /out show /in, too.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <wasi/api.h>

#include "runtime.h"

#define REAL(name) extern __typeof__(name) __real_##name
REAL(__wasi_path_open);
REAL(access);
REAL(close);
REAL(closedir);
REAL(mkdir);
REAL(open);
REAL(opendir);
REAL(readdir);
REAL(rename);
REAL(rmdir);
REAL(stat);
REAL(unlink);
REAL(write);

/* Contract w1 has 1,024 descriptors. */
enum { MAX_OPEN = 1024 };
static struct {
	int copies;  /* made by dup */
	bool null;   /* it is /dev/null */
	off_t kept;  /* its position at the mark */
	DIR *inputs; /* of a listing of /out: the same folder in /in */
} descriptors[MAX_OPEN];

/* What a rewind must undo: whether anything was written, and which descriptors are open. */
bool files_changed;
static uint64_t opened[MAX_OPEN / 64], kept[MAX_OPEN / 64];

__wasi_errno_t __wrap___wasi_path_open(__wasi_fd_t folder, __wasi_lookupflags_t lookup, const char *path, __wasi_oflags_t how,
	__wasi_rights_t rights, __wasi_rights_t inherited, __wasi_fdflags_t flags, __wasi_fd_t *fd)
{
	__wasi_errno_t error = __real___wasi_path_open(folder, lookup, path, how, rights, inherited, flags, fd);
	if (error == 0)
		opened[*fd / 64] |= 1ULL << *fd % 64;
	files_changed |= how & __WASI_OFLAGS_CREAT;
	return error;
}

bool files_open(void)
{
	for (int i = 0; i < MAX_OPEN / 64; i++)
		if (opened[i] != 0)
			return true;
	return false;
}

/* What is open at a mark stays open until the task ends. importlib.metadata, for example, holds on to packages.zip. */
void keep_files(void)
{
	opened[0] |= 1 << STDIN_FILENO;
	for (int fd = 0; fd < MAX_OPEN; fd++)
		if ((opened[fd / 64] | kept[fd / 64]) >> fd % 64 & 1) {
			kept[fd / 64] |= 1ULL << fd % 64;
			descriptors[fd].kept = lseek(fd, 0, SEEK_CUR);
		}
	memset(opened, 0, sizeof opened);
}

void rewind_files(void)
{
	for (int i = 0; i < MAX_OPEN / 64; i++)
		for (; opened[i] != 0; opened[i] &= opened[i] - 1)
			__real_close(64 * i + __builtin_ctzll(opened[i]));
	for (int i = 0; i < MAX_OPEN / 64; i++)
		for (uint64_t left = kept[i]; left != 0; left &= left - 1) {
			int fd = 64 * i + __builtin_ctzll(left);
			lseek(fd, descriptors[fd].kept, SEEK_SET);
		}
}

/* The two names of a path. */
struct twins {
	char in[PATH_MAX], out[PATH_MAX];
	bool named_in; /* the script said /in */
};

/* Returns the rest of a path that begins with the folder, or NULL. */
static const char *below(const char *folder, const char *path)
{
	size_t n = strlen(folder);
	return strncmp(path, folder, n) == 0 && (path[n] == '/' || path[n] == 0) ? path + n : NULL;
}

/* Takes . and .. out of a whole path: the folder that .. leaves may be there on one side only. */
static void clean(char *path)
{
	char *to = path;
	for (const char *from = path, *rest; *from != 0;) {
		if ((rest = below("/..", from)) != NULL) {
			while (to > path && *--to != '/')
				continue;
			from = rest;
		} else if ((rest = below("/.", from)) != NULL) {
			from = rest;
		} else if (from[0] == '/' && from[1] == '/') {
			from++;
		} else {
			*to++ = *from++;
		}
	}
	*to = 0;
}

/* Returns false for a path that lies in neither folder. */
static bool find_twins(const char *path, struct twins *t)
{
	char whole[PATH_MAX - 1] = "";
	if (path[0] == 0 || (path[0] != '/' && getcwd(whole, sizeof whole) == NULL))
		return false;
	if (path[0] != '/')
		strlcat(whole, "/", sizeof whole);
	if (strlcat(whole, path, sizeof whole) >= sizeof whole)
		return false;
	clean(whole);
	const char *rest = below("/in", whole);
	t->named_in = rest != NULL;
	if (rest == NULL && (rest = below("/out", whole)) == NULL)
		return false;
	snprintf(t->in, sizeof t->in, "/in%s", rest);
	snprintf(t->out, sizeof t->out, "/out%s", rest);
	return true;
}

static bool exists(const char *path)
{
	struct stat s;
	return __real_stat(path, &s) == 0;
}

static const char *for_reading(const char *path, struct twins *t)
{
	if (path[0] != 0 && exists(path))
		return path;
	if (errno == ENOTCAPABLE || !find_twins(path, t))
		return "/in/\n"; /* no input has this name: what lies outside is missing, rather than forbidden */
	return t->named_in ? t->out : t->in;
}

/* Also makes the folders on the way that only /in has. An input that is named as one stays read-only. */
static const char *for_writing(const char *path, struct twins *t)
{
	files_changed = true;
	if (!find_twins(path, t) || (t->named_in && exists(t->in)))
		return path;
	char *in = t->in + strlen("/in"), *out = t->out + strlen("/out");
	for (; *in != 0; in++, out++) {
		if (*in != '/' || in[1] == 0)
			continue;
		char next = in[1];
		in[1] = *out = 0;
		if (exists(t->in))
			__real_mkdir(t->out, 0777);
		in[1] = next, *out = '/';
	}
	return t->out;
}

static int copy_input(const struct twins *t)
{
	int from = __real_open(t->in, O_RDONLY);
	if (from < 0)
		return -1;
	char buffer[16 << 10];
	ssize_t n = read(from, buffer, sizeof buffer); /* fails for a folder */
	int to = n < 0 ? -1 : __real_open(t->out, O_WRONLY | O_CREAT);
	while (to >= 0 && n > 0 && __real_write(to, buffer, n) == n)
		n = read(from, buffer, sizeof buffer);
	close(from);
	return to >= 0 && close(to) == 0 && n == 0 ? 0 : -1;
}

/* /dev/null is a file without a name that stays empty. */
static int open_null(void)
{
	const char *name = "/out/.dev-null";
	bool before = files_changed;
	int fd = __real_open(name, O_RDWR | O_CREAT | O_EXCL);
	files_changed = before;
	if (fd >= 0) {
		__real_unlink(name);
		descriptors[fd].null = true;
	}
	return fd;
}

int __wrap_open(const char *path, int flags, ...)
{
	struct twins t;
	if (strcmp(path, "/dev/null") == 0)
		return open_null();
	if ((flags & (O_WRONLY | O_CREAT)) == 0)
		return __real_open(for_reading(path, &t), flags);
	path = for_writing(path, &t);
	if (path == t.out && !exists(t.out) && exists(t.in)) {
		if (flags & O_EXCL)
			return errno = EEXIST, -1;
		if (!(flags & O_TRUNC) && copy_input(&t) != 0)
			return -1;
		flags |= O_CREAT;
	}
	return __real_open(path, flags);
}

static bool valid(int fd) { return fd >= 0 && fd < MAX_OPEN; }

ssize_t __wrap_write(int fd, const void *bytes, size_t n)
{
	return valid(fd) && descriptors[fd].null ? (ssize_t)n : __real_write(fd, bytes, n);
}

/* WASI has no dup. For numpy's files the same descriptor will do, if it can be closed once more. */
int dup(int fd)
{
	if (!valid(fd))
		return errno = EBADF, -1;
	descriptors[fd].copies++;
	return fd;
}

int __wrap_close(int fd)
{
	if (!valid(fd))
		return errno = EBADF, -1;
	if (descriptors[fd].copies > 0) {
		descriptors[fd].copies--;
		return 0;
	}
	if (kept[fd / 64] >> fd % 64 & 1)
		return 0;
	descriptors[fd].null = false;
	opened[fd / 64] &= ~(1ULL << fd % 64);
	return __real_close(fd);
}

int __wrap_stat(const char *path, struct stat *s)
{
	struct twins t;
	return __real_stat(for_reading(path, &t), s);
}

int __wrap_lstat(const char *path, struct stat *s) { return __wrap_stat(path, s); /* there are no links */ }

int __wrap_access(const char *path, int mode)
{
	struct twins t;
	return __real_access(for_reading(path, &t), mode);
}

/* All files have one time, but shutil.copytree must not fail at setting it. */
int __wrap_utimensat(int folder, const char *path, const struct timespec times[2], int flags)
{
	return folder == AT_FDCWD ? __wrap_access(path, F_OK) : faccessat(folder, path, F_OK, 0);
}

int __wrap_mkdir(const char *path, mode_t mode)
{
	struct twins t;
	return __real_mkdir(for_writing(path, &t), mode);
}

int __wrap_rename(const char *from, const char *to)
{
	struct twins f, t;
	return __real_rename(for_reading(from, &f), for_writing(to, &t));
}

int __wrap_unlink(const char *path)
{
	struct twins t;
	return __real_unlink(for_reading(path, &t));
}

int __wrap_rmdir(const char *path)
{
	struct twins t;
	return __real_rmdir(for_reading(path, &t));
}

DIR *__wrap_opendir(const char *path)
{
	struct twins t;
	path = for_reading(path, &t);
	DIR *folder = __real_opendir(path);
	struct twins both;
	if (folder != NULL && find_twins(path, &both) && !both.named_in)
		descriptors[dirfd(folder)].inputs = __real_opendir(both.in);
	return folder;
}

static struct dirent *next_entry(DIR *folder)
{
	DIR *inputs = descriptors[dirfd(folder)].inputs;
	int before = errno; /* callers tell the end from an error by it */
	struct dirent *entry;
	while (inputs != NULL && (entry = __real_readdir(inputs)) != NULL) {
		bool hidden = faccessat(dirfd(folder), entry->d_name, F_OK, 0) == 0;
		errno = before;
		if (!hidden)
			return entry;
	}
	return __real_readdir(folder);
}

/* A call of a packed task sees neither the list of calls nor the files of earlier calls. */
struct dirent *__wrap_readdir(DIR *folder)
{
	struct dirent *entry = next_entry(folder);
	while (marked && entry != NULL && strncmp(entry->d_name, "sheaf-calls", strlen("sheaf-calls")) == 0)
		entry = next_entry(folder);
	return entry;
}

int __wrap_closedir(DIR *folder)
{
	DIR **inputs = &descriptors[dirfd(folder)].inputs;
	if (*inputs != NULL)
		__real_closedir(*inputs);
	*inputs = NULL;
	return __real_closedir(folder);
}
