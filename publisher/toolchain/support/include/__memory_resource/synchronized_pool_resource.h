// A mutex would change the layout of this class, whose functions are in libc++.a.
#include <__memory_resource/unsynchronized_pool_resource.h>
#include <mutex>

#define SHEAF_HEADER <__memory_resource/synchronized_pool_resource.h>
#include <__sheaf_without_threads>
