// Package dispatch carries out exchanges on the leader: it verifies what a host returned, makes it durable, picks new
// tasks, puts both through the log as one command, and answers.
//
// The order is what keeps the promises. The outputs of a report are on a majority of nodes before it is proposed (R1).
// A repeated request is answered from the state, and changes nothing (R2). Picks are made one exchange at a time, over
// the state and an overlay of what was picked and is not applied yet.
//
// States of programs that somebody asks hosts for (Ask) are remembered in memory alone: after a change of the leader
// whoever still wants one asks again.
//
// Exchanges run on their callers' goroutines, and wait for any that they start.
package dispatch

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/reach"
	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/carbon"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Node is the replicated state, as dispatch uses it.
type Node interface {
	View(fn func(*state.State))
	// Propose puts a command through the log. It does not keep it.
	Propose(ctx context.Context, c state.Command) (state.Result, error)
	Now() task.Millis
	Leader() task.NodeID
}

// Outputs keeps what hosts return, on a majority of nodes. When PutBatch has returned, with an error or without, it
// uses neither the list nor the bytes.
type Outputs interface {
	PutBatch(ctx context.Context, blobs []storage.Small) error
	// Missing returns the blobs that were not uploaded. It keeps the others until an entry can refer to them.
	Missing(ctx context.Context, digests []task.Digest) ([]task.Digest, error)
}

// Dispatcher carries out exchanges.
type Dispatcher struct {
	// Starved returns the jobs that need a lost file, whose attempts would all be wasted. It may be nil.
	Starved func() map[task.JobNumber]string

	CheckRoom func(size int64) error // refuses what a majority cannot store; may be set before the first exchange

	node    Node
	outputs Outputs
	tasks   *Tasks
	log     *slog.Logger
	fleet   *reach.Fleet

	logs     logCache
	stops    stopCache
	wishes   wishes
	made     made
	sums     sums
	contacts sync.Pool  // of *contact: exchanges that are over leave the room of their lists
	mu       sync.Mutex // one pick at a time
	overlay  *schedule.Overlay
	callers  callers
	rnd      *rand.Rand
	power    Survey

	unreadable map[task.StageID]task.Millis // see schedule.Host
}

// New makes a dispatcher. rnd is used for jitter and for where to begin to look for a task; nothing secret depends on
// it.
func New(node Node, outputs Outputs, tasks *Tasks, rnd *rand.Rand, log *slog.Logger) *Dispatcher {
	return &Dispatcher{
		node: node, outputs: outputs, tasks: tasks, rnd: rnd, log: log, fleet: reach.NewFleet(), overlay: schedule.NewOverlay(),
		unreadable: map[task.StageID]task.Millis{}, logs: logCache{Capacity: maxLogBytes}, stops: stopCache{Capacity: maxStops},
	}
}

// Fleet returns what machines have offered in their latest exchanges.
func (d *Dispatcher) Fleet() *reach.Fleet { return d.fleet }

// HeedPower has jobs with slack wait for clean power, as grids tells it: those of parts of a region before the whole.
// It is called before the first exchange.
func (d *Dispatcher) HeedPower(grids func() []Grid) { d.power.Grids = grids }

// Reset forgets what was picked and not applied. A node that becomes leader calls it: what it picked in an earlier term
// is in the log, or never will be.
func (d *Dispatcher) Reset() {
	d.fleet.Reset()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.overlay, d.callers = schedule.NewOverlay(), callers{since: d.node.Now()}
}

// contact is one exchange on its way. Nobody may keep its lists: another exchange works in their room later.
type contact struct {
	request  state.Request
	exchange protocol.Exchange
	host     schedule.Host
	facts    protocol.HostFacts // as logged
	seen     task.Millis        // as logged
	closed   bool               // as logged
	grams    uint16             // that a kWh costs there (carbon.Rough)
	moved    bool               // that is not as logged
	has      []task.AttemptID   // what the host holds or reports, in order
	returned []returned         // what the exchange reports
	reports  []state.Report
	list     task.OutputList // the one that is verified now
	outputs  []storage.Small
	uploads  []upload // results whose outputs are still to be looked for
	dropped  []task.AttemptID
	leaves   []task.AttemptID // open ones that the host leaves to others
	tasks    []assigned       // that are made: of the picks, then of the answer
	assign   []state.Assignment
	merits   merits
	word     state.Word
	reason   task.Reason
	banned   *protocol.Error // what the host is told of its ban; nil: it has none
	required string          // the version to which the host must update; "": its client is new enough
}

// returned is what a report says, beside the task it was handed out for.
type returned struct {
	list  storage.Small // the list of its outputs; none with a failure
	task  assigned
	known bool // the attempt is one that the host may report
	held  bool // an equal result was accepted: its outputs are on a majority (R1)
}

// forget empties a contact for another exchange, but for the room of its lists where that is of the usual size.
func (c *contact) forget() {
	x := &c.exchange
	if max(len(x.Reports), len(x.Held)/2, len(c.outputs)/4, cap(c.list)) > protocol.MaxReports {
		*c = contact{}
		return
	}
	clear(x.Reports) // they refer to the request, as do others
	clear(c.returned)
	clear(c.list[:cap(c.list)])
	clear(c.outputs)
	clear(c.tasks)
	*c = contact{
		exchange: protocol.Exchange{Reports: x.Reports[:0], Held: x.Held[:0]},
		has:      c.has[:0], returned: c.returned[:0], reports: c.reports[:0], list: c.list[:0], outputs: c.outputs[:0],
		dropped: c.dropped[:0], leaves: c.leaves[:0], tasks: c.tasks[:0], assign: c.assign[:0],
	}
}

// Exchange carries out a verified exchange and fills in the answer, whose lists are made in the room that r has for
// them. Its error is meant for the host; after a temporary one the host repeats the same request.
func (d *Dispatcher) Exchange(ctx context.Context, e *protocol.Envelope, r *protocol.ExchangeReply) error {
	c, ok := d.contacts.Get().(*contact)
	if !ok {
		c = &contact{}
	}
	defer func() {
		c.forget()
		d.contacts.Put(c)
	}()
	c.request = state.RequestOf(e)
	if err := e.DecodeAgain(&c.exchange); err != nil {
		return err
	}
	if err := checkLimits(&c.exchange); err != nil {
		return err
	}
	for i := range c.exchange.Reports {
		var back returned
		if r := &c.exchange.Reports[i]; r.Failure == protocol.FailureNone {
			back.list = storage.SmallOf(r.Outputs)
		}
		c.returned = append(c.returned, back)
	}
	repeated, answer, err := d.begin(c)
	if err != nil {
		return err
	}
	if repeated {
		return d.reply(ctx, c, answer, r)
	}
	if c.banned != nil {
		return d.turnAway(ctx, c, r)
	}
	if c.exchange.Closing {
		d.fleet.Forget(c.host.ID)
	} else {
		d.fleet.Note(&c.host, c.required != "")
	}
	if c.required != "" && !c.exchange.Closing && len(c.exchange.Held)+len(c.exchange.Reports)+len(c.dropped) == 0 { // it has delivered everything
		return protocol.Refuse(protocol.CodeNotAllowed, "this cluster needs Sheaf %s or later, and this machine runs %s. To get work again, run: sheaf client update",
			c.required, c.exchange.Facts.Client)
	}
	noRoom := d.ration(&c.exchange)
	if err := d.verify(ctx, c); err != nil {
		return err
	}
	if err := d.secureOutputs(ctx, c); err != nil {
		return err
	}
	answer, err = d.propose(ctx, c)
	if err != nil {
		return err
	}
	if noRoom != nil && len(answer.Attempts) == 0 {
		return noRoom
	}
	return d.reply(ctx, c, answer, r)
}

// ration limits a host to one batch of tasks while results cannot be stored, so that a short outage wastes no time and
// a long one little work. It returns the temporary refusal that tells a host why it gets nothing.
func (d *Dispatcher) ration(x *protocol.Exchange) error {
	if d.CheckRoom == nil || x.Want == 0 || len(x.Reports)+len(x.Leave) > 0 {
		return nil
	}
	err := d.CheckRoom(0)
	if err != nil && len(x.Held) > 0 {
		x.Want = 0
	}
	return err
}

// storageRefusal tells the host what the stores said.
func storageRefusal(err error) error {
	if errors.Is(err, storage.ErrNoSpace) {
		return protocol.Refuse(protocol.CodeNoSpace, "the coordinators have no disk space for results; this machine will keep the results and send them later (%v)", err)
	}
	return answer.Later(1000, "results could not be stored: %v", err)
}

func checkLimits(x *protocol.Exchange) error {
	switch {
	case len(x.Reports) > protocol.MaxReports:
		return protocol.Refuse(protocol.CodeTooLarge, "%d reports in one exchange, at most %d are allowed", len(x.Reports), protocol.MaxReports)
	case len(x.Held) > protocol.MaxHeld:
		return protocol.Refuse(protocol.CodeTooLarge, "%d attempts held, at most %d are allowed", len(x.Held), protocol.MaxHeld)
	case len(x.Leave) > len(x.Held):
		return protocol.Refuse(protocol.CodeInvalid, "the host is giving up %d attempts, but holds only %d", len(x.Leave), len(x.Held))
	case len(x.RunTimes) > protocol.MaxHeld:
		return protocol.Refuse(protocol.CodeTooLarge, "%d run times in one exchange; the limit is %d", len(x.RunTimes), protocol.MaxHeld)
	case len(x.Kept) > protocol.MaxKept:
		return protocol.Refuse(protocol.CodeTooLarge, "checkpoints kept for %d attempts; the limit is %d", len(x.Kept), protocol.MaxKept)
	case len(x.KnownJobs) > protocol.MaxKnownJobs:
		return protocol.Refuse(protocol.CodeTooLarge, "%d known jobs in one exchange; the limit is %d", len(x.KnownJobs), protocol.MaxKnownJobs)
	case len(x.Allow) > 1024:
		return protocol.Refuse(protocol.CodeTooLarge, "%d projects are allowed by name, but the limit is 1024; allow all projects instead", len(x.Allow))
	case len(x.Native) > 1024:
		return protocol.Refuse(protocol.CodeTooLarge, "native programs are allowed for %d projects; the limit is 1024", len(x.Native))
	case len(x.Apps) > protocol.MaxBOINCApps || len(x.GPUs) > protocol.MaxGPUs || slices.ContainsFunc(x.GPUs, func(g protocol.GPU) bool { return len(g.Apps) > protocol.MaxBOINCApps }):
		return protocol.Refuse(protocol.CodeTooLarge, "the limit is %d applications for each of %d kinds of GPU", protocol.MaxBOINCApps, protocol.MaxGPUs)
	case x.CardMemory > 1<<50 || x.CardMemory == 0 && x.CardSpeed > 0:
		return protocol.Refuse(protocol.CodeInvalid, "a card cannot have %d bytes of memory", x.CardMemory)
	case len(x.Native) > 0 && x.Facts.CPU == "":
		return protocol.Refuse(protocol.CodeInvalid, "native programs are allowed, but the CPU class is missing")
	}
	if err := x.CheckPrefer(); err != nil {
		return err
	}
	return x.Facts.Check()
}

// begin looks up who calls, whether the request was carried out before, what it reports on, and which open attempts the
// host does not hold any more.
func (d *Dispatcher) begin(c *contact) (repeated bool, answer state.Answer, err error) {
	now := d.node.Now()
	d.node.View(func(s *state.State) {
		id, h, ok := s.HostByKey(c.request.Key)
		if !ok {
			err = protocol.Refuse(protocol.CodeUnknownKey, "host %s is not enrolled in this cluster", c.request.Key)
			return
		}
		r, known := s.Sessions.Precheck(c.request, now)
		if known && r.Answer.Error != nil {
			err = r.Answer.Error
			return
		}
		repeated, answer = known, r.Answer
		c.facts, c.seen, c.banned = h.Facts, h.Seen, s.Registry.HostBanned(h, now).Worded()
		c.merits, c.closed = meritsOf(s, h), h.Closed
		if minimum := s.Cluster().MinClient; c.exchange.Facts.Outdated(minimum) {
			c.required, c.exchange.Want = minimum, 0
		}
		c.grams = carbon.Rough(string(c.exchange.Facts.Region))
		c.moved = c.grams != h.Grams
		c.host = schedule.Host{
			ID: id, Account: h.Account, Open: s.OpenCount(id), MayHold: protocol.MayHold(int(c.exchange.Facts.Cores)),
			Memory: c.exchange.Facts.Memory, Allow: c.exchange.Allow, AllowAll: c.exchange.AllowAll,
			Native: c.exchange.Native, Class: c.exchange.Facts.Class(), Prefer: c.exchange.Prefer, Referee: h.Referee,
			Region: c.exchange.Facts.Region, Now: now, Meter: c.exchange.Meter,
			Hardware:  protocol.Hardware{MatrixSpeed: c.exchange.MatrixSpeed, CardSpeed: c.exchange.CardSpeed, CardMemory: c.exchange.CardMemory},
			ImageRoom: c.exchange.ImageRoom, Cores: int(c.exchange.Facts.Cores), Widest: int(c.exchange.Widest),
			Apps: c.exchange.Apps, GPUs: c.exchange.GPUs, Strict: c.exchange.StrictImages, TensorRoom: c.exchange.TensorRoom,
			Key: s.Account(h.Account).Key, Site: s.Cluster().Trusts(h.Account), Private: c.exchange.Private,
		}
		c.host.Machine = s.Cluster().Voter(h.Account, c.exchange.Facts.Machine).Machine
		c.host.CardWant = c.exchange.CardWant
		c.host.CardShared = c.exchange.CardShared
		c.lost(s, id)
		for i := range c.returned {
			c.returned[i].find(s, id, &c.exchange.Reports[i])
		}
	})
	d.takeOver(c, now)
	return repeated, answer, err
}

// find looks up what an attempt was handed out for, and completes a report of uploaded files.
func (r *returned) find(s *state.State, host task.HostID, report *protocol.Report) {
	a, ok := s.Attempt(report.Attempt)
	if !ok || a.Host != host || a.State != state.AttemptOpen && a.State != state.AttemptExpired {
		return
	}
	r.task, r.known = assignedAt(s, a.Stage, uint64(a.Index)), true
	if report.Uploaded = report.Uploaded && r.task.spec.BOINCOf(r.task.level) != nil; report.Uploaded {
		report.Outputs = s.Work.Uploaded(report.Attempt).Encode()
		r.list = storage.SmallOf(report.Outputs)
	}
	s.Attempts(a.Stage, uint64(a.Index), func(_ task.AttemptID, other *state.Attempt) {
		if (other.State == state.AttemptReported || other.State == state.AttemptValid) && other.Output == r.list.Digest {
			r.held = true
		}
	})
}

// lost finds the open attempts that the host neither holds nor reports. The answers that handed them out have reached
// it, since it has sent a later request; so they are gone, with its disk perhaps. And it finds those that the host
// leaves, and those that it still computes though they are late.
func (c *contact) lost(s *state.State, id task.HostID) {
	if s.OpenCount(id)+len(c.exchange.Held) == 0 {
		return
	}
	c.has = append(c.has, c.exchange.Held...)
	for i := range c.exchange.Reports {
		c.has = append(c.has, c.exchange.Reports[i].Attempt)
	}
	slices.Sort(c.has)
	slices.Sort(c.exchange.Leave)
	if len(c.has) > s.OpenCount(id) {
		for _, held := range c.exchange.Held {
			if a, ok := s.Attempt(held); ok && a.Host == id && a.State == state.AttemptExpired {
				c.host.Late = append(c.host.Late, schedule.Pick{Stage: a.Stage, Index: uint64(a.Index)})
			}
		}
	}
	s.OpenOf(id, func(a task.AttemptID, _ *state.Attempt) {
		if _, ok := slices.BinarySearch(c.has, a); !ok {
			c.dropped = append(c.dropped, a)
		} else if _, ok := slices.BinarySearch(c.exchange.Leave, a); ok {
			c.leaves = append(c.leaves, a)
		}
	})
}

// propose picks tasks for the host and puts the whole exchange through the log.
func (d *Dispatcher) propose(ctx context.Context, c *contact) (state.Answer, error) {
	picks, overlay := d.pick(c)
	applied := false
	defer func() { d.settle(overlay, picks, applied, c.host) }()
	cmd := &state.Exchange{Request: c.request, Reports: c.reports, Dropped: c.dropped, Word: c.word, Closing: c.exchange.Closing}
	if c.exchange.Facts != c.facts || c.moved {
		cmd.Facts, cmd.Grams = &c.exchange.Facts, c.grams
	}
	var err error
	if cmd.Assign, err = d.makeTasks(ctx, c, picks); err != nil {
		return state.Answer{}, err
	}
	if c.idle(cmd, d.node.Now()) {
		return state.Answer{}, nil
	}
	r, err := d.node.Propose(ctx, cmd)
	if err != nil {
		return state.Answer{}, err
	}
	if r.Answer.Error != nil {
		return state.Answer{}, r.Answer.Error
	}
	applied = len(r.Answer.Attempts) == len(picks)
	return r.Answer, nil
}

// seenEvery is how often a host that has nothing to say is written down as alive.
const seenEvery task.Millis = 5 * 60 * 1000

// idle reports whether an exchange has nothing for the log. Such a one is not numbered there: repeating it is as
// harmless as making it.
func (c *contact) idle(cmd *state.Exchange, now task.Millis) bool {
	return cmd.Facts == nil && cmd.Closing == c.closed && len(cmd.Reports)+len(cmd.Dropped)+len(cmd.Assign) == 0 && now-c.seen < seenEvery
}

func (d *Dispatcher) pick(c *contact) ([]schedule.Pick, *schedule.Overlay) {
	d.mu.Lock()
	defer d.mu.Unlock()
	want := min(int(c.exchange.Want), protocol.MaxWanted)
	host := c.host
	host.Unreadable = d.unreadable
	host.Open = max(0, host.Open-len(c.reports)-len(c.dropped))
	var picks []schedule.Pick
	now := d.node.Now()
	maps.DeleteFunc(d.unreadable, func(_ task.StageID, until task.Millis) bool { return until <= now })
	c.word = d.callers.weigh(c, now)
	d.callers.suit(c, &host, now)
	waits := d.callers.restrain(&host, now) && want > 0
	if waits {
		want = 0
	}
	d.node.View(func(s *state.State) {
		if d.Starved != nil {
			for n := range d.Starved() {
				d.unreadable[s.CurrentStage(n)] = now + 1 // for this pick only
			}
		}
		d.callers.noteCompiling(s, host.ID, c.exchange.Compiling)
		d.callers.runTimes.note(s, c, now)
		host.Limit = d.callers.runTimes.limit(c, now)
		power := d.power.At(s, now)
		host.Place = d.power.Place(c.exchange.Facts.Region)
		picks, c.reason = schedule.For(View{s, now, power}, d.overlay, host, want, d.rnd.Uint64N)
	})
	d.callers.runTimes.assigned(picks)
	if waits {
		c.reason = task.ReasonGaveBack
	}
	if c.required != "" {
		c.reason = task.ReasonOutdated
	}
	idle := len(picks) < want && c.reason != task.ReasonHostFull
	d.callers.note(host.ID, now, c.exchange.Aside, idle)
	d.callers.served(c, now, len(picks), idle)
	if c.exchange.Closing && !c.exchange.Facts.Tab() {
		d.callers.forget(host.ID)
	}
	return picks, d.overlay
}

func (d *Dispatcher) settle(o *schedule.Overlay, picks []schedule.Pick, applied bool, h schedule.Host) {
	if len(picks) == 0 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	o.Settle(picks, applied, h)
}
