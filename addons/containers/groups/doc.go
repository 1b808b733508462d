// Package groups gives a task process groups and sessions.
//
// To the kernel, all of a task's processes must stay in one group, through which they are paused, and in one session,
// which has the lowest priority. So the supervisor answers the calls that concern groups itself. It notes each process's
// session and group in RLIMIT_LOCKS, which Linux ignores but passes on to children.
package groups
