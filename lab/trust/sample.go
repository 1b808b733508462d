package trust

import (
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// size returns how many tasks the sample of a round has at least, and how many if there is time.
func (c *cluster) size(round validation.Round) (floor, wanted uint64) {
	s, tasks := c.world.scenario, uint64(c.world.scenario.Tasks)
	if s.Check.Kind == Bound || s.Publisher.Sample == BoundSample {
		floor = round.SampleFor(tasks, s.bound())
		return floor, floor
	}
	return round.Grown(tasks, validation.FloorSample(tasks)), round.Grown(tasks, validation.DefaultSample(tasks))
}

// sample compares a round's sample with the results. It returns what that shows, and the tasks that it has proved wrong.
func (c *cluster) sample(round validation.Round) (protocol.Statement, []uint64) {
	p, tasks := &c.publisher, uint64(c.world.scenario.Tasks)
	floor, wanted := c.size(round)
	drawn := c.drawFrom(tasks, wanted)
	c.precompute(drawn)
	required := slices.Concat(p.suspects, drawn[:floor])
	targets := choose(slices.Concat(c.voted(), c.extremes()), required, validation.Targeted(wanted))
	extra, wrong := c.compare(slices.Concat(p.suspects, targets, drawn[:floor]), drawn[floor:])

	s := protocol.Statement{State: protocol.SampleRefuted, Tasks: tasks, WrongAtMost: tasks, Failed: uint8(round)}
	if len(wrong) > 0 {
		s.Failed++
		return s, c.confirm(wrong)
	}
	s.Sample, s.Errata = floor+extra, c.State.Trust.Errata(c.stage()) > 0
	s.Targeted = uint64(len(choose(targets, drawn[:s.Sample], tasks)))
	s.WrongAtMost = round.WrongAtMost(tasks, s.Sample)
	s.Grade()
	return s, nil
}

// drawFrom returns up to size of the numbers below n, in random order.
func (c *cluster) drawFrom(n, size uint64) (drawn []uint64) {
	for i := range validation.Draw(n, c.world.random.below) {
		if uint64(len(drawn)) == size {
			break
		}
		drawn = append(drawn, i)
	}
	return drawn
}

// precompute computes the drawn tasks that a waiting publisher has begun since its last sample.
func (c *cluster) precompute(drawn []uint64) {
	p := &c.publisher
	if p.Absent {
		return
	}
	most := p.runs + uint64(p.Cores)*uint64(1+(c.world.now-p.sampled)/meanResult)
	p.sampled = c.world.now
	for _, i := range drawn {
		if p.runs < most && !p.computed[i] {
			p.computed[i] = true
			p.runs++
		}
	}
}

// voted returns the tasks for which some volunteer has returned another result than the accepted one, in random order.
func (c *cluster) voted() (shuffled []uint64) {
	all := slices.Clone(c.world.tally.voted)
	for i := range uint64(c.world.scenario.Tasks) {
		lost := false
		c.State.Attempts(c.stage(), i, func(_ task.AttemptID, a *state.Attempt) { lost = lost || a.State == state.AttemptWrong })
		if lost {
			all = append(all, i)
		}
	}
	for k := range validation.Draw(uint64(len(all)), c.world.random.below) {
		shuffled = append(shuffled, all[k])
	}
	return shuffled
}

// extremes returns the tasks with the table's extreme rows. Liars keep their numbers plausible, so these only cost work.
func (c *cluster) extremes() (tasks []uint64) {
	for i := c.world.scenario.Tasks - 1; i >= 0 && len(tasks) < c.publisher.ExtremeRows; i-- {
		if c.isRight(uint64(i)) {
			tasks = append(tasks, uint64(i))
		}
	}
	return tasks
}

// choose returns the first candidates that are not taken yet, up to an allowance.
func choose(candidates, taken []uint64, allowance uint64) (chosen []uint64) {
	seen := map[uint64]bool{}
	for _, i := range taken {
		seen[i] = true
	}
	for _, i := range candidates {
		if !seen[i] && uint64(len(chosen)) < allowance {
			seen[i] = true
			chosen = append(chosen, i)
		}
	}
	return chosen
}

// compare goes through the required tasks, and then begins optional ones for as long as there is time. It returns how
// many of those count, and the mismatches. Once the sample has failed, no task is required any more.
func (c *cluster) compare(required, optional []uint64) (extra uint64, wrong []uint64) {
	p, takes := &c.publisher, c.world.scenario.TaskSeconds
	budget, failed := sampleSeconds(c.age()), math.Inf(1)
	begun, skipped := 0, false
	for k, i := range slices.Concat(required, optional) {
		now := float64(begun/p.Cores) * takes
		if !p.computed[i] && now >= budget && (k >= len(required) || now >= failed) {
			skipped = true
			continue
		}
		if !p.computed[i] {
			p.computed[i] = true
			begun++
			now += takes
		}
		if !c.isRight(i) && len(wrong) < protocol.MaxRulings && !slices.Contains(wrong, i) {
			wrong, failed = append(wrong, i), min(failed, now)
		}
		if k >= len(required) && !skipped {
			extra++
		}
	}
	p.runs += uint64(begun)
	p.spent += math.Ceil(float64(begun)/float64(p.Cores)) * takes
	return extra, wrong
}

// confirm repeats the mismatches that can begin within the least time budget, and returns them. Only these are reported.
// The product also repeats one for each further account, so it can heal in fewer rounds.
func (c *cluster) confirm(wrong []uint64) []uint64 {
	p := &c.publisher
	each := math.Ceil(sampleSeconds(0) / c.world.scenario.TaskSeconds)
	wrong = wrong[:min(len(wrong), p.Cores*int(each))]
	p.runs += uint64(len(wrong))
	return wrong
}

// age returns how many seconds the job has taken, if its tasks take Scenario.TaskSeconds.
func (c *cluster) age() float64 {
	perMilli := c.world.scenario.TaskSeconds / float64(meanResult)
	if j, _ := c.State.Job(c.job); !c.running() {
		return float64(j.Finished-j.Submitted) * perMilli
	}
	return float64(c.world.now)*perMilli + c.publisher.spent
}

func sampleSeconds(age float64) float64 {
	return float64(validation.SampleTime(task.Millis(age*1000))) / 1000
}

// isRight reports whether a task has the right result. A task that has failed would succeed on the publisher's machine.
func (c *cluster) isRight(i uint64) bool {
	t, ok := c.State.Task(c.stage(), i)
	if !ok {
		return c.world.tally.final[i] == endRight
	}
	return t.State == state.TaskAccepted && valueOf(&c.State.AcceptedResult(t).Output) == 0
}
