package schedule

import (
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// A BOINC client runs a job with a task.BOINCApp if it has a version of that application, whatever the job's own program
// needs. The gateway chooses the versions, and lists only applications to which the account has agreed.

// RunsApps reports whether the host is a BOINC client that has a version of some application.
func (h *Host) RunsApps() bool { return len(h.Apps)+len(h.GPUs) > 0 }

// groupsOfApps returns the groups with running jobs for some applications.
func (c *contact) groupsOfApps(apps []string) (groups []*group) {
	for _, name := range apps {
		project, app, _ := strings.Cut(name, "/")
		id, _ := c.view.ProjectByName(project)
		p := c.overlay.projects[id]
		if p == nil || app == "" {
			continue
		}
		for _, g := range p.groups {
			if g.kind.app != app || g.running == 0 {
				continue
			}
			c.because(task.ReasonInFlight)
			if why := c.closed(g.kind.area); why != task.ReasonNone {
				c.because(why)
			} else {
				groups = append(groups, g)
			}
		}
	}
	return groups
}

// forGPUs picks the tasks for each kind of GPU in turn. It also returns n, less what the GPUs wanted in vain.
func (c *contact) forGPUs(n int) (picks []Pick, rest int) {
	allowed := c.allowed
	for _, gpu := range c.host.GPUs {
		want := min(int(gpu.Want), n)
		n -= want
		c.allowed = c.groupsOfApps(gpu.Apps)
		picks = c.take(picks, len(picks)+want)
	}
	c.allowed = allowed
	return picks, n + len(picks)
}
