// A BOINC application that needs no library. It labels its input with its argument, and logs its process ID.
#include <stdio.h>
#include <unistd.h>

int main(int argc, char **argv)
{
	char line[100];
	FILE *in = fopen("in", "r"), *out = fopen("out", "w"), *log = fopen("logs/pid", "w");
	if (argc != 2 || !in || !out || !log || !fgets(line, sizeof line, in))
		return 1;
	if (fprintf(out, "%s: %s", argv[1], line) < 0 || fprintf(log, "%d\n", getpid()) < 0 || fclose(out) || fclose(log))
		return 1;
	FILE *finished = fopen("boinc_finish_called", "w");
	return !finished || fputs("0\n", finished) < 0 || fclose(finished);
}
