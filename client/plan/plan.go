// Package plan decides what a volunteer's machine does next: which accepted task to fetch, start, stop or give back,
// when to call a coordinator and what to ask for, and when to decide again.
//
// It promises:
//   - V2: nothing of a project that the rules do not allow is fetched or started, and what was started
//     before the rules changed is stopped. What is not known counts as no.
//   - No more cores are in use at once than the rules and the machine allow.
//   - Tasks start in the order of their deadlines, and none after its own. One that would be late goes
//     before others that have time. While some need several cores, all take turns instead (see pack).
//     Tasks on a graphics card go first.
//   - A task that this machine would not finish in time is given back early, so that another can compute
//     it. One that runs goes on as long as it would still be done before anybody else.
//   - A task that has begun survives limits that are lowered below its needs, until its deadline.
//   - Requests for work start small and at most double what is held. They follow from how long tasks took
//     here, and leave time for deadlines.
//   - Where the owner wants a network spared, only a report goes over it whose deadline would pass.
//   - A report waits for others for a second at most, and not at all where cores may soon be idle.
//   - Calls come neither before nor after the times that a coordinator asked for. A busy or paused machine skips
//     routine calls only for as long as a coordinator allowed.
//   - Every attempt, and the machine as a whole, has a reason in a sentence.
//   - When the actions are done and nothing else happened, the same question has no further actions until
//     Decision.Wake, which lies ahead.
//
// It is pure: it does no I/O, starts no goroutine, reads no clock and draws no random number. A new field of Rules or
// Machine means, while it is zero, what its absence meant.
package plan

import (
	"cmp"
	"slices"
	"time"
)

// Decide says what to do now. It changes none of its arguments.
func Decide(now time.Time, rules Rules, machine Machine, queue Queue) Decision {
	p := planner{
		now: now, rules: &rules, machine: &machine, queue: &queue,
		why: make([]Reason, len(queue.Attempts)),
	}
	machine.Senses.computes = slices.ContainsFunc(queue.Attempts, func(a Attempt) bool { return a.Stage == StageRunning })
	var until time.Time
	p.cores, p.idle, until = rules.cores(&machine, now)
	p.soon = p.cores
	if s := machine.Shared; s.Due > 0 { // other clusters keep the cores that they use; tasks are prepared for those due to this one
		p.cores = max(p.cores-s.Others, 0)
		p.soon = max(p.cores, min(p.soon, (s.Due+WholeCore-1)/WholeCore))
	}
	p.wake(until)
	p.barred, p.cut = rules.When.barred(&machine)
	p.cut = p.cut || rules.Lent && p.barred.Code != "" // a partner must not use up what is left for home
	p.inOrder()
	p.out.Displaced = p.displaced()
	if p.out.Displaced {
		p.soon = 0
	}
	p.drop()
	p.returnSurplus()
	p.freeMemory()
	p.park()
	p.foresee()
	p.queueForCard()
	p.pack()
	p.stop()
	p.rush()
	p.release()
	p.start()
	p.fetch()
	p.upload()
	p.contact()
	p.out.Barred = p.barred.Code != ""
	p.out.Free = !p.paused()
	p.out.Demand = p.demand()
	p.out.Attempts = p.why
	p.out.Reason = p.overall()
	p.out.Done = p.nothingLeft() && !queue.Contact.Busy // else the answer could bring further attempts
	if p.out.Done {
		p.out.Reason = because(CodeFinished, "Every task is done and delivered.")
		p.out.Wake = time.Time{}
	}
	return p.out
}

// planner is one decision in the making. Nothing else is decided about an attempt in gone.
type planner struct {
	now     time.Time
	rules   *Rules
	machine *Machine
	queue   *Queue

	cores int    // that tasks may use at once
	soon  int    // that may run soon: more, where other clusters use cores that are due to this one
	idle  Reason // why none may start; empty: they may

	barred Reason // why no transfer may begin; empty: they may
	cut    bool   // and running ones must stop

	order    []int                    // attempts by deadline; those that are urgent before the others
	hurry    map[int]bool             // urgent ones
	parked   map[int]bool             // waiting for the card, or for the owner to raise a limit
	brief    map[int]bool             // done within moments, so they keep their place among urgent ones
	loads    []time.Duration          // what each core has to do, as far as it is known
	lanes    [CardLanes]time.Duration // likewise of the card
	tight    tight
	packed   bool // pack has decided which tasks run
	why      []Reason
	gone     map[int]Kind // never Fetch, the zero Kind
	starting map[int]bool // attempts that this decision starts
	taken    uint64       // bytes of memory of tasks that have started
	buffer   buffer
	out      Decision
}

func (p *planner) inOrder() {
	p.gone, p.starting = map[int]Kind{}, map[int]bool{}
	p.hurry, p.brief, p.parked = map[int]bool{}, map[int]bool{}, map[int]bool{}
	p.order = make([]int, len(p.queue.Attempts))
	for i := range p.order {
		p.order[i] = i
		if a := &p.queue.Attempts[i]; a.started() {
			p.taken += a.footprint()
		}
	}
	slices.SortFunc(p.order, func(i, k int) int {
		a, b := &p.queue.Attempts[i], &p.queue.Attempts[k]
		return cmp.Or(a.rank().Compare(b.rank()), a.Deadline.Compare(b.Deadline), cmp.Compare(a.ID, b.ID))
	})
}

func (p *planner) act(kind Kind, i int, why Reason) {
	p.out.Actions = append(p.out.Actions, Action{Kind: kind, Attempt: p.queue.Attempts[i].ID, Reason: why})
	p.why[i] = why
	if kind == Hold || kind == Resume || kind == Stop || kind == Forget || kind == GiveBack {
		p.gone[i] = kind
	}
}

func (p *planner) wake(t time.Time) {
	if t.After(p.now) {
		p.out.Wake = sooner(p.out.Wake, t)
	}
}

// undecided yields the attempts that are still to be decided on, the earliest deadline first.
func (p *planner) undecided(yield func(int, *Attempt) bool) {
	for _, i := range p.order {
		if _, gone := p.gone[i]; !gone && !p.parked[i] && !yield(i, &p.queue.Attempts[i]) {
			return
		}
	}
}

// each visits the attempts at a stage that are still to be decided on, the earliest deadline first.
func (p *planner) each(stage Stage, visit func(i int, a *Attempt)) {
	for i, a := range p.undecided {
		if a.Stage == stage {
			visit(i, a)
		}
	}
}

// count is how many attempts are at one of the stages, including those that are being stopped, but no parked ones.
func (p *planner) count(stages ...Stage) int {
	n := 0
	for i := range p.queue.Attempts {
		a := &p.queue.Attempts[i]
		_, gone := p.gone[i]
		if slices.Contains(stages, a.Stage) && (!gone || a.busy()) && !p.parked[i] {
			n++
		}
	}
	return n
}

// drop removes what must not, or need not, be computed or uploaded.
func (p *planner) drop() {
	for i, a := range p.undecided {
		if a.Stopping {
			continue // it is decided on when it has stopped
		}
		if a.computed() {
			if a.Cancelled && a.Stage <= StageUploading {
				p.act(Forget, i, because(CodeCancelled, "Its result is not needed any more."))
			}
			continue
		}
		refusal := p.rules.refuses(a, p.machine)
		switch {
		case a.Cancelled:
			p.act(Forget, i, because(CodeCancelled, "The task is not needed any more."))
		case refusal.Code != "":
			p.act(GiveBack, i, refusal)
		case a.started():
			// It goes on: its result may still count, and a coordinator says when not.
		case !p.now.Before(a.Deadline):
			p.act(Forget, i, because(CodeExpired, "The deadline passed before the task started, so another machine will compute it."))
		default:
			p.wake(a.Deadline)
		}
	}
}

// stop pauses tasks and ends downloads that must not go on now. Tasks with the earliest deadlines go on.
func (p *planner) stop() {
	var going []int
	allowed, held := p.cores, 0
	p.each(StageRunning, func(i int, a *Attempt) {
		switch {
		case a.Stopping:
		case p.cores > 0 && p.cutOff(a):
			held++
			return
		case allowed > 0:
			going = append(going, i)
		default:
			held++
		}
		allowed--
	})
	yields := p.yield(going, p.cores-p.count(StageRunning)+held)
	allowed = p.cores
	p.each(StageRunning, func(i int, a *Attempt) {
		switch {
		case a.Stopping:
			p.why[i] = because(CodeStopping, "Stopping.")
		case p.cores > 0 && p.cutOff(a):
			p.act(Hold, i, p.barred)
			return
		case yields[i]:
			p.act(Hold, i, because(CodeYields, "Waiting for another task that has an earlier deadline."))
		case allowed > 0:
			p.why[i] = because(CodeComputing, "Running.")
		default:
			p.act(Hold, i, p.whyHeld(a))
		}
		allowed--
	})
	p.each(StageFetching, func(i int, a *Attempt) {
		switch {
		case a.Stopping:
			p.why[i] = because(CodeStopping, "Stopping the download.")
		case p.soon == 0 && p.idle.Code != CodeAsleep && !p.out.Displaced: // after a sleep a download goes on where it was
			p.act(Stop, i, p.idle)
		case p.cut:
			p.act(Stop, i, p.barred)
		default:
			p.why[i] = because(CodePreparing, "Downloading the program and inputs.")
		}
	})
}

// whyHeld returns why a task that has started cannot run now.
func (p *planner) whyHeld(a *Attempt) Reason {
	switch {
	case p.cores == 0:
		return p.whyIdle()
	case p.cutOff(a):
		return p.barred
	case p.packed:
		return because(CodeWaiting, "Paused; waiting for %s.", coresText(a))
	}
	return because(CodeTooMany, "Paused, because the number of running tasks is currently limited to %d.", p.cores)
}

// How long an attempt may be held before its process is ended. One that was never saved would start over.
const (
	holdSaved   = 10 * time.Minute
	holdUnsaved = 12 * time.Hour
)

func (a *Attempt) holdLimit() time.Duration {
	if a.Saved {
		return holdSaved
	}
	return holdUnsaved
}

func (p *planner) release() {
	free := p.vacant()
	p.each(StageHeld, func(i int, a *Attempt) {
		why := p.whyHeld(a)
		switch end := a.Since.Add(a.holdLimit()); {
		case a.Stopping:
			p.why[i] = because(CodeStopping, "Stopping.")
		case free > 0 && !p.cutOff(a):
			p.act(Resume, i, because(CodeComputing, "Resuming where it was paused."))
			free--
		case !p.now.Before(end):
			p.act(Stop, i, why)
		default:
			p.why[i] = why
			p.wake(end)
		}
	})
}

// free is how many cores are idle after this decision. Attempts that are being stopped hold theirs until they are gone.
func (p *planner) free() int {
	n := p.cores
	for i := range p.queue.Attempts {
		if a := &p.queue.Attempts[i]; a.Stage == StageRunning && p.gone[i] != Hold || p.starting[i] || p.gone[i] == Resume {
			n -= a.width()
		}
	}
	return n
}

func (p *planner) start() {
	free, scarce := p.vacant(), false
	p.each(StageReady, func(i int, a *Attempt) {
		switch {
		case p.why[i].Code != "": // rush or pack has decided
		case p.idle.Code != "":
			p.why[i] = p.idle
		case p.cutOff(a):
			p.why[i] = p.barred
		case free <= 0:
			p.why[i] = because(CodeWaiting, "Ready; waiting for %s.", coresText(a))
		case scarce || !p.fits(i):
			scarce = true // else smaller ones would always go first
			p.why[i] = because(CodeWaiting, "Ready; waiting for free memory.")
		default:
			p.begin(i, because(CodeComputing, "A core is free, and this task has the earliest deadline."))
			free--
		}
	})
}

const maxTransfers = 4 // bounds how many downloads, and how many uploads, go on at once

// fetch downloads what the next tasks need while earlier ones run, for as many as there are cores.
func (p *planner) fetch() {
	fetching, ready := p.count(StageFetching), p.count(StageReady)-len(p.starting)
	room := min(p.soon-fetching-ready, maxTransfers-fetching)
	if p.packed { // any of them may fill a gap
		room = maxTransfers - fetching
	}
	p.each(StageAccepted, func(i int, a *Attempt) {
		switch {
		case p.idle.Code != "":
			p.why[i] = p.idle
		case p.barred.Code != "":
			p.why[i] = p.barred
		case a.RetryAt.After(p.now):
			p.why[i] = because(CodeRetry, "Download failed. Retrying in %s.", span(a.RetryAt.Sub(p.now)))
			p.wake(a.RetryAt)
		case a.NoRoom:
			p.why[i] = because(CodeWaiting, "Waiting for other tasks to free disk space for its inputs.")
		case room <= 0 && (!p.hurry[i] || fetching >= maxTransfers):
			p.why[i] = because(CodeWaiting, "Waiting for earlier tasks to start.")
		default:
			p.act(Fetch, i, because(CodePreparing, "Due to run soon."))
			room--
			fetching++
		}
	})
}

// upload sends large outputs, also while nothing may run: a pause must not lose results.
func (p *planner) upload() {
	room := maxTransfers - p.count(StageUploading)
	p.each(StageUploading, func(i int, a *Attempt) {
		switch {
		case a.Stopping:
			p.why[i] = because(CodeStopping, "Stopping the upload.")
		case p.cut:
			p.act(Stop, i, p.barred)
		default:
			p.why[i] = because(CodeUploading, "Done; uploading the output.")
		}
	})
	p.each(StageFinished, func(i int, a *Attempt) {
		switch {
		case p.barred.Code != "":
			p.why[i] = p.barred
		case a.RetryAt.After(p.now):
			p.why[i] = because(CodeRetry, "Upload failed. Retrying in %s.", span(a.RetryAt.Sub(p.now)))
			p.wake(a.RetryAt)
		case room <= 0:
			p.why[i] = because(CodeWaiting, "Done; waiting for other uploads to finish.")
		default:
			p.act(Upload, i, because(CodeUploading, "The task's output is too large for a report, so it is uploaded first."))
			room--
		}
	})
	p.each(StageReportable, func(i int, _ *Attempt) {
		p.why[i] = because(CodeReporting, "Done; will be reported at the next check-in.")
		if p.barred.Code != "" {
			p.why[i] = because(p.barred.Code, "Done; will be reported when transfers resume, or before its deadline at the latest.")
		}
	})
	p.each(StageSent, func(i int, _ *Attempt) {
		p.why[i] = because(CodeReporting, "Done; waiting for the report to be confirmed.")
	})
}
