/* How numpy's loops report floating-point errors, for which WebAssembly has no flags. See src/errors.c. */
#include <stdbool.h>

/* What numpy needs to know about a loop. If rules is 0, the loop is not watched. */
typedef struct {
	int rules, inputs, operands;
	char types[4]; /* dtype.char of each operand */
} watch;

typedef void ufunc_loop(char **operands, const long *sizes, const long *steps, void *data);

/* Returns the rules for one of numpy's ufuncs, or 0 if it cannot fail. */
int sheaf_error_rules(const char *ufunc);

/* Drops the rules that a loop does not need, given its types and whether anyone asks for underflows. */
void sheaf_narrow_rules(watch *w, bool underflows);

/* Runs a loop, and raises the flags that a processor would have raised. */
void sheaf_watch_loop(const watch *w, ufunc_loop *loop, char *const *operands, const long *sizes, const long *steps, void *data);

/* Raises the flags for one result that has been computed from a and b. */
void sheaf_watch_result(int rules, char type, const void *a, const void *b, const void *result);

#define SHEAF_WATCH(ufunc, type, a, b, result)                 \
	do {                                                   \
		static int rules;                              \
		if (rules == 0)                                \
			rules = sheaf_error_rules(ufunc);      \
		sheaf_watch_result(rules, type, a, b, result); \
	} while (0)
