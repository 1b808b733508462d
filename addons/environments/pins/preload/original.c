/* Finds the functions that ours hide. */
#include "pins.h"

void *look_up(struct original *f)
{
	if (!f->address)
		f->address = f->version ? dlvsym(RTLD_NEXT, f->name, f->version) : dlsym(RTLD_NEXT, f->name);
	return f->address;
}

/* dlsym takes the dynamic linker's lock. Waiting until first use would be unsafe in a signal handler, after vfork, and in a
 * thread that a library waits for while it loads. */
__attribute__((constructor)) static void look_up_all(void)
{
	extern struct original __start_originals[], __stop_originals[];
	for (struct original *f = __start_originals; f < __stop_originals; f++)
		look_up(f);
}
