/* BOINC's common calls: see archive/boinc.c. */
#ifndef SHEAF_BOINC_API_H
#define SHEAF_BOINC_API_H

#include "filesys.h"
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

typedef struct BOINC_OPTIONS {
	int normal_thread_priority, main_program, check_heartbeat, handle_process_control, send_status_msgs,
		direct_process_action, multi_thread, multi_process;
} BOINC_OPTIONS;

typedef struct BOINC_STATUS {
	int no_heartbeat, suspended, quit_request, reread_init_data_file, abort_request, network_suspended;
	double working_set_size, max_working_set_size;
} BOINC_STATUS;

typedef void (*FUNC_PTR)(void);

#ifdef __cplusplus
extern "C" {
#endif

int boinc_init(void);
int boinc_init_options(BOINC_OPTIONS *);
int boinc_parse_init_data_file(void);
int boinc_is_standalone(void);
int boinc_finish(int status);
int boinc_resolve_filename(const char *name, char *path, int size);
int boinc_fraction_done(double);
double boinc_get_fraction_done(void);
int boinc_time_to_checkpoint(void);
int boinc_checkpoint_completed(void);
int boinc_set_min_checkpoint_period(int seconds);
void boinc_begin_critical_section(void);
void boinc_end_critical_section(void);
int boinc_get_status(BOINC_STATUS *);
double boinc_worker_thread_cpu_time(void);
void boinc_register_timer_callback(FUNC_PTR);
int boinc_send_trickle_up(char *variety, char *text);
int boinc_receive_trickle_down(char *name, int size);
char *boinc_msg_prefix(char *, int size);
extern bool boinc_disable_timer_thread;

#ifdef __cplusplus
}

#include "mfile.h"
#include <string>
#include <vector>

/* A task knows nothing of its volunteer, since all volunteers must compute the same result. */
struct APP_INIT_DATA {
	int major_version, minor_version, release, app_version, userid, teamid, hostid, slot;
	char app_name[256], user_name[256], team_name[256], project_dir[256], wu_name[256], result_name[256];
	char *project_preferences;
	double wu_cpu_time, ncpus;
};

inline int boinc_get_init_data(APP_INIT_DATA &data)
{
	data = APP_INIT_DATA();
	strcpy(data.project_dir, ".");
	data.ncpus = 1;
	return 0;
}

inline void boinc_options_defaults(BOINC_OPTIONS &options) { options = BOINC_OPTIONS(); }

inline int boinc_resolve_filename_s(const char *name, std::string &path)
{
	char resolved[MAXPATHLEN];
	int error = boinc_resolve_filename(name, resolved, sizeof resolved);
	path = resolved;
	return error;
}

#endif
#endif
