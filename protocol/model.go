package protocol

import (
	"cmp"

	"github.com/sheafgrid/sheaf/task"
)

// Model is what tasks with tensors need. It is zero for other tasks.
type Model struct {
	Tensors uint64 // the part of Needs.Memory that a card can take over
	Card    uint64 // the bytes that a card needs for it, at least half as many; 0: no card will do
	Work    uint64 // expected of each task; 0 if unknown
	Millis  uint64 // that a task may take

	Tasks, Runs uint64 // for ReachView.Seconds; the runs include repeats
}

// ModelOf returns the Model of a level of a job.
func ModelOf(spec *task.JobSpec, level uint8) Model {
	if level > 0 {
		return Model{}
	}
	return modelOf(spec.Limits, spec.Forecast, spec.Setup)
}

// Model returns the Model by which the attempt's host was chosen.
func (a *Attempt) Model() Model { return modelOf(a.Task.Limits, a.Forecast, a.Task.Setup) }

func modelOf(l task.Limits, f task.Forecast, setup *task.Setup) Model {
	if l.Tensors == 0 {
		return Model{}
	}
	m := Model{Tensors: l.Tensors, Work: min(f.Work, l.Work), Millis: uint64(min(l.Wall, l.Deadline))}
	if setup.OrZero().Archive == "" { // a card cannot read its files
		m.Card = l.Tensors - min(f.Packed, l.Tensors/2)
	}
	return m
}

func (m *Model) parameters() map[string]*uint64 {
	return map[string]*uint64{"tensors": &m.Tensors, "card": &m.Card, "work": &m.Work, "millis": &m.Millis, "tasks": &m.Tasks, "runs": &m.Runs}
}

// Hardware is what a machine says of itself in an Exchange. The zero value stands for a usual core.
type Hardware struct {
	MatrixSpeed, CardSpeed uint32
	CardMemory             uint64
	CardShared             bool
}

const (
	usualMatrixSpeed = 85

	// The operations that a unit of a model's work takes. That of a large product takes 32, but a CPU is quicker at the
	// rest of a model, and a card reaches only a third of its speed.
	cpuOperations  = 24
	cardOperations = 3 * 32
)

// OnCard reports whether the model fits on a machine's card.
func (m *Model) OnCard(h Hardware) bool { return m.Card > 0 && m.Card <= h.CardMemory }

// Beside returns how much of a task's memory a machine must offer beside its card.
func (m *Model) Beside(h Hardware, memory uint64) uint64 {
	if m.OnCard(h) && !h.CardShared {
		return memory - min(memory, m.Tensors)
	}
	return memory
}

// Speed returns a machine's speed at the model, on the scale of MatrixSpeed.
func (m *Model) Speed(h Hardware) uint32 {
	if m.OnCard(h) {
		return max(h.MatrixSpeed, h.CardSpeed/(cardOperations/cpuOperations))
	}
	return h.MatrixSpeed
}

// Takes returns how long a task is expected to take a machine.
func (m *Model) Takes(h Hardware) task.Millis {
	workPerMilli := uint64(cmp.Or(m.Speed(h), usualMatrixSpeed)) * 1_000_000 / cpuOperations
	return task.Millis(m.Work / workPerMilli)
}

// TooSlow reports whether a task would take a machine over half of its time.
func (m *Model) TooSlow(h Hardware) bool { return 2*uint64(m.Takes(h)) > m.Millis }
