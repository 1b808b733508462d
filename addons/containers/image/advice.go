package image

import "regexp"

// walls are how programs complain of each wall around an image, and what their author can do about it.
var walls = []struct{ complaint, advice string }{
	{`PMIx server's listener`, "mpiexec does not work in a task, which has only one core. Start the program directly, as a single rank."},
	{
		`network is (down|unreachable)|name resolution|name or service not known|could(n't| not) resolve|bad address '`,
		"Tasks have no network access. Add the files that the command downloads to the image, or pass them as inputs.",
	},
	{
		`/dev/\S+.*no such file|no such file.*/dev/|no cuda|nvidia driver`,
		"Tasks have no GPU, and no devices except /dev/null, /dev/zero and /dev/urandom. Configure the command to use the CPU.",
	},
	{`no locks available`, "Image version 1 has no file locks, and later versions allow 1,024 at a time. Remove image_version from the job file, or take fewer locks."},
	{
		`operation not permitted|chang(e|ing) ownership|\bsu(do)?: |unable to lock directory|superuser|(be|as|you|need|needs|requires?) root\b`,
		"Tasks run as the user nobody and cannot become root. Run any steps that need root when you build the image.",
	},
	{
		`read-only file system`,
		"The image and /in are read-only. Write results to the working directory or /out, and scratch files to /tmp.",
	},
	{
		`can(not|'t) fork|fork: (retry|resource)|can't start new thread`,
		"The task has too many processes or threads. They share one core, so start fewer. Each thread also reserves 8 MiB of limits.memory.",
	},
	{`: (command )?not found`, "The command runs a program that is missing from the image. Install it in the image."},
}

// Advice says which wall a command has met, by what it complained of, and what to do. Or it is empty.
func Advice(stderr string) string {
	for _, w := range walls {
		if met, _ := regexp.MatchString("(?i)"+w.complaint, stderr); met { // compiled late: each sandbox would pay for it at its start
			return w.advice
		}
	}
	return ""
}
