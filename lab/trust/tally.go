package trust

// tally counts what the harness sees, and knows which results are right.
type tally struct {
	executions uint64
	begun      uint64 // tasks that have a result
	released   uint64 // tasks with a result
	failed     uint64 // tasks that ended without
	wrong      uint64 // of the released
	abandoned  uint64
	gaveBack   uint64
	violations uint64
	lag        float64  // executions between a task's first result and its release, over all releases
	first      []uint64 // by task: how many executions there were after its first one; 0: none yet
	final      []end    // by task
	voted      []uint64 // released tasks at which a result has lost a vote
	back       answer   // room for what is returned now
}

// end is what is final of a task.
type end uint8

const (
	endNone end = iota
	endRight
	endWrong
	endFailed
)

func newTally(tasks int) tally {
	return tally{first: make([]uint64, tasks), final: make([]end, tasks)}
}

// executed counts a result that was computed.
func (t *tally) executed(i uint64) {
	t.executions++
	if t.first[i] == 0 {
		t.first[i] = t.executions
		t.begun++
	}
}

// release notes what was made final of a task.
func (t *tally) release(i uint64, e end) {
	t.final[i] = e
	switch e {
	case endFailed:
		t.failed++
		return
	case endWrong:
		t.wrong++
	case endNone, endRight:
	}
	t.released++
	t.lag += float64(t.executions - t.first[i])
}

// correct notes an erratum.
func (t *tally) correct(i uint64, right bool) {
	if t.final[i] == endWrong {
		t.wrong--
	}
	t.final[i] = endRight
	if !right {
		t.final[i] = endWrong
		t.wrong++
	}
}

// releasedSome is called after each release of some tasks together.
func (t *tally) releasedSome(epsilon float64) {
	if float64(t.wrong) > epsilon*float64(t.released) {
		t.violations++
	}
}
