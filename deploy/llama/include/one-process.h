// Tells upstream that the sandbox cannot map or lock files, so that it reads a model instead.
#include <unistd.h>
#undef _POSIX_MAPPED_FILES
#undef _POSIX_MEMLOCK_RANGE
