/* What posix.c adds to the C library. */
#include_next <sys/stat.h>

#ifdef __cplusplus
extern "C" {
#endif
int chmod(const char *, mode_t);
int fchmod(int, mode_t);
mode_t umask(mode_t);
#ifdef __cplusplus
}
#endif
