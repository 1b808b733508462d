package trials

import (
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type benchChainCommand struct {
	Rounds       int `help:"Number of rounds in the multi-round job." default:"50"`
	Jobs         int `help:"Number of jobs in the chain." default:"1000"`
	Coordinators int `help:"Number of coordinators." default:"1" range:"1 to 7" unit:"coordinators"`
}

// Help is printed below the flags.
func (*benchChainCommand) Help() string {
	return `Example:

    sheaf-lab bench chain --jobs 100 --json

Starts coordinators and two volunteers as local processes. Both volunteers run every task, and the tasks do almost no work. The first test is a job with rounds: it measures the delay from the last required result of one round to the first result of the next. The second is a directory of jobs, each depending on the previous job. Both figures include starting, running and reporting a task, so the cluster's own overhead is smaller.`
}

const (
	chainVolunteers = 2                // as many as a task needs
	trailEvery      = time.Millisecond // the clock's grain: trails have no times

	smallStep = `project: chain
program: ../examples/primes/count.wasm
args: [0, 100]
limits: {work: 1G, memory: 4MiB, output: 1KiB}
`
	roundsKeys = `split: {range: {to: 2, step: 1}}
reduce: {program: ../examples/primes/count.wasm, args: [0, 100]}
rounds: %d
`
)

// Run measures.
func (c *benchChainCommand) Run(a *terminal.Terminal) error { return conduct(a, c.measure) }

func (c *benchChainCommand) measure(t *trial) {
	must(terminal.InRange("--rounds", int64(c.Rounds), 2, task.MaxRounds, "rounds"))
	must(terminal.InRange("--jobs", int64(c.Jobs), 1, task.MaxSteps, "jobs"))
	f := t.newCluster(c.Coordinators)
	for i := range chainVolunteers {
		f.addVolunteer(fmt.Sprint("volunteer-", i+1))
	}

	t.Say("Timing the pauses between %d rounds.", c.Rounds)
	f.write("rounds/job.yaml", fmt.Appendf(nil, smallStep+roundsKeys, c.Rounds))
	pauses := f.pauses(f.submitFile("rounds"), uint32(c.Rounds))
	t.record("pause_median_s", figures.Median(pauses), "from the last required result of a round to the first result of the next")
	t.record("pause_longest_s", slices.Max(pauses), "")

	t.Say("Timing a chain of %s.", terminal.Plural(c.Jobs, "job"))
	f.write("steps/0.yaml", []byte(smallStep))
	for i := 1; i < c.Jobs; i++ {
		f.write(fmt.Sprintf("steps/%d.yaml", i), fmt.Appendf(nil, smallStep+"after: %d\n", i-1))
	}
	job := f.awaitChain(f.submitFile("steps"))
	t.record("per_job_s", float64(job.Finished-job.Submitted)/1000/float64(c.Jobs), "for each job, including its task")
}

// awaitChain waits for a chain to succeed, as long as one of its jobs finishes each minute.
func (c *cluster) awaitChain(id task.JobID) protocol.JobView {
	job := protocol.JobView{State: "running"}
	for finished := 0; job.State == "running"; {
		c.await(time.Minute, "the next job in the chain to finish", func() bool {
			c.sleep(time.Second) // asking must not slow the chain down
			must(c.Any(protocol.JobPath(id), &job))
			return job.State != "running" || job.Chain.Rounds > finished
		})
		if job.State == "running" {
			finished = job.Chain.Rounds
		}
	}
	return c.awaitDone(time.Minute, id)
}

// roundTimes are when volunteers heard that their results of a round were accepted.
type roundTimes struct {
	first   time.Time
	reduced []time.Time
}

// pauses follows the rounds of a job, and returns the seconds between them.
func (c *cluster) pauses(id task.JobID, rounds uint32) (seconds []float64) {
	times, trails := map[task.JobID]roundTimes{}, make([]seenTrail, len(c.Clients))
	for last := time.Now(); len(times[task.RoundID(id, 0, rounds)].reduced) < chainVolunteers; c.sleep(trailEvery) {
		for i, client := range c.Clients {
			if trails[i].note(client.Trail, times) {
				last = time.Now()
			}
		}
		if time.Since(last) > time.Minute {
			must(c.Explain(c.Clients[0], fmt.Errorf("no result arrived for a minute, in round %d", len(times))))
		}
	}
	for round := uint32(1); round < rounds; round++ {
		before, next := times[task.RoundID(id, 0, round)], times[task.RoundID(id, 0, round+1)]
		if len(before.reduced) < chainVolunteers {
			failf("round %d ended with %d reduction results, want %d", round, len(before.reduced), chainVolunteers)
		}
		seconds = append(seconds, next.first.Sub(before.reduced[chainVolunteers-1]).Seconds())
	}
	return seconds
}

// seenTrail is how much of a volunteer's trail was read.
type seenTrail struct {
	bytes int64
	lines int
}

// note gives what is new in a trail the time of now, and reports whether there is any.
func (s *seenTrail) note(path string, times map[task.JobID]roundTimes) bool {
	info, err := os.Stat(path)
	if err != nil || info.Size() == s.bytes { // there is none at first
		return false
	}
	now := time.Now()
	lines, _ := processes.ReadTrail(path)
	for _, l := range lines[min(s.lines, len(lines)):] {
		t := times[l.Job]
		if t.first.IsZero() {
			t.first = now
		}
		if l.Level > 0 && l.Accepted() {
			t.reduced = append(t.reduced, now)
		}
		times[l.Job] = t
	}
	s.bytes = info.Size()
	s.lines = len(lines)
	return true
}
