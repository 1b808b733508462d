/* The functions that clang calls in place of setjmp and longjmp. A longjmp throws an exception. Every function that
 * called setjmp catches it, asks whether the jump is meant for this invocation, and otherwise throws it again. */
#include <stdio.h>
#include <stdlib.h>

#include "include/setjmp.h"

#define WEAK __attribute__((weak))

enum { exit_longjmp = 61, longjmp_tag = 1 };

#if __clang_major__ >= 22 /* older versions define the tags in each object file */
__asm__(".tagtype __c_longjmp i32\n.weak __c_longjmp\n__c_longjmp:\n"
	".tagtype __cpp_exception i32\n.weak __cpp_exception\n__cpp_exception:\n");
#endif

static void report_uncaught(void *payload)
{
	fputs("The program called longjmp, but the function that called setjmp has already returned, or is C++ code with live\n"
	      "objects, an active catch block or noexcept. In that case, move the setjmp to a function without them.\n", stderr);
	exit(exit_longjmp);
}

/* The jump in progress. clang's code reads the first two fields, and wasm.LowerExceptions' code the third. */
static struct {
	struct __jmp_buf_tag *target;
	int value;
	void (*uncaught)(void *payload);
	struct __jmp_buf_tag copy; /* the original may be in a frame that the jump leaves */
} jump = {.target = &jump.copy, .uncaught = report_uncaught};

WEAK void __wasm_longjmp(jmp_buf place, int value)
{
	jump.copy = *place;
	jump.value = value != 0 ? value : 1;
	__builtin_wasm_throw(longjmp_tag, &jump); /* wasm.LowerExceptions recognizes the constant */
}

WEAK void __wasm_setjmp(jmp_buf place, int label, void *invocation)
{
	place->__invocation = invocation;
	place->__label = label;
}

WEAK int __wasm_setjmp_test(jmp_buf place, void *invocation) { return place->__invocation == invocation ? place->__label : 0; }

/* Versions before clang 19 allocate a table for each invocation. Its address is all that we need. */
WEAK void *saveSetjmp(jmp_buf place, int label, void *table, int size)
{
	__wasm_setjmp(place, label, table);
	return table;
}

WEAK int testSetjmp(void *id, void *table, int size) { return __wasm_setjmp_test(jump.target, table); }

WEAK int getTempRet0(void) { return 0; }
