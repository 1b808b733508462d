// Package locks provides file locks to the processes of one task.
//
// The kernel's locks cannot be handed to a task as they are. Image files and devices are shared with other tasks and the
// host, and the memory for byte-range locks counts towards no limit. A seccomp filter therefore sends each request to
// the task's supervisor, where a Server answers it. The kernel never resumes such a call, so a program gains nothing by
// changing its arguments after they were checked.
package locks
