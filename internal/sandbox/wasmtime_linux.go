//go:build wasmtime

package sandbox

/*
#define _GNU_SOURCE
#include <pthread.h>

// Threads get the 8 MiB that wasmtimeStack counts on. Under `ulimit -s unlimited` glibc would give them 2.
__attribute__((constructor)) static void size_stacks(void) {
	pthread_attr_t attr;
	if (pthread_attr_init(&attr) == 0 && pthread_attr_setstacksize(&attr, 8 << 20) == 0)
		pthread_setattr_default_np(&attr);
}
*/
import "C"
