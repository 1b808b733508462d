package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// prepareForget makes a command of a request to forget jobs.
func (s *Server) prepareForget(ctx context.Context, e *protocol.Envelope, q state.Request) (state.Command, error) {
	if err := s.cfg.Members.RaiseVersion(ctx); err != nil {
		return nil, err
	}
	if e.Purpose == protocol.PurposeForget {
		return prepared(e, func(p *protocol.Forget) (state.Command, error) { return &state.Forget{Request: q, Job: p.Job}, nil })
	}
	return prepared(e, func(p *protocol.GiveNotice) (state.Command, error) {
		if len(p.Jobs) > protocol.MaxNoticed {
			return nil, protocol.Refuse(protocol.CodeTooLarge, "%d jobs, at most %d can be named at once", len(p.Jobs), protocol.MaxNoticed)
		}
		return &state.GiveNotice{Request: q, Notice: *p}, checkReason(p.Reason)
	})
}

// addRetention says in the view of a job or a chain how long its results are kept. Parts of another one say only that
// they are forgotten.
func (v view) addRetention(out *protocol.JobView, reader task.Key) {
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
		r.By, r.Reason = h.By, v.reason(h.Reason, out.Publisher, reader)
	}
	if r.Cause == protocol.ForgetOperator {
		operators := v.Cluster().AllOperators()
		if i := slices.IndexFunc(operators, func(o protocol.Operator) bool { return o.Key == r.By }); i >= 0 {
			r.Operator = operators[i].Name
		}
	}
	out.Retention = &r
}

// addHolding adds what takes longer to find than a list may: the size of a chain, and who needs what is overdue.
func (v view) addHolding(out *protocol.JobView, now task.Millis) {
	h, ok := v.Holding(out.Job)
	if !ok || h.State == state.JobRunning || h.Forgotten != 0 {
		return
	}
	out.Stored = v.stored(h)
	if r := out.Retention; r != nil && r.Until <= now {
		r.NeededBy = v.Needs().Of(h)
	}
}

func (v view) stored(h state.Holding) (bytes uint64) {
	for _, n := range v.OwnJobs(h) {
		j, _ := v.Job(n)
		bytes += j.Stored
	}
	return bytes
}

// withResults is withJob for whoever wants the job's results.
func (s *Server) withResults(r *http.Request, fn func(view, task.JobNumber) error) error {
	return s.withJob(r, func(v view, n task.JobNumber) error {
		if v.Forgotten(n) {
			return v.row(n, task.Key{}).CheckKept()
		}
		return fn(v, n)
	})
}

// keptFilter says which of the jobs that are kept somebody asks for. Zero values let all pass.
type keptFilter struct {
	project                 string
	publisher               task.Key
	endedBefore, goesBefore uint64
	from                    uint64
}

func readKeptFilter(q url.Values) (f keptFilter, err error) {
	f.project = q.Get("project")
	if text := q.Get("publisher"); text != "" {
		if f.publisher, err = task.ParseKey(text); err != nil {
			return f, protocol.Refuse(protocol.CodeMalformed, "publisher: %v", err)
		}
	}
	for name, into := range map[string]*uint64{"ended_before": &f.endedBefore, "goes_before": &f.goesBefore, "from": &f.from} {
		if *into, err = strconv.ParseUint(cmp.Or(q.Get(name), "0"), 10, 62); err != nil {
			return f, protocol.Refuse(protocol.CodeMalformed, "%s: want a whole number", name)
		}
	}
	return f, nil
}

func (f *keptFilter) passes(v view, h *state.Holding) bool {
	until, cause := h.Until(v.Cluster())
	return (f.project == "" || v.Project(h.Project).Name == f.project) &&
		(f.publisher.IsZero() || v.Account(h.Account).Key == f.publisher) &&
		(f.endedBefore == 0 || h.Finished < task.Millis(f.endedBefore)) &&
		(f.goesBefore == 0 || cause != protocol.ForgetNever && until < task.Millis(f.goesBefore))
}

func (s *Server) kept(r *http.Request) (any, error) {
	f, err := readKeptFilter(r.URL.Query())
	if err != nil {
		return nil, err
	}
	page, reader := protocol.KeptPage{Jobs: []protocol.JobView{}, Done: true}, s.reader(r)
	s.view(func(v view) {
		for h := range v.Holdings() {
			if !f.passes(v, &h) {
				continue
			}
			if len(page.Jobs) == protocol.MaxNoticed {
				page.Done = false
				return
			}
			if page.Next++; uint64(page.Next) > f.from {
				page.Jobs = append(page.Jobs, v.keptRow(h, reader))
			}
		}
	})
	return page, nil
}

func (v view) keptRow(h state.Holding, reader task.Key) protocol.JobView {
	if !h.IsChain {
		return v.row(h.Job, reader)
	}
	out := v.chainRow(h.Chain)
	v.addRetention(&out, reader)
	out.Stored = v.stored(h)
	return out
}

func (s *Server) held(r *http.Request) (any, error) {
	digest, err := digestInPath(r)
	if err != nil {
		return nil, err
	}
	held, err := s.cfg.Holds(r.Context(), digest)
	if err != nil {
		return nil, readRefusal("blob", digest, err)
	}
	return protocol.HeldView{Held: held}, nil
}
