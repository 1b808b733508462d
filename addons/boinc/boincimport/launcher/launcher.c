/* The launcher plays BOINC's client for one application, inside a task's sandbox:
 *
 *     launcher INIT_DATA PROGRAM [ARGUMENT ...]
 *
 * The working directory is BOINC's slot, and already has the files under their logical names. INIT_DATA holds elements
 * for init_data.xml.
 *
 * The sandbox pauses the task and saves its files, so the launcher never asks the application to suspend or quit. It uses
 * no C library, which keeps it to a few kilobytes and lets one compiler build it for both architectures.
 */
#include "system.h"

#define INIT_FILE "init_data.xml"
#define SHARED_FILE "boinc_mmap_file"
#define FINISH_FILE "boinc_finish_called"
#define TEMPORARY_EXIT_FILE "boinc_temporary_exit"
#define LOG_FILE "stderr.txt"
#define PROGRESS_FILE "boinc_fraction_done" /* the job file's progress */

/* The shared file has eight channels. Each holds one message, after a byte that the sender sets and the receiver clears. */
enum { CHANNEL = 1024, CHANNELS = 8, HEARTBEAT = 4 * CHANNEL, STATUS = 5 * CHANNEL };

/* BOINC allows 100 restarts of either kind. A program that never calls boinc_finish would repeat all its work each time. */
enum { MAX_TEMPORARY_EXITS = 100, MAX_SILENT_EXITS = 2 };

/* With this exit code, a resumed task rejects its saved files. */
enum { EXIT_DECLINED = 62 };

static long length(const char *text)
{
	long n = 0;
	while (text[n])
		n++;
	return n;
}

/* Returns the first occurrence of word in text, or NULL. */
static char *find(char *text, const char *word)
{
	for (; *text; text++) {
		long n = 0;
		while (word[n] && text[n] == word[n])
			n++;
		if (!word[n])
			return text;
	}
	return NULL;
}

static bool print(long file, const char *text) { return write(file, text, length(text)) == length(text); }

static _Noreturn void fail(const char *message, const char *subject)
{
	print(STDERR, "sheaf: ");
	print(STDERR, message);
	print(STDERR, subject);
	print(STDERR, "\n");
	exit(1);
}

/* Reads the end of a file into text, as a string. Returns false if there is no such file. */
static bool read_end(const char *name, char *text, long size)
{
	long file = open(name, O_RDONLY), n = 0;
	if (file >= 0) {
		long start = lseek(file, 0, SEEK_END) - (size - 1);
		n = pread(file, text, size - 1, start > 0 ? start : 0);
		close(file);
	}
	text[n > 0 ? n : 0] = 0;
	return file >= 0;
}

/* Writes init_data.xml and empties the channels. Returns the shared file. */
static long prepare_slot(const char *init_data)
{
	unlink(TEMPORARY_EXIT_FILE);
	long init = open(INIT_FILE, O_WRONLY | O_CREAT | O_TRUNC), shared = open(SHARED_FILE, O_RDWR | O_CREAT | O_TRUNC);
	/* The key -1 selects the shared file. Without client_pid, every version of the library listens for heartbeats. */
	if (!print(init, "<app_init_data>\n<shm_key>-1</shm_key>\n") || !print(init, init_data) || !print(init, "\n</app_init_data>\n") ||
	    ftruncate(shared, (long)CHANNELS * CHANNEL) != 0)
		fail("cannot write BOINC's files in the working directory; raise ", "limits.scratch");
	close(init);
	return shared;
}

/* Takes the application's status message, if there is one, and passes its progress on. */
static void relay_progress(long shared)
{
	static const char tag[] = "<fraction_done>";
	static char message[CHANNEL + 1];
	/* The flag is read first, because the application sets it last. */
	if (pread(shared, message, 1, STATUS) != 1 || !message[0] || pread(shared, message, CHANNEL, STATUS) != CHANNEL)
		return;
	pwrite(shared, "", 1, STATUS);
	char *start = find(message, tag), *end = find(message, "</fraction_done>");
	if (!start || !end)
		return;
	*end = 0;
	long file = open(PROGRESS_FILE ".new", O_WRONLY | O_CREAT | O_TRUNC);
	if (print(file, start + length(tag)))
		rename(PROGRESS_FILE ".new", PROGRESS_FILE);
	close(file);
}

/* Runs the application once, and returns its exit code as a shell would. */
static int run(const char *init_data, char **command, char **environment)
{
	static const char heartbeat[] = "\1<heartbeat/>";
	long shared = prepare_slot(init_data), child = fork();
	if (child == 0) {
		dup(open(LOG_FILE, O_WRONLY | O_CREAT | O_APPEND), STDERR);
		execve(command[0], command, environment);
	}
	if (child <= 0)
		fail("cannot start ", command[0]);
	int status = 0;
	while (wait4(child, &status, WNOHANG) == 0) {
		pwrite(shared, heartbeat, sizeof heartbeat, HEARTBEAT);
		relay_progress(shared);
		sleep_milliseconds(100);
	}
	close(shared);
	int signal = status & 0x7f;
	return signal ? 128 + signal : status >> 8;
}

/* Runs the application until it finishes or fails, and returns the task's exit code. *problem explains a failure that the
 * application has not reported itself. */
static int run_to_end(const char *init_data, char **command, char **environment, const char **problem)
{
	char text[CHANNEL];
	for (int temporary = 0, silent = 0; temporary <= MAX_TEMPORARY_EXITS && silent <= MAX_SILENT_EXITS;) {
		int code = run(init_data, command, environment);
		if (read_end(TEMPORARY_EXIT_FILE, text, sizeof text)) {
			temporary++; /* its delay is ignored, because nothing in the sandbox would change meanwhile */
			*problem = "the application keeps calling boinc_temporary_exit: ";
		} else if (code != 0 || read_end(FINISH_FILE, text, sizeof text)) {
			*problem = NULL;
			return code;
		} else {
			silent++;
			*problem = "the application keeps exiting with code 0 without calling boinc_finish, so it has not finished";
		}
	}
	return 1;
}

_Noreturn void start(char **arguments, char **environment)
{
	static char text[3 << 10]; /* people are shown 4 KiB of standard error */
	if (!arguments[1] || !arguments[2])
		fail("usage: launcher ", "INIT_DATA PROGRAM [ARGUMENT ...]");

	/* boinc_finish logs its call, and sleeps for two seconds before it flushes the output. Files that were saved meanwhile
	 * may hold more than the last checkpoint says, and less than the result. The client must use older ones. */
	read_end(LOG_FILE, text, 32);
	if (find(text, "called boinc_finish") || read_end(FINISH_FILE, text, 32))
		exit(EXIT_DECLINED);

	const char *problem = NULL;
	int code = run_to_end(arguments[1], arguments + 2, environment, &problem);
	read_end(LOG_FILE, text, sizeof text);
	print(STDERR, text);
	read_end(TEMPORARY_EXIT_FILE, text, CHANNEL / 2);
	const char *reason = find(text, "\n"); /* the first line is the delay */
	if (problem)
		fail(problem, reason ? reason + 1 : "");
	exit(code);
}
