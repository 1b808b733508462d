/* Directories are listed in the order of their names' bytes. The kernel's order depends on its version and the disk. */
#include "pins.h"

#include <dirent.h>

struct listing {
	struct dirent **entries;
	size_t count, capacity, next;
	struct dirent returned; /* callers may copy a whole dirent, but our entries are only as long as their names */
};

/* Indexed by file descriptor, so no lock is needed. A task cannot open this many files. */
enum { DESCRIPTORS = 1 << 16 };
static struct listing *listings[DESCRIPTORS];

static void forget(DIR *dir)
{
	unsigned fd = dirfd(dir);
	struct listing *l = fd < DESCRIPTORS ? listings[fd] : NULL;
	if (!l)
		return;
	listings[fd] = NULL;
	for (size_t i = 0; i < l->count; i++)
		free(l->entries[i]);
	free(l->entries);
	free(l);
}

static bool append(struct listing *l, const struct dirent *entry)
{
	if (l->count == l->capacity) {
		l->capacity = 2 * l->capacity + 64;
		struct dirent **larger = realloc(l->entries, l->capacity * sizeof *larger);
		if (!larger)
			return false;
		l->entries = larger;
	}
	struct dirent *copy = malloc(entry->d_reclen);
	if (copy)
		l->entries[l->count++] = memcpy(copy, entry, entry->d_reclen);
	return copy != NULL;
}

static int by_name(const void *a, const void *b) { return strcmp((*(struct dirent **)a)->d_name, (*(struct dirent **)b)->d_name); }

static bool read_all(DIR *dir, struct listing *l)
{
	__auto_type next = NEXT(readdir);
	for (;;) {
		errno = 0;
		struct dirent *entry = next(dir);
		if (!entry)
			return errno == 0;
		if (!append(l, entry))
			return false;
	}
}

/* Returns a directory's listing, which it reads on first use. It changes errno only if it fails. */
static struct listing *listing_of(DIR *dir)
{
	unsigned fd = dirfd(dir);
	if (fd >= DESCRIPTORS) {
		errno = EMFILE;
		return NULL;
	}
	if (listings[fd])
		return listings[fd];
	int saved = errno;
	struct listing *l = listings[fd] = calloc(1, sizeof *l);
	if (!l || !read_all(dir, l)) {
		forget(dir);
		return NULL;
	}
	if (l->entries)
		qsort(l->entries, l->count, sizeof *l->entries, by_name);
	errno = saved;
	return l;
}

EXPORT struct dirent *readdir(DIR *dir)
{
	struct listing *l = listing_of(dir);
	if (!l || l->next >= l->count)
		return NULL;
	struct dirent *entry = l->entries[l->next++];
	entry->d_off = l->next;
	return entry->d_reclen > sizeof l->returned ? entry : memcpy(&l->returned, entry, entry->d_reclen);
}
ALIAS(readdir64, readdir);

EXPORT long telldir(DIR *dir)
{
	struct listing *l = listing_of(dir);
	return l ? (long)l->next : -1;
}

EXPORT void seekdir(DIR *dir, long position)
{
	struct listing *l = listing_of(dir);
	if (l)
		l->next = position;
}

EXPORT void rewinddir(DIR *dir)
{
	forget(dir);
	NEXT(rewinddir)(dir);
}

/* An earlier directory may have lost the descriptor to close rather than closedir. */
static DIR *opened(DIR *dir)
{
	if (dir)
		forget(dir);
	return dir;
}

EXPORT DIR *opendir(const char *path) { return opened(NEXT(opendir)(path)); }
EXPORT DIR *fdopendir(int fd) { return opened(NEXT(fdopendir)(fd)); }

EXPORT int closedir(DIR *dir)
{
	DIR *volatile optional = dir; /* glibc's header says that it is never null, but glibc accepts that */
	if (optional)
		forget(dir);
	return NEXT(closedir)(dir);
}
