// With threads, std::atomic's wait and notify would call functions that libc++.a lacks.
#if __has_include(<__thread/support.h>)
#include <__thread/support.h>
#else
#include <__threading_support>
#endif

#define SHEAF_HEADER <__atomic/atomic_sync.h>
#include <__sheaf_without_threads>
