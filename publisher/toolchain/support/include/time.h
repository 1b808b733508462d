/* What posix.c adds to the C library. */
#include_next <time.h>

#if defined(_POSIX_SOURCE) || defined(_POSIX_C_SOURCE) || defined(_XOPEN_SOURCE) || defined(_GNU_SOURCE) || defined(_BSD_SOURCE)
#ifdef __cplusplus
extern "C" {
#endif
void tzset(void);
#ifdef __cplusplus
}
#endif
#endif
