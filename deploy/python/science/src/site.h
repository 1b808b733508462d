/* What pack.py writes. */
#include <stddef.h>
#include <stdint.h>

/* The content of a directory is its listing as fd_readdir returns it, with offsets as cookies. */
struct site_file {
	const char *path; /* below /site: "", or a path that begins with a slash */
	uint8_t type;
	uint32_t size, offset, packed_size;
};

extern const struct site_file site_files[]; /* sorted by path */
extern const size_t site_file_count;
extern const uint8_t site_data[];
