/* BOINC's common calls. Each function is weak, so a program's own wins. */
#include "../fallback/boinc/boinc_api.h"
#include "../fallback/boinc/diagnostics.h"
#include "../fallback/boinc/graphics2.h"
#include "../fallback/boinc/util.h"
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <time.h>

#define WEAK __attribute__((weak))

__attribute__((import_module("sheaf"), import_name("checkpointed"))) void __sheaf_checkpointed(void);
__attribute__((import_module("sheaf"), import_name("progress"))) void __sheaf_progress(double);

enum { exit_setup = 59, exit_unsupported = 60, default_steps = 10, max_steps = 1000000 };

static _Noreturn void stop(const char *message)
{
	fprintf(stderr, "%s\n", message);
	exit(exit_setup);
}

/* An error code would not do: many programs ignore it, and would report success with their work undone. */
static _Noreturn void refuse(const char *call, const char *remedy)
{
	fprintf(stderr, "The program called %s, which Sheaf's sandbox does not support. %s\n", call, remedy);
	exit(exit_unsupported);
}

/* A checkpoint restarts main on every machine, and most programs then repeat their preparation. So it must be rare, and
 * depend only on the program's progress: there is one for each step that the progress completes. The last such step is
 * kept in a file, because a restarted program may report less progress than before. */
static double done;
static long steps, saved_step;

/* The directory is named apart from the file, or sheaf app build would give the program no working directory. */
static int open_saved_step(int flags)
{
	int directory = open("/ckpt", O_RDONLY | O_DIRECTORY);
	int file = openat(directory, "boinc-step", flags, 0600);
	close(directory);
	return file;
}

static void load_steps(void)
{
	char *text = getenv("BOINC_STEPS"), *rest = "";
	steps = text != NULL ? strtol(text, &rest, 10) : default_steps;
	if (steps < 1 || steps > max_steps || *rest != '\0')
		stop("BOINC_STEPS must be a whole number from 1 to 1000000. Correct it in the job's env.");
	int file = open_saved_step(O_RDONLY);
	if (file >= 0) {
		read(file, &saved_step, sizeof saved_step);
		close(file);
	}
}

WEAK int boinc_time_to_checkpoint(void)
{
	if (steps == 0)
		load_steps();
	return done < 1 && done * steps >= saved_step + 1;
}

/* Some programs also save their state when nobody has asked. They just continue. */
WEAK int boinc_checkpoint_completed(void)
{
	if (!boinc_time_to_checkpoint())
		return 0;
	saved_step = done * steps;
	int file = open_saved_step(O_WRONLY | O_CREAT);
	if (write(file, &saved_step, sizeof saved_step) != sizeof saved_step || fflush(NULL) != 0)
		stop("The program's checkpoint could not be saved. Close the files that it no longer needs, or raise limits.output.");
	close(file);
	__sheaf_checkpointed();
	return 0;
}

/* Programs call this in their inner loops, and a call to the sandbox costs as much as 512 instructions. */
WEAK int boinc_fraction_done(double fraction)
{
	static double shown = -1;
	done = fraction;
	if (fraction >= shown + 0.001 || fraction < shown)
		__sheaf_progress(shown = fraction);
	return 0;
}

WEAK double boinc_get_fraction_done(void) { return done; }
WEAK int boinc_finish(int status) { exit(status); }

/* There is no client to connect to, and the sandbox suspends and stops a program without its help. */
WEAK int boinc_init(void) { return 0; }
WEAK int boinc_init_options(BOINC_OPTIONS *options) { return 0; }
WEAK int boinc_init_diagnostics(int flags) { return 0; }
WEAK int boinc_parse_init_data_file(void) { return 0; }
WEAK int boinc_is_standalone(void) { return 0; }
WEAK int boinc_set_min_checkpoint_period(int seconds) { return 0; }
WEAK void boinc_begin_critical_section(void) {}
WEAK void boinc_end_critical_section(void) {}

WEAK int boinc_get_status(BOINC_STATUS *status)
{
	*status = (BOINC_STATUS){0};
	return 0;
}

/* BOINC's prefix has the time and the process ID, which mean nothing here. */
WEAK char *boinc_msg_prefix(char *prefix, int size)
{
	snprintf(prefix, size, "app:");
	return prefix;
}

/* No screen saver reads this memory. */
WEAK void *boinc_graphics_make_shmem(const char *name, int size) { return calloc(1, size); }
WEAK bool boinc_disable_timer_thread;

WEAK void boinc_register_timer_callback(FUNC_PTR callback)
{
	if (callback != NULL)
		refuse(__func__, "Call the function from the main loop instead, or leave it out if it only updates graphics.");
}

WEAK int boinc_send_trickle_up(char *variety, char *text) { refuse(__func__, "Write the data to an output file instead."); }
WEAK int boinc_receive_trickle_down(char *name, int size) { return false; }

/* Inputs and outputs are in the working directory, under their logical names. Many applications call them "in" and
 * "out", which stat and rename would take for the sandbox's directories. */
WEAK int boinc_resolve_filename(const char *name, char *path, int size)
{
	bool ambiguous = strcmp(name, "in") == 0 || strcmp(name, "out") == 0 || strcmp(name, "tmp") == 0;
	int length = ambiguous ? snprintf(path, size, "%s/%s", "/out", name) : (int)strlcpy(path, name, size);
	return length < size ? 0 : ERR_BUFFER_OVERFLOW;
}

WEAK FILE *boinc_fopen(const char *path, const char *mode) { return fopen(path, mode); }
WEAK int boinc_file_exists(const char *path) { return access(path, F_OK) == 0; }
WEAK int boinc_delete_file(const char *path) { return unlink(path) == 0 || errno == ENOENT ? 0 : ERR_UNLINK; }
WEAK int boinc_rename(const char *from, const char *to) { return rename(from, to) == 0 ? 0 : ERR_RENAME; }
WEAK int boinc_mkdir(const char *path) { return mkdir(path, 0777) == 0 || errno == EEXIST ? 0 : ERR_MKDIR; }

WEAK int boinc_truncate(const char *path, double size)
{
	int file = open(path, O_WRONLY), failed = ftruncate(file, size);
	close(file);
	return failed ? ERR_TRUNCATE : 0;
}

/* These use the sandbox's simulated clock. */
static double seconds(clockid_t clock)
{
	struct timespec now;
	clock_gettime(clock, &now);
	return now.tv_sec + now.tv_nsec / 1e9;
}

WEAK double dtime(void) { return seconds(CLOCK_REALTIME); }
WEAK double boinc_worker_thread_cpu_time(void) { return seconds(CLOCK_MONOTONIC); }
WEAK void boinc_sleep(double time) { nanosleep(&(struct timespec){time, (time - (time_t)time) * 1e9}, NULL); }
WEAK void boinc_crash(void) { abort(); }
