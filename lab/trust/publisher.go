package trust

import (
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// publisher waits for the job, and does what package referee does on a real machine: it settles disputes within a budget,
// and samples enough tasks to show the scenario's bound. Its computing takes no virtual time.
type publisher struct {
	key      task.Key
	number   uint64 // of its last request
	attended task.Millis

	runs     uint64          // of tasks, including repeated ones
	computed map[uint64]bool // the tasks of all samples so far
	disputes uint64
	suspects []uint64 // tasks that had a wrong result in an earlier sample

	samples     validation.Round // how many it has compared
	certificate protocol.Certificate
}

func (c *cluster) request() state.Request {
	c.publisher.number++
	return state.Request{Key: c.publisher.key, Session: 1, Opened: c.Now(), Number: c.publisher.number}
}

// attend renews the publisher's attendance before it runs out.
func (c *cluster) attend() error {
	if c.world.scenario.Unattended || c.Now() < c.publisher.attended+protocol.MaxStay/2 {
		return nil
	}
	c.publisher.attended = c.Now()
	j, _ := c.State.Job(c.job)
	_, err := c.Apply(&state.Attend{Request: c.request(), Attend: protocol.Attend{Scope: protocol.Scope{Job: j.ID}, Stay: protocol.MaxStay}})
	return err
}

// publish does whatever waits for the publisher, and reports whether there was anything.
func (c *cluster) publish() (busy bool, err error) {
	j, _ := c.State.Job(c.job)
	stage := c.State.CurrentStage(c.job)
	if c.world.scenario.Unattended || j.State != state.JobRunning || c.State.Stage(stage).Sampling.Certificate != nil {
		return false, nil
	}
	if i, disputed := c.State.Work.Waiting(stage, 0, validation.Settles); disputed {
		p, ruling := &c.publisher, protocol.Ruling{Index: i}
		if p.disputes < validation.DisputeBudget(uint64(c.world.scenario.Tasks)) {
			p.disputes, p.runs, ruling = p.disputes+1, p.runs+2, rightRuling(i) // a ruling is always repeated first
		}
		return true, c.rule(0, ruling)
	}
	if !c.State.Work.Complete(stage) {
		return false, nil
	}
	return true, c.sample(stage)
}

func rightRuling(i uint64) protocol.Ruling {
	return protocol.Ruling{Index: i, Outcome: protocol.Outcome{Output: outputOf(i, 0)}, Work: resultWork}
}

func (c *cluster) rule(round validation.Round, rulings ...protocol.Ruling) error {
	j, _ := c.State.Job(c.job)
	_, err := c.Apply(&state.Rule{Request: c.request(), Rule: protocol.Rule{Job: j.ID, Round: uint8(round), Arch: commonArch, Rulings: rulings}})
	return err
}

// sample compares the next round's sample with the results, and then reports its mismatches or ends the job.
func (c *cluster) sample(stage task.StageID) error {
	p, tasks := &c.publisher, uint64(c.world.scenario.Tasks)
	round := p.samples
	size := round.SampleFor(tasks, c.bound())
	p.samples++
	compared := slices.Clone(p.suspects)
	for i := range validation.Draw(tasks, c.world.random.below) {
		if uint64(len(compared)-len(p.suspects)) == size {
			break
		}
		compared = append(compared, i)
	}
	var rulings []protocol.Ruling
	final := false // a wrong result has been released, and the simulation has no errata
	for _, i := range compared {
		if !p.computed[i] {
			p.computed[i], p.runs = true, p.runs+1
		}
		if len(rulings) < protocol.MaxRulings && !c.isRight(stage, i) && !slices.Contains(rulings, rightRuling(i)) {
			rulings, p.runs, final = append(rulings, rightRuling(i)), p.runs+1, final || c.State.TaskReleased(stage, i)
			p.suspects = append(p.suspects, i)
		}
	}
	switch {
	case len(rulings) == 0:
		p.certificate = protocol.Certificate{Sample: size, Round: uint8(round)}
	case round < validation.LastRound && !final:
		return c.rule(round+1, rulings...)
	default:
		p.certificate = protocol.Certificate{Refuted: true}
	}
	j, _ := c.State.Job(c.job)
	end := protocol.EndSample{Job: j.ID, Reopened: c.State.Stage(stage).Sampling.Reopened, Certificate: p.certificate}
	_, err := c.Apply(&state.EndSample{Request: c.request(), Sample: end})
	return err
}

// isRight reports whether a task has the right result. A task that has failed would succeed on the publisher's machine.
func (c *cluster) isRight(stage task.StageID, i uint64) bool {
	t, ok := c.State.Task(stage, i)
	if !ok {
		return c.world.tally.final[i] == endRight
	}
	return t.State == state.TaskAccepted && valueOf(&c.State.AcceptedResult(t).Output) == 0
}
