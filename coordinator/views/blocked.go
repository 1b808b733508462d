package views

import (
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// markBlocked marks a view as blocked if the running job n lacks a file or machines. It follows waitsFor, whose
// explanation it replaces where that would suggest progress.
func (c *Census) markBlocked(v *state.State, n task.JobNumber, out *protocol.JobView, owner bool) {
	id := v.CurrentStage(n)
	st := v.Stage(id)
	j, spec := v.Job(n)
	// Results that are already in may only need a referee, but the public must not learn whether they are (T3).
	needsHosts := st.Unsearched < st.Count && (st.Begun() < st.Count || owner && !v.Work.Complete(id))
	switch lacking, _ := lacks(spec, st.Level, j.Sampled(), c.forJob(spec), ""); {
	case c.starved[n] != "":
		out.Blocked, out.WaitsFor = "lost-data", "The job needs a file that is damaged or lost on the cluster ("+c.starved[n]+")."
		out.Helps = "Submitting the job again, which uploads its files. For the operator: 'sheaf operator repair [FILE|DIRECTORY]'."
	case !needsHosts:
	case lacking != "":
		out.Blocked = "no-machines"
	case c.tooNarrow(spec.SetupOf(st.Level).Cores()) && v.StageOpen(id) == 0 && spec.BOINC == nil:
		out.Blocked, out.Helps = "no-machines", "Resubmitting with a lower limits.cores, or volunteers who offer more cores."
		out.WaitsFor = fmt.Sprintf("Each task needs %d cores, and no recently seen machine offers that many.", spec.Setup.Cores())
	case c.deserted(v, n):
		out.Blocked = "no-machines"
		if v.StageOpen(id) > 0 {
			out.WaitsFor = "No machine that can run the job is online."
		}
	}
}

// tooNarrow reports whether the recently seen machines all offer fewer cores than a task needs.
func (c *Census) tooNarrow(cores int) bool { return cores > 1 && c.widest > 0 && c.widest < cores }

// deserted reports whether no machine that could continue a job is online.
func (c *Census) deserted(v *state.State, n task.JobNumber) bool {
	if c.offered == nil {
		return !c.online
	}
	id, takers := v.CurrentStage(n), c.calling
	st := v.Stage(id)
	if st.Begun() == st.Count { // the remaining tasks may need other accounts than those that are online
		if stall := v.Trust.Stalled(id); stall != nil && !stall.Many {
			takers = stall.Takers
		}
	}
	j, spec := v.Job(n)
	project, needs := v.Project(j.Project).Name, protocol.NeedsOf(spec, st.Level)
	return !slices.ContainsFunc(takers, func(host task.HostID) bool { return c.offered.MayRun(host, project, &needs) })
}

// rollCall notes which machines are still calling. Only the leader knows that, and it checks only a small fleet.
func (s *Reader) rollCall(c *Census) {
	if s.Fleet == nil || s.Node.Leader() != s.Name {
		return
	}
	c.widest = s.Fleet.Widest(s.Node.Now())
	var hosts []task.HostID
	s.Node.View(func(v *state.State) {
		for id, h := range v.Registry.OnlineHosts() {
			if len(hosts) > perView {
				return
			}
			if h.Referee == 0 && !h.Closed {
				hosts = append(hosts, id)
			}
		}
	})
	if len(hosts) > perView {
		return
	}
	c.calling = slices.DeleteFunc(hosts, func(host task.HostID) bool {
		_, silent := s.Dispatch.Silent(host)
		return silent
	})
	c.offered = s.Fleet.Group(c.calling)
}
