/* Recognizes CPython's own code and data, if the process has them. */
#include "pins.h"

#include <link.h>

extern char _PyRuntime[] __attribute__((weak, visibility("default")));
static uintptr_t base, state_size;

__attribute__((constructor)) static void find_python(void)
{
	Dl_info info;
	ElfW(Sym) *symbol = NULL;
	if (_PyRuntime && dladdr1(_PyRuntime, &info, (void **)&symbol, RTLD_DL_SYMENT) && symbol) {
		base = (uintptr_t)info.dli_fbase;
		state_size = symbol->st_size;
	}
}

bool has_python(void) { return state_size != 0; }
bool is_python_state(const void *address) { return (uintptr_t)address - (uintptr_t)_PyRuntime < state_size; }

/* The interpreter's code lies between the start of its file and its data. */
bool is_python_extension(const void *code) { return has_python() && (uintptr_t)code - base >= (uintptr_t)_PyRuntime - base; }
