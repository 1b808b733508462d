package views

import (
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// addRetention adds the retention period to the view of a job or a chain. For a round or an examination it only adds
// whether the results have been deleted.
func addRetention(v *state.State, out *protocol.JobView, reader task.Key) {
	h, whole := v.Holding(out.Job)
	if !whole {
		h.Retention = v.RetentionOf(h.Job)
	}
	r := protocol.Retention{Cause: h.Cause, Forgotten: h.Forgotten}
	switch {
	case h.Forgotten != 0 || !whole:
	case h.State == state.JobRunning:
		h.Finished = v.Cluster().Now
		r.Keep, r.Cause = h.Until(v.Cluster())
		r.Keep -= h.Finished
	default:
		r.Until, r.Cause = h.Until(v.Cluster())
	}
	if r.Cause == protocol.ForgetNever {
		return
	}
	if r.Cause == h.Cause {
		r.By, r.Reason = h.By, visibleReason(v, h.Reason, out.Publisher, reader)
	}
	r.Operator = operatorName(v, &r)
	out.Retention = &r
}

// operatorName returns the name of the operator who gave notice, if any.
func operatorName(v *state.State, r *protocol.Retention) string {
	for _, o := range v.Cluster().AllOperators() {
		if r.Cause == protocol.ForgetOperator && o.Key == r.By {
			return o.Name
		}
	}
	return ""
}

// addHolding adds the details that are too expensive for lists: the size of a chain, and the job that still needs
// results whose retention period has ended.
func addHolding(v *state.State, out *protocol.JobView, now task.Millis) {
	h, ok := v.Holding(out.Job)
	if !ok || h.State == state.JobRunning || h.Forgotten != 0 {
		return
	}
	out.Stored = stored(v, h)
	if r := out.Retention; r != nil && r.Until <= now {
		r.NeededBy = v.Needs().Of(h)
	}
}

func stored(v *state.State, h state.Holding) (bytes uint64) {
	for _, n := range v.OwnJobs(h) {
		j, _ := v.Job(n)
		bytes += j.Stored
	}
	return bytes
}

// KeptFilter selects among the finished jobs whose results are kept. A zero field matches every job.
type KeptFilter struct {
	Project                 string
	Publisher               task.Key
	EndedBefore, GoesBefore uint64
	From                    uint64
}

func (f *KeptFilter) passes(v *state.State, h *state.Holding) bool {
	until, cause := h.Until(v.Cluster())
	return (f.Project == "" || v.Project(h.Project).Name == f.Project) &&
		(f.Publisher.IsZero() || v.Account(h.Account).Key == f.Publisher) &&
		(f.EndedBefore == 0 || h.Finished < task.Millis(f.EndedBefore)) &&
		(f.GoesBefore == 0 || cause != protocol.ForgetNever && until < task.Millis(f.GoesBefore))
}

// Kept returns a page of the jobs and chains that match the filter.
func (s *Reader) Kept(f KeptFilter, reader task.Key) protocol.KeptPage {
	page := protocol.KeptPage{Jobs: []protocol.JobView{}, Done: true}
	s.Node.View(func(v *state.State) {
		for h := range v.Holdings() {
			if !f.passes(v, &h) {
				continue
			}
			if len(page.Jobs) == protocol.MaxNoticed {
				page.Done = false
				return
			}
			page.Next++
			if uint64(page.Next) > f.From {
				page.Jobs = append(page.Jobs, keptRow(v, h, reader))
			}
		}
	})
	return page
}

func keptRow(v *state.State, h state.Holding, reader task.Key) protocol.JobView {
	if !h.IsChain {
		return jobRow(v, h.Job, reader)
	}
	out := ChainRow(v, h.Chain, reader)
	out.Stored = stored(v, h)
	return out
}
