/* fopen does not go through files.c, but matplotlib opens /dev/null with it to silence Qhull. */
#define _GNU_SOURCE
#include <stdio.h>
#include <string.h>

static ssize_t discard(void *cookie, const char *bytes, size_t size) { return (ssize_t)size; }

FILE *__real_fopen(const char *path, const char *mode);
FILE *__wrap_fopen(const char *path, const char *mode)
{
	return strcmp(path, "/dev/null") == 0 ? fopencookie(NULL, mode, (cookie_io_functions_t){.write = discard}) : __real_fopen(path, mode);
}
