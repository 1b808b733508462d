package fleet

import (
	"context"
	"math/rand/v2"

	"github.com/sheafgrid/sheaf/coordinator/dispatch"
	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/virtual"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// began is the cluster time at which a world begins, at midnight UTC.
const began task.Millis = 20_834 * day

const (
	// leadEvery is how often the leader looks at the state: a real one does after every
	// entry.
	leadEvery = 10_000
	// tickEvery is how often it looks at the clock.
	tickEvery = 60_000
	// A machine that has idle cores and got nothing asks again after some time, and
	// later each time; but soon after a job has come.
	firstPause, longestPause task.Millis = 2_000, 64_000
)

// World is a scenario at work.
type World struct {
	scenario        *Scenario
	random          *rand.Rand
	arrivals        *rand.Rand  // of jobs: they come at the same times whatever becomes of them
	now             task.Millis // since the beginning
	queue           virtual.Queue
	cluster         *virtual.Cluster
	overlay         *schedule.Overlay
	operator        account
	machines        []machine
	cores           []core
	projects        []project
	jobs            []job // by task.JobNumber
	meter           meter
	green           green
	starts          []task.Millis // by kind of projects: the longest wait for a job's first assignment
	result          Result
	changed         bool // since the leader looked at the state
	ticked          task.Millis
	leaders         int     // that others have followed
	differ          float64 // the most by which equal projects differed at the end of a day
	compared        bool
	captured        float64     // the most of a day that one account had while two others waited
	crowded         bool        // two others did
	forecasts, held int         // of waits for a first result: all, and those that were long enough
	floors          []float64   // what classes got of theirs, by day
	computed        task.Millis // how long all that was computed takes a core of speed 1

	// What one contact uses, kept for the next.
	exchange state.Exchange
	room     state.SheafRoom
}

// New makes a world; nothing happens yet.
func New(s *Scenario) (*World, error) {
	w := &World{
		scenario: s, random: rand.New(rand.NewPCG(s.Seed, 0x5eaf)), overlay: schedule.NewOverlay(), meter: newMeter(s), starts: make([]task.Millis, len(s.Projects)),
	}
	var err error
	if w.cluster, err = virtual.New(func() task.Millis { return began + w.now }); err != nil {
		return nil, err
	}
	if w.arrivals = w.random; s.again {
		w.arrivals = rand.New(rand.NewPCG(s.Seed, 0xa3))
	}
	w.operator.key = w.cluster.Key()
	w.green.begin(w)
	if _, err := w.cluster.Apply(&state.InitCluster{ID: task.ClusterID{1}, Secret: []byte("sim"), Operator: w.operator.key, Anyone: true, Version: state.Newest}); err != nil {
		return nil, err
	}
	if s.Policy != charter.Default() {
		if _, err := w.cluster.Apply(&state.SetPolicy{Request: w.operator.asks(), Policy: s.Policy}); err != nil {
			return nil, err
		}
	}
	if err := w.settle(); err != nil {
		return nil, err
	}
	if err := w.found(); err != nil {
		return nil, err
	}
	for k := range w.machines {
		w.queue.Push(0, w.eventTurn(int32(k)))
	}
	w.queue.Push(leadEvery, eventLead)
	w.queue.Push(day, eventDay)
	return w, nil
}

// Events are told apart by their numbers; of those at the same time the lowest is first,
// so that a day ends before anything happens on the next.
const (
	eventDay  = 0
	eventLead = 1
	events    = 2
)

func (w *World) eventCore(at int32) int { return events + int(at) }
func (w *World) eventAsk(k int32) int   { return events + len(w.cores) + int(k) }
func (w *World) eventTurn(k int32) int  { return events + len(w.cores) + len(w.machines) + int(k) }
func (w *World) eventProject(n int) int { return events + len(w.cores) + 2*len(w.machines) + n }

// Run lets the world go until its days are over. progress is told how much of the time
// has passed.
func (w *World) Run(ctx context.Context, progress func(done, all uint64)) (*Result, error) {
	end := task.Millis(w.scenario.Days) * day
	for {
		at, event := w.queue.Pop()
		w.now = at
		w.meter.advance(at)
		if err := w.happen(ctx, event); err != nil {
			return nil, err
		}
		if event == eventDay {
			if at == end {
				return w.conclude(), nil
			}
			continue
		}
		if event == eventLead {
			progress(uint64(at), uint64(end))
			if err := ctx.Err(); err != nil {
				return nil, err
			}
		}
	}
}

// happen carries out one event.
func (w *World) happen(ctx context.Context, event int) error {
	switch n := event - events; {
	case event == eventDay:
		w.queue.Push(w.now+day, eventDay)
		w.endDay()
		return nil
	case event == eventLead:
		w.queue.Push(w.now+leadEvery, eventLead)
		return w.lead(ctx)
	case n < len(w.cores):
		return w.finish(int32(n))
	case n < len(w.cores)+len(w.machines):
		k := int32(n - len(w.cores))
		if m := &w.machines[k]; m.present && m.asks == w.now {
			return w.contact(k)
		}
		return nil
	case n < len(w.cores)+2*len(w.machines):
		return w.turn(int32(n - len(w.cores) - len(w.machines)))
	default:
		return w.submit(n - len(w.cores) - 2*len(w.machines))
	}
}

// wake has machines with idle cores ask soon, as they do all the time in truth.
func (w *World) wake() {
	for k := range w.machines {
		if m := &w.machines[k]; m.present && m.asks > w.now+firstPause {
			m.pause = 0
			w.askLater(int32(k))
		}
	}
}

// askLater has a machine call again.
func (w *World) askLater(k int32) {
	m := &w.machines[k]
	m.pause = min(max(firstPause, 2*m.pause), longestPause)
	m.asks = w.now + m.pause/2 + 1 + task.Millis(w.random.Int64N(int64(m.pause/2)))
	w.queue.Push(m.asks, w.eventAsk(k))
}

// lead does the leader's rounds until there is nothing to do, and seals what is released.
func (w *World) lead(ctx context.Context) error {
	if w.scenario.Leads > 0 && float64(w.now) >= w.scenario.Leads*float64(hour)*float64(w.leaders+1) {
		w.leaders++
		w.overlay = schedule.NewOverlay()
	}
	if w.now >= w.ticked+tickEvery {
		w.ticked = w.now
		w.endSlack()
		if err := w.cluster.Sweeper.Tick(ctx); err != nil {
			return err
		}
	}
	if !w.changed {
		return nil
	}
	w.changed = false
	for busy := true; busy; {
		var err error
		if busy, err = w.cluster.Sweeper.Round(ctx); err != nil {
			return err
		}
	}
	s := w.cluster.State
	for stage, chunk, ok := s.NextSealable(0, 0); ok; stage, chunk, ok = s.NextSealable(0, 0) {
		if err := w.seal(ctx, stage, chunk); err != nil {
			return err
		}
	}
	return nil
}

// view is the state as a leader's dispatcher shows it to the scheduler.
func (w *World) view() schedule.View {
	return dispatch.View{State: w.cluster.State, At: w.cluster.Now(), Power: w.green.survey.At(w.cluster.State, w.cluster.Now())}
}
