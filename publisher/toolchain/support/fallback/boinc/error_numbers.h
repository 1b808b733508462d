/* The errors that these headers' functions return, with BOINC's numbers. */
#define BOINC_SUCCESS 0
#define ERR_FOPEN (-108)
#define ERR_RENAME (-109)
#define ERR_UNLINK (-110)
#define ERR_BUFFER_OVERFLOW (-118)
#define ERR_NOT_IMPLEMENTED (-150)
#define ERR_NOT_FOUND (-161)
#define ERR_MKDIR (-192)
#define ERR_TRUNCATE (-218)
