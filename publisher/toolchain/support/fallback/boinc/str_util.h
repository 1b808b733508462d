#include <string.h>

#define safe_strcpy(to, from) strlcpy(to, from, sizeof(to))
#define safe_strcat(to, from) strlcat(to, from, sizeof(to))
