package groups

import (
	"cmp"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/filters"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
)

const errWait filters.Refusal = "waitpid and waitid cannot select children by process group; wait for one process ID, or for any child"

// wait handles a wait for the children in a group, or in the caller's own if that is 0. Only the kernel can reap a child,
// and it takes all children for members of the caller's group. So a call that would have to choose among them is refused.
func (s Server) wait(call *filters.Call, caller, group int) error {
	own, _ := membershipOf(caller) // if it is gone, nobody waits for the answer
	children, members := 0, 0
	for _, pid := range s.List() {
		m, err := membershipOf(pid)
		if err != nil || s.parentOf(pid) != caller {
			continue
		}
		children++
		if m.group == cmp.Or(group, own.group) {
			members++
		}
	}
	switch {
	case group == 0 && members == children:
		s.Listener.Resume(call)
	case members == 0:
		s.Listener.Return(call, 0, unix.ECHILD)
	default:
		return errWait
	}
	return nil
}

// parentOf returns the ID of a process's parent, or 0 if the process is gone.
func (s Server) parentOf(pid int) int {
	text, _ := s.Processes.ReadFile(fmt.Sprint(pid, "/stat"))
	stat, _ := child.ParseStat(text)
	return stat.Parent
}
