/* The other headers of BOINC have such common names that only --boinc makes them visible. */
#include "boinc/boinc_api.h"
