/* libpins.so is preloaded into every process of a pinned image. It replaces the functions through which chance, time and
 * the host reach a program. It helps honest programs agree, and is no part of the sandbox: any program can bypass it. */
#pragma once

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define EXPORT __attribute__((visibility("default")))

/* Exports a function under a second name. */
#define ALIAS(name, original) __asm__(".globl " #name "\n.set " #name ", " #original)

/* The definition that ours hides. Where glibc has several versions of a function, dlsym may return the oldest. */
#define NEXT(name) NEXT_VERSION(name, NULL)
#define NEXT_VERSION(name, version) \
	({ \
		__attribute__((section("originals"))) static struct original original = {#name, version, NULL}; \
		(__typeof__(&name))look_up(&original); \
	})
struct original {
	const char *name, *version;
	void *_Atomic address;
};
void *look_up(struct original *);

/* Makes a system call directly. Unlike NEXT it never allocates, so it is safe in functions that allocators call. */
#define KERNEL(...) KERNEL_PADDED(__VA_ARGS__, 0, 0, 0, 0, 0)
#define KERNEL_PADDED(call, a, b, c, d, e, ...) kernel(SYS_##call, (long)(a), (long)(b), (long)(c), (long)(d), (long)(e), 0)
long kernel(long call, long a, long b, long c, long d, long e, long f);

/* Times are in nanoseconds. */
#define MICROSECOND 1000L
#define MILLISECOND (1000 * MICROSECOND)
#define SECOND (1000 * MILLISECOND)
#define YEAR (SECOND * 86400 * 365)
#define YEAR_2000 (946684800 * SECOND)

/* Each purpose has its own random stream, so that an extra thread or temporary file changes no other numbers. */
enum stream { BYTES, NAMES, PORT_NUMBERS, THREADS, PROCESSES, STREAMS };

struct clocks {
	int64_t calendar;  /* since the start of 2000 */
	int64_t waited;    /* to be added to the calendar at its next reading */
	int64_t monotonic; /* see clock.c for why it is separate */
	int64_t cpu;
};

/* Every thread has its own streams and clocks, so the order in which threads run does not affect them. */
struct ambient {
	uint64_t key;
	uint64_t drawn[STREAMS];
	struct clocks now;
	struct clocks before_reading; /* valid if just_read */
	int64_t processes;            /* started by this thread and by those it was forked from */
	bool just_read, has_threads, ready;
};

/* ambient.c */
struct ambient *ambient(void);
uint64_t draw(enum stream);
int64_t clock_step(void); /* 0 if the clocks are real */
#define LINEAGE "SHEAF_LINEAGE="
#define LINEAGE_SIZE 128
enum heir { SAME_PROCESS, CHILD_PROCESS };
void write_lineage(char text[LINEAGE_SIZE], enum heir);

/* clock.c */
int64_t nanoseconds(struct timespec);
struct timespec to_timespec(int64_t);
int64_t real_time(clockid_t);

/* machine.c */
const char *pinned_path(const char *path); /* the file to open in its place */

/* python.c */
bool has_python(void);
bool is_python_state(const void *address);
bool is_python_extension(const void *code);

/* wait.c */
long timed_futex(long address, long operation, long value, const struct timespec *timeout, long address2, long mask);
