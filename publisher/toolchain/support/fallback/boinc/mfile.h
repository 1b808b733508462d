#ifndef SHEAF_BOINC_MFILE_H
#define SHEAF_BOINC_MFILE_H

#include "error_numbers.h"
#include <stdarg.h>
#include <stdio.h>

/* BOINC's class holds output back until a checkpoint. That is not needed here, because a task that resumes finds all
 * its files as they were at the checkpoint. */
class MFILE {
	FILE *file;

public:
	MFILE() : file(NULL) {}
	int open(const char *path, const char *mode) { return (file = fopen(path, mode)) != NULL ? 0 : ERR_FOPEN; }
	int _putchar(char c) { return fputc(c, file); }
	int puts(const char *text) { return printf("%s", text); }
	int vprintf(const char *format, va_list arguments) { return vfprintf(file, format, arguments); }
	size_t write(const void *items, size_t size, size_t count) { return fwrite(items, size, count, file); }
	long tell() const { return file != NULL ? ftell(file) : -1; }
	int flush() { return fflush(file); }

	int printf(const char *format, ...)
	{
		va_list arguments;
		va_start(arguments, format);
		int count = vprintf(format, arguments);
		va_end(arguments);
		return count;
	}

	int close()
	{
		int failed = file != NULL ? fclose(file) : 0;
		file = NULL;
		return failed;
	}
};

#endif
