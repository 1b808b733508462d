/* Every way of starting a program passes it a lineage. glibc's functions call each other internally, so each needs its
 * own wrapper. The exec functions may run after vfork, and must not allocate. */
#include "pins.h"

#include <spawn.h>
#include <stdarg.h>

static size_t length(char *const *strings)
{
	size_t n = 0;
	while (strings && strings[n])
		n++;
	return n;
}

static char **replace_lineage(char **copy, char *const *variables, char *lineage, enum heir heir)
{
	size_t n = 0;
	for (; variables && *variables; variables++)
		if (strncmp(*variables, LINEAGE, strlen(LINEAGE)) != 0)
			copy[n++] = *variables;
	write_lineage(lineage, heir);
	copy[n] = lineage;
	copy[n + 1] = NULL;
	return copy;
}

/* A copy of the variables, on the caller's stack, with a new lineage. */
#define INHERITED(variables, heir) \
	replace_lineage(alloca((length(variables) + 2) * sizeof(char *)), variables, alloca(LINEAGE_SIZE), heir)

/* An exec that returns has started nothing, as happens during a search of the PATH. */
static int failed(int result)
{
	ambient()->processes--;
	return result;
}

EXPORT int execve(const char *path, char *const arguments[], char *const variables[])
{
	return failed(KERNEL(execve, path, arguments, INHERITED(variables, SAME_PROCESS)));
}

EXPORT int execvpe(const char *file, char *const arguments[], char *const variables[])
{
	return failed(NEXT(execvpe)(file, arguments, INHERITED(variables, SAME_PROCESS)));
}

EXPORT int execv(const char *path, char *const arguments[]) { return execve(path, arguments, environ); }
EXPORT int execvp(const char *file, char *const arguments[]) { return execvpe(file, arguments, environ); }

#define EXEC_LIST(name, execute, variables) \
	EXPORT int name(const char *file, const char *first, ...) \
	{ \
		va_list list; \
		size_t n = 1; \
		va_start(list, first); \
		while (va_arg(list, char *)) \
			n++; \
		va_end(list); \
		char *arguments[n + 1]; \
		va_start(list, first); \
		for (size_t i = 0; i <= n; i++) \
			arguments[i] = i == 0 ? (char *)first : va_arg(list, char *); \
		int result = execute(file, arguments, variables); \
		va_end(list); \
		return result; \
	}
EXEC_LIST(execl, execve, environ)
EXEC_LIST(execlp, execvpe, environ)
EXEC_LIST(execle, execve, va_arg(list, char **))

#define SPAWN(name) \
	EXPORT int name(pid_t *pid, const char *file, const posix_spawn_file_actions_t *actions, \
			const posix_spawnattr_t *attributes, char *const arguments[], char *const variables[]) \
	{ \
		char **inherited = INHERITED(variables, CHILD_PROCESS); \
		return NEXT_VERSION(name, "GLIBC_2.15")(pid, file, actions, attributes, arguments, inherited); \
	}
SPAWN(posix_spawn)
SPAWN(posix_spawnp)

/* Puts the lineage in front of a shell command, since changing the environment would race with other threads. */
static char *with_lineage(const char *command)
{
	char lineage[LINEAGE_SIZE], *text;
	write_lineage(lineage, CHILD_PROCESS);
	return asprintf(&text, "%s; %s", lineage, command) < 0 ? NULL : text;
}

EXPORT int system(const char *command)
{
	if (!command)
		return NEXT(system)(NULL);
	char *text = with_lineage(command);
	int status = text ? NEXT(system)(text) : -1;
	free(text);
	return status;
}

EXPORT FILE *popen(const char *command, const char *mode)
{
	char *text = with_lineage(command);
	FILE *stream = text ? NEXT(popen)(text, mode) : NULL;
	free(text);
	return stream;
}
