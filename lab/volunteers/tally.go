package volunteers

import (
	"maps"
	"slices"
	"time"
)

// Tally is what became of a machine, or of many.
type Tally struct {
	Machines int
	Days     int // that they lived, together

	Free     Span           // that cores might compute
	Computed Span           // that they did
	Wasted   map[Cause]Span // of that
	Carbon   int64          // seconds of that, each as often as a kWh cost grams of CO2e then
	Left     Span           // of what they computed, for tasks that were not done at the end

	Accepted, Done    int // tasks
	TooLong           int // that were given back since they would not have been done in time
	Missed, Avoidable int // deadlines; avoidable: the machine could have met them

	Crashes                  int
	Calls, Decisions         int
	MostCalls, MostDecisions int // of a machine in an hour

	Violated   int      // how often something was not as it must be
	Violations []string // the first of them, of each machine
}

// Span is a time in milliseconds: a thousand machines live longer together than a time.Duration can
// say.
type Span int64

// Hours are those of a span.
func (s Span) Hours() float64 { return float64(s) / 3.6e6 }

func spanOf(d time.Duration) Span { return Span(d / time.Millisecond) }

// Cause is why something was computed in vain.
type Cause string

// The causes.
const (
	Lost      Cause = "lost"       // when a program ended without having been saved
	GivenBack Cause = "given back" // begun, and not to be done in time
	Unneeded  Cause = "unneeded"   // cancelled, or done by another machine after the deadline
)

func (m *machine) waste(why Cause, d time.Duration) { m.tally.Wasted[why] += spanOf(d) }

// acknowledge takes a report.
func (m *machine) acknowledge(w *work) {
	switch {
	case w.failed:
		m.waste(GivenBack, w.spent)
	case w.useless(m.now):
		m.waste(Unneeded, w.spent)
	default:
		m.tally.Done++
		m.waste(Lost, w.spent-w.need)
	}
}

// AllWasted is what was computed in vain, whyever.
func (t *Tally) AllWasted() (all Span) {
	for _, why := range slices.Sorted(maps.Keys(t.Wasted)) {
		all += t.Wasted[why]
	}
	return all
}

// Grams is what a kWh cost on average, in CO2e, while cores computed; 0: nobody said.
func (t *Tally) Grams() float64 { return float64(t.Carbon) * 1000 / float64(max(t.Computed, 1)) }

// Add adds another tally.
func (t *Tally) Add(o *Tally) {
	t.Machines, t.Days = t.Machines+o.Machines, t.Days+o.Days
	t.Free, t.Computed, t.Left = t.Free+o.Free, t.Computed+o.Computed, t.Left+o.Left
	t.Carbon += o.Carbon
	if t.Wasted == nil {
		t.Wasted = map[Cause]Span{}
	}
	for why, d := range o.Wasted {
		t.Wasted[why] += d
	}
	t.Accepted, t.Done, t.TooLong = t.Accepted+o.Accepted, t.Done+o.Done, t.TooLong+o.TooLong
	t.Missed, t.Avoidable = t.Missed+o.Missed, t.Avoidable+o.Avoidable
	t.Crashes, t.Calls, t.Decisions = t.Crashes+o.Crashes, t.Calls+o.Calls, t.Decisions+o.Decisions
	t.MostCalls, t.MostDecisions = max(t.MostCalls, o.MostCalls), max(t.MostDecisions, o.MostDecisions)
	t.Violated += o.Violated
	t.Violations = append(t.Violations, o.Violations...)
}
