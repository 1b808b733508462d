// A BOINC application that needs no library. It labels its input with its argument, and logs the time.
#include <stdio.h>
#include <time.h>

int main(int argc, char **argv)
{
	char line[100];
	FILE *in = fopen("in", "r"), *out = fopen("out", "w"), *log = fopen("logs/time", "w");
	if (argc != 2 || !in || !out || !log || !fgets(line, sizeof line, in))
		return 1;
	if (fprintf(out, "%s: %s", argv[1], line) < 0 || fprintf(log, "%lld\n", (long long)time(NULL)) < 0 || fclose(out) || fclose(log))
		return 1;
	FILE *finished = fopen("boinc_finish_called", "w");
	return !finished || fputs("0\n", finished) < 0 || fclose(finished);
}
