// A program as people wrote them before there was Sheaf: it reads standard input,
// opens its streams anew, and names files from where it stands.
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void show(const char *path) {
	char line[64] = "";
	FILE *f = fopen(path, "r");
	if (f == NULL) {
		printf("%s: %s\n", path, strerror(errno));
		return;
	}
	printf("%s: %s\n", path, fgets(line, sizeof line, f) == NULL ? "empty" : strtok(line, "\n"));
	fclose(f);
}

static void put(const char *path, const char *mode) {
	FILE *f = fopen(path, mode);
	if (f == NULL || fputs("mine", f) < 0 || fclose(f) != 0)
		printf("%s: %s\n", path, strerror(errno));
	show(path);
}

int main(int argc, char **argv) {
	char line[64];
	while (fgets(line, sizeof line, stdin) != NULL)
		printf("read %s", line);
	if (argc < 2)
		return 0;
	if (freopen(argv[1], "r", stdin) == NULL || freopen("result.txt", "w", stdout) == NULL) {
		perror("freopen");
		return 3;
	}
	printf("first %c\n", getchar());
	show("./sub/c");
	show("missing");
	put("sub/new", "w");
	put("sub/a", "a");
	show("/in/sub/a");
	put("out", "w");
	put("/tmp/scratch", "w");
	printf("no link: %d\n", readlink(argv[1], line, sizeof line) < 0 && errno == EINVAL);
	DIR *here = opendir(".");
	for (struct dirent *e; here != NULL && (e = readdir(here)) != NULL;)
		printf("listed %s\n", e->d_name);
	if (here == NULL || closedir(here) != 0)
		return 4;
	if (chdir("sub") == 0)
		show("c");
	return 0;
}
