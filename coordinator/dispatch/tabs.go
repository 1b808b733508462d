package dispatch

import (
	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// A browser tab is closed without a word, and what it computes then is lost. One that has stayed long will probably stay
// as long again. So it gets tasks first that are no longer than what it has finished, and that is halved each time that it
// leaves some. It is one leader's memory, as conduct is.

const (
	firstReach = 30_000 // credits that any tab is expected to finish: about ten seconds

	// A tab that gives back so many tasks of a job in a row gets none of it for a while.
	unfitAfter             = 2
	unfitFor   task.Millis = 10 * 60_000

	tabsKept task.Millis = 24 * 60 * 60_000
)

// tab is what became of a tab's tasks.
type tab struct {
	called   task.Millis
	finished uint64 // in credits
	gaveBack map[task.StageID]streak
}

type streak struct {
	tasks int
	last  task.Millis
}

// tabOf finds the tab that calls. Most never come back, so now and then it forgets those that have long been silent.
func (f *callers) tabOf(host task.HostID, now task.Millis) *tab {
	if now-f.tabsSince > tabsKept || f.tabs == nil {
		kept := map[task.HostID]*tab{}
		for id, t := range f.tabs {
			if now-t.called < tabsKept {
				kept[id] = t
			}
		}
		f.tabs, f.tabsSince = kept, now
	}
	if f.tabs[host] == nil {
		f.tabs[host] = &tab{gaveBack: map[task.StageID]streak{}}
	}
	f.tabs[host].called = now
	return f.tabs[host]
}

// suit notes what a tab's exchange brings, and says which tasks suit it.
func (f *callers) suit(c *contact, h *schedule.Host, now task.Millis) {
	if !c.exchange.Facts.Tab() {
		return
	}
	t := f.tabOf(h.ID, now)
	for i, r := range c.reports {
		switch stage := c.returned[i].task.stage; {
		case !c.returned[i].known || r.Refused:
		case r.Failure == protocol.FailureAbandoned:
			t.gaveBack[stage] = streak{t.gaveBack[stage].tasks + 1, now}
		case r.Failure == protocol.FailureNone:
			t.finished += r.Work / validation.WorkPerCredit
			delete(t.gaveBack, stage)
		}
	}
	if len(c.dropped) > 0 {
		t.finished /= 2
	}
	h.Reach = firstReach + t.finished
	for stage, s := range t.gaveBack {
		if now-s.last > unfitFor {
			delete(t.gaveBack, stage)
		} else if s.tasks >= unfitAfter {
			h.Unfit = append(h.Unfit, stage)
		}
	}
}
