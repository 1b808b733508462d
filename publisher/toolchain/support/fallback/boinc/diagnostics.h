/* The flags have no effect: standard output and standard error always belong to the result. */
#define BOINC_DIAG_DUMPCALLSTACKENABLED 0
#define BOINC_DIAG_HEAPCHECKENABLED 0
#define BOINC_DIAG_MEMORYLEAKCHECKENABLED 0
#define BOINC_DIAG_REDIRECTSTDERR 0
#define BOINC_DIAG_REDIRECTSTDOUT 0
#define BOINC_DIAG_TRACETOSTDERR 0
#define BOINC_DIAG_DEFAULTS 0

#ifdef __cplusplus
extern "C" {
#endif
int boinc_init_diagnostics(int flags);
#ifdef __cplusplus
}
#endif
