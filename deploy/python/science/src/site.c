/* /site, a read-only directory with the libraries' files. pack.py compresses them into the module, and the linker puts
 * these functions in front of the system's (--wrap). */
#include <stdlib.h>
#include <string.h>
#include <wasi/api.h>
#include <wasi/libc.h>
#include <zlib.h>

#include "site.h"

#define REAL(name) extern __typeof__(__wasi_##name) __real___wasi_##name
REAL(fd_close);
REAL(fd_fdstat_get);
REAL(fd_filestat_get);
REAL(fd_read);
REAL(fd_readdir);
REAL(fd_seek);
REAL(fd_tell);
REAL(path_filestat_get);
REAL(path_open);

/* The last of the task's 1,024 descriptors. matplotlib keeps up to 64 fonts open. */
enum { ROOT = 896, END = 1024, MAX_PATH = 512 };

static struct open_file {
	const struct site_file *file;
	uint8_t *content;
	uint64_t position;
} open_files[END - ROOT] = {{site_files}};

static struct open_file *find_open(__wasi_fd_t fd)
{
	return fd >= ROOT && fd < END && open_files[fd - ROOT].file != NULL ? &open_files[fd - ROOT] : NULL;
}

__attribute__((constructor)) static void mount(void) { __wasilibc_register_preopened_fd(ROOT, "/site"); }

static int compare(const void *path, const void *file) { return strcmp(path, ((const struct site_file *)file)->path); }

static const struct site_file *find(const struct open_file *directory, const char *path)
{
	char whole[MAX_PATH];
	size_t length = strlcpy(whole, directory->file->path, sizeof whole);
	if (length + strlen(path) + 2 > sizeof whole)
		return NULL;
	for (size_t n; *path != 0; path += n + (path[n] == '/')) {
		n = strcspn(path, "/");
		if (n == 2 && strncmp(path, "..", n) == 0) {
			if (length == 0)
				return NULL;
			length = strrchr(whole, '/') - whole;
		} else if (strncmp(path, ".", n) != 0) {
			whole[length++] = '/';
			memcpy(whole + length, path, n);
			length += n;
		}
		whole[length] = 0;
	}
	return bsearch(whole, site_files, site_file_count, sizeof *site_files, compare);
}

static __wasi_errno_t describe(const struct site_file *file, __wasi_filestat_t *stat)
{
	if (file == NULL)
		return __WASI_ERRNO_NOENT;
	*stat = (__wasi_filestat_t){.dev = ROOT, .ino = 1 + (file - site_files), .filetype = file->type, .nlink = 1, .size = file->size};
	return 0;
}

static size_t read_at(const struct open_file *f, uint64_t position, uint8_t *to, size_t room)
{
	size_t left = position < f->file->size ? f->file->size - position : 0, n = left < room ? left : room;
	if (n > 0)
		memcpy(to, f->content + position, n);
	return n;
}

static __wasi_errno_t open_file(const struct site_file *file, __wasi_fd_t *fd)
{
	for (*fd = ROOT; find_open(*fd) != NULL;)
		++*fd;
	if (*fd == END)
		return __WASI_ERRNO_MFILE;
	uLongf size = file->size;
	uint8_t *content = malloc(size + 1);
	if (content == NULL || uncompress(content, &size, site_data + file->offset, file->packed_size) != Z_OK) {
		free(content);
		return __WASI_ERRNO_NOMEM;
	}
	open_files[*fd - ROOT] = (struct open_file){file, content};
	return 0;
}

/* files.c wraps this call already, and is compiled to continue here. */
__wasi_errno_t site_path_open(__wasi_fd_t directory, __wasi_lookupflags_t lookup, const char *path, __wasi_oflags_t how,
	__wasi_rights_t rights, __wasi_rights_t inherited, __wasi_fdflags_t flags, __wasi_fd_t *fd)
{
	if (find_open(directory) == NULL) {
		__wasi_errno_t error = __real___wasi_path_open(directory, lookup, path, how, rights, inherited, flags, fd);
		if (error != 0 || *fd < ROOT)
			return error;
		(void)__real___wasi_fd_close(*fd);
		return __WASI_ERRNO_MFILE;
	}
	const struct site_file *file = find(find_open(directory), path);
	if (how & ~__WASI_OFLAGS_DIRECTORY)
		return __WASI_ERRNO_ROFS;
	if (file == NULL)
		return __WASI_ERRNO_NOENT;
	return how != 0 && file->type != __WASI_FILETYPE_DIRECTORY ? __WASI_ERRNO_NOTDIR : open_file(file, fd);
}

/* Declares f, the open file. Passes the call on if the descriptor is the system's. */
#define OURS_OR(name, ...)                   \
	struct open_file *f = find_open(fd); \
	if (f == NULL)                       \
	return __real___wasi_##name(__VA_ARGS__)

__wasi_errno_t __wrap___wasi_fd_close(__wasi_fd_t fd)
{
	OURS_OR(fd_close, fd);
	free(f->content);
	f->file = NULL;
	return 0;
}

__wasi_errno_t __wrap___wasi_fd_fdstat_get(__wasi_fd_t fd, __wasi_fdstat_t *stat)
{
	OURS_OR(fd_fdstat_get, fd, stat);
	*stat = (__wasi_fdstat_t){f->file->type, 0, ~__WASI_RIGHTS_FD_WRITE, ~__WASI_RIGHTS_FD_WRITE};
	return 0;
}

__wasi_errno_t __wrap___wasi_fd_filestat_get(__wasi_fd_t fd, __wasi_filestat_t *stat)
{
	OURS_OR(fd_filestat_get, fd, stat);
	return describe(f->file, stat);
}

__wasi_errno_t __wrap___wasi_path_filestat_get(__wasi_fd_t fd, __wasi_lookupflags_t lookup, const char *path, __wasi_filestat_t *stat)
{
	OURS_OR(path_filestat_get, fd, lookup, path, stat);
	return describe(find(f, path), stat);
}

__wasi_errno_t __wrap___wasi_fd_read(__wasi_fd_t fd, const __wasi_iovec_t *buffers, size_t count, __wasi_size_t *total)
{
	OURS_OR(fd_read, fd, buffers, count, total);
	if (f->file->type == __WASI_FILETYPE_DIRECTORY)
		return __WASI_ERRNO_ISDIR;
	*total = 0;
	for (size_t i = 0; i < count; i++)
		*total += read_at(f, f->position + *total, buffers[i].buf, buffers[i].buf_len);
	f->position += *total;
	return 0;
}

__wasi_errno_t __wrap___wasi_fd_readdir(__wasi_fd_t fd, uint8_t *to, __wasi_size_t room, __wasi_dircookie_t position, __wasi_size_t *total)
{
	OURS_OR(fd_readdir, fd, to, room, position, total);
	if (f->file->type != __WASI_FILETYPE_DIRECTORY || fd == ROOT)
		return __WASI_ERRNO_NOTDIR;
	*total = read_at(f, position, to, room);
	return 0;
}

__wasi_errno_t __wrap___wasi_fd_seek(__wasi_fd_t fd, __wasi_filedelta_t offset, __wasi_whence_t whence, __wasi_filesize_t *position)
{
	OURS_OR(fd_seek, fd, offset, whence, position);
	*position = offset + (whence == __WASI_WHENCE_CUR ? f->position : whence == __WASI_WHENCE_END ? f->file->size : 0);
	if (*position > INT64_MAX)
		return __WASI_ERRNO_INVAL;
	f->position = *position;
	return 0;
}

__wasi_errno_t __wrap___wasi_fd_tell(__wasi_fd_t fd, __wasi_filesize_t *position)
{
	OURS_OR(fd_tell, fd, position);
	*position = f->position;
	return 0;
}
