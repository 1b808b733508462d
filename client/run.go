package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// run is one Run of an agent. Only its own goroutine touches it; the others send events.
type run struct {
	*Agent
	workers sync.WaitGroup
	events  chan func() error // what happened, for Run's goroutine to carry out

	queue     []*held // by number
	index     map[task.AttemptID]*held
	contact   plan.Contact
	carried   time.Time // when an exchange last carried anything; zero: none was answered yet
	link      link
	trouble   trouble
	learned   learned
	began     time.Time
	clocks    clocks
	traffic   traffic
	wake      time.Time // when to decide again, where nothing happens before
	counts    Counts
	totals    *protocol.Totals
	profile   protocol.Profile  // the cluster's, sanitized
	missed    []task.Reason     // why this machine gets no work, as far as it was told
	lastFound protocol.Found    // a result that others did not confirm, as told last
	showing   bool              // a state that coordinators want is on its way
	free      bool              // tasks may run now
	leaving   bool              // it stops computing, and others may have its tasks
	farewell  protocol.Envelope // what Config.Farewell was given last
	walls     sync.Once         // the owner was told how well the system holds programs
	batch     batchRun
	card      card
}

func newRun(a *Agent) *run {
	now := time.Now()
	r := &run{Agent: a, began: now, events: make(chan func() error), index: map[task.AttemptID]*held{}}
	r.journal.Temporary = a.cfg.Batch != nil
	r.link.Link = a.stored.Link
	r.traffic = traffic{Traffic: a.stored.Traffic, recorded: a.stored.Traffic}
	r.learned.restore(a.stored.Learned, a.stored.Shares)
	for _, j := range a.stored.Held {
		r.add(restored(j, now, a.stored.Reported()))
	}
	r.stored = journal.State{}
	return r
}

func (r *run) loop(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if r.link.Request != nil {
		r.transmit(ctx) // it was on its way when the program ended
	}
	var err error
	done := false
	for err == nil && !done && ctx.Err() == nil {
		if done, err = r.step(ctx); !done && err == nil {
			err = r.wait(ctx)
		}
	}
	cancel()
	err = errors.Join(err, r.end())
	if r.cfg.Batch != nil {
		err = errors.Join(err, r.signOff()) // even after an error, since this host will not be back
		r.cfg.Batch.Ended(r.outcome())
		r.keepLearned() // a partner's agent may be reopened
		return err
	}
	if err == nil {
		err = r.leave()
	}
	if err == nil && done {
		r.retire()
	}
	r.keepLearned()
	if fsutil.IsNoSpace(err) {
		err = fmt.Errorf("%w; free up disk space and restart the client; accepted tasks are kept", err)
	}
	return err
}

func (r *run) step(ctx context.Context) (done bool, err error) {
	if err := cmp.Or(r.batch.diskFull, r.journal.Failure()); err != nil {
		return false, err
	}
	now := time.Now()
	if err := r.checkClocks(now); err != nil {
		return false, err
	}
	r.hastenCall(now)
	rules, revision := r.current()
	machine := r.machine(now, &rules)
	if machine.Moved, err = r.moved(now, rules.When.Volume > 0); err != nil {
		return false, err
	}
	part := r.cfg.Part
	if part != nil { // others work on the machine's cores, too
		machine.Shared = part.Ask(now, plan.Allowed(now, rules, machine), min(rules.Cores, machine.Cores), r.runs())
		machine.Moved = part.Transferred(r.cfg.Dir, r.traffic.Day, machine.Moved)
	}
	r.lendCard(now, rules, machine)
	if err := r.placeTasks(ctx, now, rules); err != nil {
		return false, err
	}
	d := plan.Decide(now, rules, machine, r.planned(now))
	r.learn(now, d.Free || d.Displaced)
	r.free = d.Free
	for i, h := range r.queue {
		h.reason = d.Attempts[i]
	}
	for _, action := range d.Actions {
		if action.Kind == plan.GiveBack && action.Reason.Code == plan.CodeTooLong {
			r.learned.declined.Note(now)
			r.learned.declined.Due = machine.Shared.Due
		}
		if action.Kind == plan.Forget && action.Reason.Code == plan.CodeCard {
			r.card.refuse(now, r.index[action.Attempt].attempt.Model())
		}
		if err := r.act(ctx, rules, action); err != nil {
			return false, err
		}
	}
	if part != nil {
		part.Tell(time.Now(), r.runs(), d.Demand)
	}
	if machine.Asleep {
		r.allPaused()
	}
	r.publish(rules, revision, &d)
	r.prepareFarewell(rules)
	r.wake = d.Wake
	return d.Done, nil
}

// aside reports whether nothing is computed here now, by the rules or because other programs need all processors.
func (r *run) aside() bool {
	computes := func(h *held) bool { return h.stage == plan.StageRunning && !r.room.crowded(h.hold, time.Now()) }
	return !slices.ContainsFunc(r.queue, computes) && (!r.free || r.runs() > 0)
}

func (r *run) planned(now time.Time) plan.Queue {
	q := plan.Queue{Contact: r.contact, Paces: r.learned.paces, Habits: r.learned.habits, Declined: r.learned.declined}
	noRoom, disk := r.waitingForDisk(), new(r.Rules()).Room()
	for _, h := range r.queue {
		a := h.planned(now)
		a.NoRoom, a.TooLarge = noRoom[h], disk <= h.lackedDisk
		a.Saved = a.Stage <= plan.StageHeld && r.saved.has(a.ID)
		r.card.describe(h, &a)
		r.batch.noteCompiled(h)
		_, a.Overhead = r.overhead(h)
		q.Attempts = append(q.Attempts, a)
	}
	q.Contact.Trouble = cmp.Or(r.remote.Trouble(), r.contact.Trouble)
	return q
}

const look = 2 * time.Second // how often the run decides again while it waits for an answer, so that its owner sees trouble

// How often the run looks what else the machine does. Who comes back while a task runs has it within a second, and
// likewise the card's memory, which takes a moment to free.
const (
	feelOften  = 250 * time.Millisecond
	feelEvery  = 500 * time.Millisecond
	feelSlowly = 5 * time.Second
	beAwake    = 10 * time.Second
)

func (r *run) has(stages ...plan.Stage) bool {
	return slices.ContainsFunc(r.queue, func(h *held) bool { return slices.Contains(stages, h.stage) })
}

func (r *run) wait(ctx context.Context) error {
	most := beAwake
	if r.contact.Busy {
		most = look
	}
	rules := r.Rules()
	switch needs := rules.When.Needs() | rules.When.Card.Needs(); {
	case needs&plan.SenseUser != 0 && r.card.Open:
		most = feelOften
	case needs&(plan.SenseUser|plan.SenseLoad) != 0 && r.has(plan.StageRunning):
		most = feelEvery
	case needs != 0 || rules.When.Card.NeedsHeat():
		most = min(most, feelSlowly)
	}
	if !r.wake.IsZero() {
		most = min(most, time.Until(r.wake))
	}
	var cores <-chan struct{} // where others share them
	if r.cfg.Part != nil {
		cores = r.cfg.Part.Changed()
	}
	select {
	case <-ctx.Done():
	case happened := <-r.events:
		if err := r.checkClocks(time.Now()); err != nil { // before it sets a deadline
			return err
		}
		return happened()
	case <-r.changed:
		r.contact.Unmet = false // what was not given under the old rules may be under the new ones
		r.contact.RestUntil = time.Time{}
	case <-cores:
	case <-time.After(most):
	}
	return nil
}

// end waits until everything has stopped. Results that came before are still recorded, even after an error.
func (r *run) end() error {
	ended := make(chan struct{})
	go func() {
		r.workers.Wait()
		close(ended)
	}()
	var err error
	for {
		select {
		case happened := <-r.events:
			err = cmp.Or(err, happened())
		case <-ended:
			for _, h := range r.queue {
				h.release()
			}
			return err
		}
	}
}

// work starts a goroutine. Run's goroutine carries out what it returns.
func (r *run) work(fn func() func() error) {
	r.workers.Go(func() { r.events <- fn() })
}

func (r *run) add(h *held) {
	at, _ := slices.BinarySearchFunc(r.queue, h.attempt.ID, func(k *held, id task.AttemptID) int { return cmp.Compare(k.attempt.ID, id) })
	r.queue = slices.Insert(r.queue, at, h)
	r.index[h.attempt.ID] = h
}

func (r *run) remove(h *held) {
	h.release()
	r.saved.drop(h.attempt.ID)
	r.states.release(h.attempt.ID)
	if h.result != nil {
		r.outputs.drop(onDisk(&h.result.Report))
	}
	r.queue = slices.DeleteFunc(r.queue, func(k *held) bool { return k == h })
	delete(r.index, h.attempt.ID)
}

func (r *run) act(ctx context.Context, rules plan.Rules, action plan.Action) error {
	if action.Kind == plan.Exchange {
		return r.call(ctx, rules, action)
	}
	h := r.index[action.Attempt]
	if h == nil || h.stopping {
		return fmt.Errorf("the planner asked to %s attempt %d, which is not queued or is being stopped; please report this bug", action.Kind, action.Attempt)
	}
	switch action.Kind {
	case plan.Fetch:
		return r.fetch(ctx, h)
	case plan.Start:
		r.start(ctx, h)
		return nil
	case plan.Upload:
		r.upload(ctx, h)
		return nil
	case plan.Hold, plan.Resume:
		r.pause(h, action.Kind == plan.Hold, action.Reason.Text)
		return nil
	case plan.Stop, plan.Forget, plan.GiveBack:
		if h.stop != nil {
			h.stopping, h.then, h.why = true, action.Kind, action.Reason.Text
			h.stop()
			return nil
		}
		return r.settle(h, action.Kind, action.Reason.Text)
	}
	return fmt.Errorf("unexpected planner action %s; please report this bug", action.Kind)
}
