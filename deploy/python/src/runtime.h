/* What the files of the runtime share. */
#include <stdbool.h>
#include <stdint.h>

/* ambient.c */
struct ambient {
	uint64_t random[4]; /* the state of os.urandom */
	uint64_t identity;  /* chooses the date and the process ID */
	uint64_t elapsed;   /* nanoseconds on the clocks */
};
void start_ambient(char **arguments);
struct ambient swap_ambient(struct ambient next);

/* files.c */
extern bool files_changed;
bool files_open(void);
void keep_files(void);
void rewind_files(void);

/* rewind.c */
extern volatile bool marked;
void add_rewind(void);
void between_steps(void);

/* numba.c */
void add_numba(void);

/* main.c */
enum { RESERVE = 512 << 10 };
extern char *reserve;
