#ifndef SHEAF_BOINC_FILESYS_H
#define SHEAF_BOINC_FILESYS_H

#include "error_numbers.h"
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>

#ifdef __cplusplus
extern "C" {
#endif

FILE *boinc_fopen(const char *path, const char *mode);
int boinc_file_exists(const char *path);
int boinc_delete_file(const char *path);
int boinc_rename(const char *from, const char *to);
int boinc_mkdir(const char *path);
int boinc_truncate(const char *path, double size);

#ifdef __cplusplus
}

inline int file_size(const char *path, double &size)
{
	struct stat status;
	if (stat(path, &status) != 0)
		return ERR_NOT_FOUND;
	size = status.st_size;
	return 0;
}

#endif
#endif
