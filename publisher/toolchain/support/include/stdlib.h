/* What posix.c adds to the C library. */
#include_next <stdlib.h>

#if defined(_POSIX_SOURCE) || defined(_POSIX_C_SOURCE) || defined(_XOPEN_SOURCE) || defined(_GNU_SOURCE) || defined(_BSD_SOURCE)
#ifdef __cplusplus
extern "C" {
#endif
char *realpath(const char *__restrict, char *__restrict);
int mkstemp(char *);
#ifdef __cplusplus
}
#endif
#endif
