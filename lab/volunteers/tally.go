package volunteers

import "time"

// Tally is what became of a machine, or of many.
type Tally struct {
	Machines int

	Free     Span  // that cores might compute
	Computed Span  // that they did
	Wasted   Span  // of that: lost for want of a checkpoint, given back, or no longer needed
	Carbon   int64 // seconds of that, each as often as a kWh cost grams of CO2e then

	Done              int // tasks
	TooLong           int // that were given back since they would not have been done in time
	Missed, Avoidable int // deadlines; avoidable: the machine could have met them
	Crashes           int

	Violated   int      // how often something was not as it must be
	Violations []string // the first of them, of each machine
}

// Span is a time in milliseconds: a thousand machines live longer together than a time.Duration can
// say.
type Span int64

// Hours are those of a span.
func (s Span) Hours() float64 { return float64(s) / 3.6e6 }

func spanOf(d time.Duration) Span { return Span(d / time.Millisecond) }

// acknowledge takes a report.
func (m *machine) acknowledge(w *work) {
	wasted := w.spent
	if !w.failed && !w.useless(m.now) {
		m.tally.Done++
		wasted -= w.need
	}
	m.tally.Wasted += spanOf(wasted)
}

// Grams is what a kWh cost on average, in CO2e, while cores computed; 0: nobody said.
func (t *Tally) Grams() float64 { return float64(t.Carbon) * 1000 / float64(max(t.Computed, 1)) }

// Add adds another tally.
func (t *Tally) Add(o *Tally) {
	t.Machines += o.Machines
	t.Free += o.Free
	t.Computed += o.Computed
	t.Wasted += o.Wasted
	t.Carbon += o.Carbon
	t.Done += o.Done
	t.TooLong += o.TooLong
	t.Missed += o.Missed
	t.Avoidable += o.Avoidable
	t.Crashes += o.Crashes
	t.Violated += o.Violated
	t.Violations = append(t.Violations, o.Violations...)
}
