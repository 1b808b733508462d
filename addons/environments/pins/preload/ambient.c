/* Where a thread's streams and clocks come from. The task's first process derives them from the seed, and every other
 * thread or process from the thread that started it. */
#include "pins.h"

#include <pthread.h>

extern void *__libc_stack_end; /* argc, followed by the arguments and the environment */
int __register_atfork(void (*prepare)(void), void (*parent)(void), void (*child)(void), void *library);

static _Thread_local struct ambient current, forking;
static struct ambient initial;
static int64_t step = MILLISECOND;

static struct ambient descendant(enum stream kind);

/* The finalizer of SplitMix64. Seeds are public, so a cryptographic generator would protect nothing. */
static uint64_t mix(uint64_t x)
{
	x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
	x = (x ^ x >> 27) * 0x94d049bb133111eb;
	return x ^ x >> 31;
}

static uint64_t combine(uint64_t sum, uint64_t n) { return mix(sum + mix((n + 1) * 0x9e3779b97f4a7c15)); }

static uint64_t combine_bytes(uint64_t sum, const void *bytes, size_t n)
{
	for (size_t i = 0; i < n; i++)
		sum = combine(sum, ((const uint8_t *)bytes)[i]);
	return sum;
}

/* The clocks start at a moment that depends on the key, so that seeds taken from them differ between tasks. */
static struct ambient from_key(uint64_t key)
{
	int64_t moment = mix(key) % YEAR;
	return (struct ambient){.key = key, .now.calendar = moment, .now.monotonic = moment, .ready = true};
}

/* Seeds depend on a task's position, so the arguments and all variables count too, not only SHEAF_SEED. Otherwise the
 * second batch of an array job would repeat the numbers of the first. */
static struct ambient from_task(char **arguments, char **variables)
{
	uint64_t key = 0;
	for (; *variables; variables++)
		key += combine_bytes(0, *variables, strlen(*variables)); /* in any order */
	for (; *arguments; arguments++)
		key = combine_bytes(key, *arguments, strlen(*arguments) + 1);
	if (getppid() > 1) /* not the task's first process, but one of the children of a static program */
		key = combine(key, getpid());
	return from_key(key);
}

/* Writes the variable that carries a stream and clocks into another program. Siblings start a second apart, as they may
 * seed themselves with the time in seconds. Both clocks start at the calendar's time, because Fortran programs take their
 * seeds from the monotonic one. */
void write_lineage(char text[LINEAGE_SIZE], enum heir heir)
{
	struct ambient next = descendant(PROCESSES);
	snprintf(text, LINEAGE_SIZE, LINEAGE "%016lx,%016lx,%x,%08x", next.key, next.now.calendar + next.processes * SECOND,
		 heir, getpid());
}

static uint64_t next_field(char **text)
{
	uint64_t n = strtoull(*text, text, 16);
	*text += **text == ',';
	return n;
}

static struct ambient from_lineage(char *text)
{
	struct ambient a = {.key = next_field(&text), .ready = true};
	a.now.calendar = a.now.monotonic = next_field(&text);
	uint64_t writer = next_field(&text) == SAME_PROCESS ? getpid() : getppid();
	if (next_field(&text) != writer) /* a static program is passing the same variable to all its children */
		a.key = combine(a.key, getpid());
	return a;
}

/* Returns the rest of the first string that has the prefix. */
static char *find(char **strings, const char *prefix)
{
	for (; *strings; strings++)
		if (strncmp(*strings, prefix, strlen(prefix)) == 0)
			return *strings + strlen(prefix);
	return NULL;
}

static int64_t parse_step(const char *text)
{
	if (strcmp(text, "real") == 0)
		return 0;
	char *end;
	double seconds = strtod(text, &end);
	if (*end == 0 && seconds >= 1e-6 && seconds <= 60)
		return seconds * SECOND + 0.5;
	dprintf(2, "SHEAF_CLOCK_STEP is \"%s\"; set it to a number of seconds from 0.000001 to 60, or to \"real\"\n", text);
	_exit(2);
}

/* This cannot wait for our constructor, because those of other libraries run first. */
static void start_process(void)
{
	long count = *(long *)__libc_stack_end;
	char **arguments = (char **)__libc_stack_end + 1, **variables = arguments + count + 1;
	char *lineage = find(variables, LINEAGE), *setting = find(variables, "SHEAF_CLOCK_STEP=");
	if (count > 2 && strcmp(arguments[1], "-c") == 0) /* see with_lineage in exec.c */
		lineage = find(arguments, LINEAGE) ?: lineage;
	current = initial = lineage ? from_lineage(lineage) : from_task(arguments, variables);
	if (setting)
		step = parse_step(setting);
}

struct ambient *ambient(void)
{
	if (!initial.ready)
		start_process();
	if (!current.ready) { /* a thread that did not come from pthread_create */
		current = initial;
		current.key = combine(current.key, KERNEL(gettid));
	}
	return &current;
}

int64_t clock_step(void)
{
	ambient();
	return step;
}

uint64_t draw(enum stream stream)
{
	struct ambient *a = ambient();
	return combine(a->key, a->drawn[stream]++ * STREAMS + stream);
}

/* Returns the state of a new thread or process. Siblings' clocks differ slightly, as they do on a real machine. */
static struct ambient descendant(enum stream kind)
{
	struct ambient *parent = ambient();
	uint64_t key = draw(kind);
	int64_t delay = parent->drawn[kind] * MILLISECOND + key % MILLISECOND;
	int64_t earlier = parent->processes;
	parent->processes += kind == PROCESSES;
	parent->has_threads |= kind == THREADS;
	return (struct ambient){
		.key = key,
		.now.calendar = parent->now.calendar + parent->now.waited + delay,
		.now.monotonic = parent->now.monotonic,
		.processes = earlier,
		.has_threads = kind == THREADS,
		.ready = true,
	};
}

/* Makes the calling thread's streams and clocks, and those of its future descendants, depend on the key alone. Sheaf's
 * Python package calls this for each function call, so that a result does not depend on which calls share a task. */
EXPORT void sheaf_reseed(const void *key, size_t n) { *ambient() = from_key(combine_bytes(0, key, n)); }

/* These hide work that varies between runs, such as polling, or an import that a call happens to trigger. */
_Static_assert(sizeof(struct ambient) <= 256, "callers provide 256 bytes");
EXPORT void sheaf_restore(const void *state) { memcpy(ambient(), state, sizeof(struct ambient)); }

EXPORT void sheaf_save(void *state)
{
	struct ambient *a = ambient();
	a->before_reading = a->now; /* so that equal states have equal bytes */
	a->just_read = false;
	memcpy(state, a, sizeof *a);
}

static void before_fork(void) { forking = descendant(PROCESSES); }
static void in_child(void) { current = forking; }

__attribute__((constructor)) static void start(void)
{
	ambient(); /* before the program can overwrite its arguments */
	__register_atfork(before_fork, NULL, in_child, NULL);
}

struct thread {
	void *(*run)(void *);
	void *argument;
	struct ambient ambient;
};

static void *run_thread(void *allocated)
{
	struct thread thread = *(struct thread *)allocated;
	current = thread.ambient;
	free(allocated);
	return thread.run(thread.argument);
}

EXPORT int pthread_create(pthread_t *id, const pthread_attr_t *attributes, void *(*run)(void *), void *argument)
{
	struct thread *thread = malloc(sizeof *thread);
	if (!thread)
		return EAGAIN;
	*thread = (struct thread){run, argument, descendant(THREADS)};
	int error = NEXT(pthread_create)(id, attributes, run_thread, thread);
	if (error)
		free(thread);
	return error;
}
