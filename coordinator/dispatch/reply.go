package dispatch

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// How soon a host may call again, in milliseconds.
const (
	afterBusy = 100 // no sooner than this, in any case
	afterSoon = 50  // the same while a chain's next job waits for the last results, in a fleet that is small
)

// betweenRounds are the reasons for having no work that end when a chain's next job begins.
var betweenRounds = []task.Reason{task.ReasonNoJobs, task.ReasonInFlight, task.ReasonAllGiven}

// reply answers an exchange that was carried out, now or before.
func (d *Dispatcher) reply(ctx context.Context, c *contact, answer state.Answer, r *protocol.ExchangeReply) error {
	*r = protocol.ExchangeReply{
		Acks: r.Acks[:0], Attempts: r.Attempts[:0], Members: r.Members[:0], Cancel: r.Cancel[:0], Drop: r.Drop[:0], States: r.States[:0],
		AfterMillis: afterBusy, Reason: c.reason, Time: d.node.Now(), Leader: d.node.Leader(),
	}
	for _, a := range answer.Acks {
		r.Acks = append(r.Acks, protocol.Ack(a))
	}
	var rest task.Millis
	c.tasks = c.tasks[:0]
	d.node.View(func(s *state.State) {
		s.Members.All(func(m *state.Member) {
			if !m.Joining { // it has nothing yet that a client could want
				r.Members = append(r.Members, protocol.Member{Node: m.Node, URL: m.URL})
			}
		})
		c.attempts(s, answer.Attempts, r)
		r.Cancel = cancelled(s, c.host.ID, c.exchange.Held, r.Cancel)
		r.Drop = d.dropped(s, c.host.ID, r.Time, c.exchange.Kept, r.Drop)
		r.PartnersVersion = s.Cluster().Partners.Version
		r.Found = found(s, c.host.ID)
		if c.exchange.Brief {
			r.Briefing = c.briefing(s, answer.Attempts)
		}
		r.Soon = len(s.Chains.Running()) > 0 && slices.Contains(betweenRounds, c.reason)
		if c.exchange.RestMillis > 0 && c.banned == nil {
			rest = min(task.Millis(c.exchange.RestMillis), restAllowed(s, c.host.ID, r.Time))
		}
	})
	for i := len(r.Attempts) - 1; i >= 0; i-- {
		w, err := d.taskOf(ctx, &c.tasks[i])
		if errors.Is(err, errNoIndex) { // the request is a repeat, and the index was lost in between
			r.Attempts = slices.Delete(r.Attempts, i, i+1)
			continue
		}
		if err != nil {
			return err
		}
		r.Attempts[i].Task, r.Attempts[i].Sum = w.task, w.sum
	}
	r.States = d.wanted(ctx, c, r.Time, r.States)
	if len(r.States) > 0 { // it is asked until they have arrived
		rest = 0
	}
	d.schedule(c.host.ID, rest, r)
	return nil
}

// found tells a host of the wrong result that its account is convicted for, if any.
func found(s *state.State, host task.HostID) *protocol.Found {
	c := s.Trust.Convicted(host)
	if c == nil || c.Blameless {
		return nil
	}
	_, app := s.ProgramVersion(c.Version)
	f := &c.Finding
	return &protocol.Found{
		Project: s.Project(app.Project).Name, App: app.Name, Job: f.Job, Level: f.Level, Index: f.Index,
		Returned: f.Returned, Accepted: f.Accepted, At: f.At, Barred: true,
	}
}

// attempts adds to a reply what an answer handed out, as far as it is still open. The tasks are made later, of c.tasks.
func (c *contact) attempts(s *state.State, ids []task.AttemptID, r *protocol.ExchangeReply) {
	for _, id := range ids {
		a, ok := s.Attempt(id)
		if !ok || a.State != state.AttemptOpen {
			continue
		}
		st := s.Stage(a.Stage)
		j, spec := s.Job(st.Job)
		program, forecast := j.Map, spec.Forecast
		if st.Level > 0 {
			program, forecast = j.Reduce, task.Forecast{}
		}
		v, app := s.ProgramVersion(program)
		p := s.Project(app.Project)
		c.tasks = append(c.tasks, assignedAt(s, a.Stage, uint64(a.Index)))
		r.Attempts = append(r.Attempts, protocol.Attempt{
			ID: id, DeadlineMillis: uint64(max(0, a.Deadline-r.Time)), Private: spec.Private != nil, PublicFiles: spec.PublicFiles, HubFiles: spec.HubFiles,
			Version: protocol.Signed{Project: p.Name, App: app.Name, Publisher: s.Account(p.Owner).Key, Signature: v.Signature}, Forecast: forecast,
		})
	}
}

// cancelled adds to out the attempts that a host holds and nobody waits for: the job was cancelled, the task is
// released, or the host's result would prove nothing.
func cancelled(s *state.State, host task.HostID, held, out []task.AttemptID) []task.AttemptID {
	for _, id := range held {
		a, ok := s.Attempt(id)
		if !ok || a.Host != host || !mayCount(s, a) {
			out = append(out, id)
		}
	}
	return out
}

// mayCount reports whether a result of an attempt may count, as far as its host may know. Whether the task of a late
// one still waits for a result depends on what others returned (T3). So a host may go on in vain, but with no more than
// what it had begun: a client begins nothing that is late.
func mayCount(s *state.State, a *state.Attempt) bool {
	j, _ := s.Job(s.Stage(a.Stage).Job)
	return j.State == state.JobRunning && (a.State == state.AttemptOpen || a.State == state.AttemptExpired) &&
		!s.TaskReleased(a.Stage, uint64(a.Index)) && !s.Work.Outlived(a)
}

const (
	// maxWishes is how many states may be asked for at a time.
	maxWishes = 256
	// wishLife is for how long a host is asked for a state, from when somebody last wanted it: the machine may be off
	// over night.
	wishLife task.Millis = 12 * 60 * 60 * 1000
	// statesAtOnce is how many states one reply asks for: each may take gigabytes.
	statesAtOnce = 4
)

// wish is a state that somebody wants of a host.
type wish struct {
	host  task.HostID
	state protocol.State
	most  int64 // bytes that it may have
	until task.Millis
	gone  bool // the host has called, and does not keep it
}

// wishes are few, if there are any at all.
type wishes struct {
	any atomic.Bool // so that exchanges need no lock while there is none
	mu  sync.Mutex
	all []wish // in the order in which they were first told
}

// find is the first wish of which fn is true. Those whose time is over are forgotten.
func (w *wishes) find(now task.Millis, fn func(*wish) bool) (found wish, ok bool) {
	if !w.any.Load() {
		return wish{}, false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.clean(now)
	for i := range w.all {
		if fn(&w.all[i]) {
			return w.all[i], true
		}
	}
	return wish{}, false
}

func (w *wishes) clean(now task.Millis) {
	w.all = slices.DeleteFunc(w.all, func(x wish) bool { return x.until <= now })
	w.any.Store(len(w.all) > 0)
}

func (w *wishes) fulfilled(s protocol.State) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all = slices.DeleteFunc(w.all, func(x wish) bool { return x.state == s })
	w.any.Store(len(w.all) > 0)
}

// Ask has a host asked for a state of at most so many bytes whenever it calls, until the state is here. It says so when
// the host has called and does not keep it: who asks once more has it asked anew.
func (d *Dispatcher) Ask(host task.HostID, s protocol.State, most int64) error {
	w, now := &d.wishes, d.node.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.clean(now)
	at := slices.IndexFunc(w.all, func(x wish) bool { return x.state == s })
	switch {
	case at >= 0 && w.all[at].gone:
		w.all = slices.Delete(w.all, at, at+1)
		return protocol.Refuse(protocol.CodeConflict, "the host that ran attempt %d no longer has its checkpoints", s.Attempt)
	case at >= 0:
		w.all[at].until = now + wishLife
	case len(w.all) >= maxWishes:
		return answer.Later(60_000, "too many checkpoint requests are pending; try again when some have completed")
	default:
		w.all = append(w.all, wish{host: host, state: s, most: most, until: now + wishLife})
		w.any.Store(true)
	}
	return nil
}

// Asked says which host was asked for a state, and how many bytes that may have; 0 where nobody was.
func (d *Dispatcher) Asked(s protocol.State) (host task.HostID, most int64) {
	x, _ := d.wishes.find(d.node.Now(), func(x *wish) bool { return x.state == s })
	return x.host, x.most
}

// wanted adds to out the states that the caller is asked for and that are not here yet.
func (d *Dispatcher) wanted(ctx context.Context, c *contact, now task.Millis, out []protocol.State) []protocol.State {
	d.wishes.find(now, func(x *wish) bool {
		switch {
		case x.host != c.host.ID:
		case slices.Contains(c.exchange.Kept, x.state.Attempt):
			out, x.gone = append(out, x.state), false
		default: // who reports it now says the next time that it is kept
			x.gone = !slices.ContainsFunc(c.exchange.Reports, func(r protocol.Report) bool { return r.Attempt == x.state.Attempt })
		}
		return len(out) == statesAtOnce
	})
	return slices.DeleteFunc(out, func(s protocol.State) bool {
		missing, err := d.outputs.Missing(ctx, []task.Digest{s.Digest})
		if err != nil || len(missing) > 0 {
			return false
		}
		d.wishes.fulfilled(s)
		return true
	})
}

// dropped adds to out those of the attempts of which a host keeps states that nobody can ask for any more: the attempt
// is not known, or its task is released. That a result has its verdict makes no difference before (T3). What was asked
// for in time is still to come.
func (d *Dispatcher) dropped(s *state.State, host task.HostID, now task.Millis, kept, out []task.AttemptID) []task.AttemptID {
	for _, id := range kept {
		a, ok := s.Attempt(id)
		if ok && a.Host == host && !s.Work.TrailOf(id).IsZero() && !s.TaskReleased(a.Stage, uint64(a.Index)) {
			continue
		}
		if _, wished := d.wishes.find(now, func(x *wish) bool { return x.host == host && x.state.Attempt == id }); !wished {
			out = append(out, id)
		}
	}
	return out
}
