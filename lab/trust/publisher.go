package trust

import (
	"context"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// owner is the Publisher at work. It does what package referee does on a real machine: it settles disputes, samples
// the job (sample.go), and has wrong results replaced or corrected. The cluster's clock stands still meanwhile.
type owner struct {
	Publisher
	key      task.Key
	number   uint64 // of its last request
	attended task.Millis

	runs     uint64          // of tasks, including repeated ones
	computed map[uint64]bool // the tasks whose right results it has
	disputes uint64
	suspects []uint64 // tasks that had a wrong result in an earlier sample, in ascending order

	samples   validation.Round // how many it has compared
	sampled   moment           // when it compared the last one
	spent     float64          // seconds that they took
	errata    uint64           // that the last one has met
	ended     bool             // it draws no further sample
	statement protocol.Statement
}

func (c *cluster) request() state.Request {
	c.publisher.number++
	return state.Request{Key: c.publisher.key, Session: 1, Opened: c.Now(), Number: c.publisher.number}
}

func (c *cluster) running() bool {
	j, _ := c.State.Job(c.job)
	return j.State == state.JobRunning
}

// present reports whether the publisher is the job's referee now.
func (c *cluster) present() bool {
	return !c.publisher.ended && (!c.publisher.Absent || !c.running())
}

// attend renews the publisher's attendance before it runs out.
func (c *cluster) attend() error {
	if c.Now() < c.publisher.attended+protocol.MaxStay/2 || !c.present() {
		return nil
	}
	c.publisher.attended = c.Now()
	j, _ := c.State.Job(c.job)
	_, err := c.Apply(&state.Attend{Request: c.request(), Attend: protocol.Attend{Scope: protocol.Scope{Job: j.ID}, Stay: protocol.MaxStay}})
	return err
}

// publish does whatever waits for the publisher, and reports whether there was anything.
func (c *cluster) publish(ctx context.Context) (busy bool, err error) {
	if !c.present() {
		return false, nil
	}
	if j, _ := c.State.Job(c.job); j.Exam != 0 {
		return c.settle(j.Exam)
	}
	if busy, err := c.settle(c.job); busy {
		return true, err
	}
	_, _, unsealed := c.State.NextSealable(0, 0)
	if unsealed || !c.State.Work.Complete(c.stage()) || c.State.Trust.Revising(c.job) {
		return false, nil
	}
	if p := &c.publisher; p.Absent && p.samples > 0 && c.State.Trust.Errata(c.stage()) == p.errata {
		p.ended = true // nobody has computed the errata
		return true, nil
	}
	return true, c.certify(ctx)
}

// settle rules on a disputed task of the job, or of an examination for errata, and reports whether there was one.
func (c *cluster) settle(job task.JobNumber) (busy bool, err error) {
	stage := c.State.CurrentStage(job)
	k, disputed := c.State.Work.Waiting(stage, 0, validation.Settles)
	if !disputed {
		return false, nil
	}
	p, ruling := &c.publisher, protocol.Ruling{}
	if job != c.job || p.disputes < validation.DisputeBudget(uint64(c.world.scenario.Tasks)) {
		i := c.origin(stage, k)
		p.disputes++
		p.runs += 2 // a ruling is always repeated first
		ruling = rightRuling(i)
		if job == c.job { // an examination has a record of its own
			p.computed[i] = true
		}
	}
	ruling.Index = k
	_, err = c.Apply(c.rule(job, 0, ruling))
	return true, err
}

func rightRuling(i uint64) protocol.Ruling {
	return protocol.Ruling{Index: i, Outcome: protocol.Outcome{Output: outputOf(i, 0)}, Work: resultWork}
}

func (c *cluster) rule(job task.JobNumber, round validation.Round, rulings ...protocol.Ruling) *state.Rule {
	j, _ := c.State.Job(job)
	return &state.Rule{Request: c.request(), Rule: protocol.Rule{Job: j.ID, Round: uint8(round), Arch: commonArch, Rulings: rulings}}
}

// certify compares the next round's sample with the results, and then reports its mismatches or ends the sampling.
func (c *cluster) certify(ctx context.Context) error {
	p, stage := &c.publisher, c.stage()
	round := p.samples
	statement, wrong := c.sample(round)
	p.samples, p.statement, p.errata = round+1, statement, c.State.Trust.Errata(stage)
	p.suspects = slices.Compact(slices.Sorted(slices.Values(append(p.suspects, wrong...))))

	heals := len(wrong) > 0 && round < validation.LastRound
	for _, i := range wrong { // only the largest jobs have final results while their publisher waits
		heals = heals && (p.Absent || !c.State.TaskReleased(stage, i))
	}
	if heals {
		return c.reportWrong(ctx, round+1, wrong)
	}
	p.ended = true
	j, _ := c.State.Job(c.job)
	end := protocol.EndSample{Job: j.ID, Reopened: c.State.Stage(stage).Sampling.Reopened}
	end.Certificate = protocol.Certificate{Sample: statement.Sample, Round: uint8(round), Refuted: len(wrong) > 0}
	_, err := c.Apply(&state.EndSample{Request: c.request(), Sample: end})
	return err
}

// reportWrong sends the rulings on a sample's mismatches. Like a leader, it adds who has returned the final ones.
func (c *cluster) reportWrong(ctx context.Context, round validation.Round, wrong []uint64) error {
	command := c.rule(c.job, round)
	for _, i := range wrong {
		command.Rule.Rulings = append(command.Rule.Rulings, rightRuling(i))
		if c.world.tally.final[i] != endWrong {
			continue
		}
		sheaf, err := c.Archive.Chunk(ctx, c.stage(), i/state.ChunkTasks)
		if err != nil {
			return err
		}
		final := state.FinalResult{Index: i, Output: sheaf.Task(i).Result.Output}
		for _, a := range sheaf.Task(i).Attempts {
			if a.End.Right() {
				final.Hosts = append(final.Hosts, sheaf.Hosts[a.Host])
			}
		}
		command.Final = append(command.Final, final)
	}
	_, err := c.Apply(command)
	return err
}
