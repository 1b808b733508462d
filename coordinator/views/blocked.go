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
	_, spec := v.Job(n)
	// Results that are already in may only need a referee, but the public must not learn whether they are (T3).
	needsHosts := st.Unsearched < st.Count && (st.Begun() < st.Count || owner && !v.Work.Complete(id))
	switch lacking, _ := lacks(spec, st.Level, c.forJob(spec), ""); {
	case c.starved[n] != "":
		out.Blocked, out.WaitsFor = "lost-data", "The job needs a file that is damaged or lost on the cluster ("+c.starved[n]+")."
		out.Helps = "Submitting the job again, which uploads its files. For the operator: 'sheaf operator repair [FILE|DIRECTORY]'."
	case !needsHosts:
	case lacking != "":
		out.Blocked = "no-machines"
	case c.tooNarrow(spec.SetupOf(st.Level).Cores()) && v.StageOpen(id) == 0 && spec.BOINC == nil:
		out.Blocked, out.Helps = "no-machines", moreCores
		out.WaitsFor = fmt.Sprintf("Each task needs %d cores, and no recently seen machine offers that many.", spec.Setup.Cores())
	default:
		c.markDeserted(v, n, out)
	}
}

const moreCores = "Resubmitting with a lower limits.cores, or volunteers who offer more cores."

// tooNarrow reports whether the recently seen machines all offer fewer cores than a task needs.
func (c *Census) tooNarrow(cores int) bool { return cores > 1 && c.widest > 0 && c.widest < cores }

// markDeserted marks a view as blocked if no machine that could continue the job is online, and says what the others lack.
func (c *Census) markDeserted(v *state.State, n task.JobNumber, out *protocol.JobView) {
	id, takers := v.CurrentStage(n), c.calling
	st := v.Stage(id)
	if st.Begun() == st.Count { // the remaining tasks may need other accounts than those that are online
		if stall := v.Trust.Stalled(id); stall != nil && !stall.Many {
			takers = stall.Takers
		}
	}
	j, spec := v.Job(n)
	project, needs := v.Project(j.Project).Name, protocol.NeedsOf(spec, st.Level)
	able, unable := 0, protocol.Unable{}
	if c.offered != nil {
		able, unable = c.offered.Count(takers, project, &needs)
	}
	if able > 0 || c.offered == nil && c.online {
		return
	}
	out.Blocked = "no-machines"
	const others = "The machines that could take the remaining tasks "
	switch {
	case unable.Cores > 0:
		out.WaitsFor, out.Helps = fmt.Sprintf(others+"offer fewer than the %d cores that each needs.", needs.Cores), moreCores
	case unable.Speed > 0:
		out.WaitsFor, out.Helps = others+"are too slow for them.", "Resubmitting with a smaller chunksize or a longer limits.wall, or volunteers with graphics cards."
	case st.Begun() < st.Count && v.StageOpen(id) == 0 && needs.Model.Tensors == 0: // waitsFor has listed what the job needs
	case unable.Memory > 0:
		out.WaitsFor = fmt.Sprintf(others+"offer less than the %s of memory that each needs.", mebibytes(needs.Memory))
	case unable.Disk > 0:
		out.WaitsFor = fmt.Sprintf(others+"offer less than the %s of disk space that each needs.", mebibytes(needs.Disk))
	case unable.Consent > 0:
		out.WaitsFor = fmt.Sprintf(others+"do not allow this program of project %s.", project)
	case v.StageOpen(id) > 0:
		out.WaitsFor = "No machine that can run the job is online."
	}
}

// busy reports whether some machine that could run a job is calling, and has tasks.
func (c *Census) busy(project string, spec *task.JobSpec, level uint8) bool {
	if c.offered == nil || spec.BOINCOf(level) != nil || spec.Regions != nil { // offers do not show who can run such jobs
		return false
	}
	able, _ := c.offered.Count(c.holding, project, new(protocol.NeedsOf(spec, level)))
	return able > 0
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
			if v.OpenCount(id) > 0 {
				c.holding = append(c.holding, id)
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
