package image

import "regexp"

// walls are how programs complain of each wall around an image, and what their author can do about it.
var walls = []struct{ complaint, advice string }{
	{
		`network is (down|unreachable)|name resolution|name or service not known|could(n't| not) resolve|bad address '`,
		"Tasks have no network, not even localhost. Put what the command fetches into the image, or make it an input.",
	},
	{
		`/dev/\S+.*no such file|no such file.*/dev/|no cuda|nvidia driver`,
		"Tasks have no devices but /dev/null, /dev/zero and /dev/urandom, and no graphics card. Let the command compute on the processor.",
	},
	{
		`operation not permitted|chang(e|ing) ownership|\bsu(do)?: |unable to lock directory|superuser|(be|as|you|need|needs|requires?) root\b`,
		"Tasks run as the user nobody, and cannot become root. Do what needs root when you build the image.",
	},
	{`read-only file system`, "The image and the inputs are read only. Write results to /out, and scratch files to /tmp."},
	{
		`cannot allocate|out of memory|memoryerror|bad_alloc|memory allocation|no space left`,
		"It may need more room: raise limits.memory, which counts the files in /tmp, too, or limits.output for those in /out.",
	},
	{`can(not|'t) fork|fork: (retry|resource)|can't start new thread`, "A task may have about 90 processes and threads. They share one core, so start fewer."},
	{`: (command )?not found`, "The image lacks a program that the command starts. Install it there."},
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
