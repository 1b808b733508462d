package trials

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type benchChainCommand struct {
	Rounds       int `help:"Number of rounds in the multi-round job." default:"50"`
	Jobs         int `help:"Number of jobs in the chain." default:"1000"`
	Coordinators int `help:"Number of coordinators." default:"1"`
}

// Help is printed below the flags.
func (*benchChainCommand) Help() string {
	return `Example:

    sheaf-lab bench chain --jobs 100 --json

Starts coordinators and two volunteers as local processes. Both volunteers run every task, and the tasks do almost no work. The first test is a job with rounds: it measures the delay from the last required result of one round to the first result of the next. The second is a directory of jobs, each depending on the previous job. Both figures include starting, running and reporting a task, so the cluster's own overhead is smaller.`
}

// chainResult is the last line of --json. Times are in seconds.
type chainResult struct {
	OK           bool    `json:"ok"`
	Rounds       int     `json:"rounds"`
	Pause        float64 `json:"pause_median_s"`
	LongestPause float64 `json:"pause_longest_s"`
	Jobs         int     `json:"jobs"`
	Submission   float64 `json:"submission_s"` // to read the folder, upload, publish and submit
	PerJob       float64 `json:"per_job_s"`    // from the submission to the end, by the cluster's clock
	Coordinators int     `json:"coordinators"`
}

const (
	chainVolunteers = 2                // as many as a task needs
	chainPatience   = time.Minute      // for a chain's next result
	trailEvery      = time.Millisecond // the clock's grain: trails have no times

	smallStep = `project: chain
program: ../count.wasm
args: [0, 100]
limits: {work: 1G, memory: 4MiB, output: 1KiB}
`
	roundsKeys = `split: {range: {to: 2, step: 1}}
reduce: {program: ../count.wasm, args: [0, 100]}
rounds: %d
`
)

// Run measures.
func (c *benchChainCommand) Run(a *terminal.Terminal) error {
	if err := errors.Join(
		terminal.InRange("--rounds", int64(c.Rounds), 2, task.MaxRounds, "rounds"), terminal.InRange("--jobs", int64(c.Jobs), 1, task.MaxSteps, "jobs"),
		terminal.InRange("--coordinators", int64(c.Coordinators), 1, 7, "coordinators"),
	); err != nil {
		return err
	}
	f, remove, err := processes.Temporary(a, "", "sheaf-chain-")
	if err != nil {
		return err
	}
	defer remove()
	if err := c.prepare(a.Context, f); err != nil {
		return err
	}
	a.Say("Timing the pauses between %d rounds.", c.Rounds)
	pauses, err := c.pauses(a.Context, f)
	if err != nil {
		return err
	}
	r := chainResult{OK: true, Rounds: c.Rounds, Pause: terminal.Round(figures.Median(pauses), 3), LongestPause: terminal.Round(slices.Max(pauses), 3), Jobs: c.Jobs, Coordinators: c.Coordinators}
	a.Say("  %.3f s from the last required result of a round to the first result of the next (median); %.3f s at most", r.Pause, r.LongestPause)
	a.Say("Timing a chain of %s.", terminal.Plural(c.Jobs, "job"))
	if err := c.steps(a, f, &r); err != nil {
		return err
	}
	a.Print(r)
	a.Say("  %.3f s per job, including its task; submitting the jobs took %.2f s", r.PerJob, r.Submission)
	return nil
}

// prepare writes the job files, and starts the cluster.
func (c *benchChainCommand) prepare(ctx context.Context, f *processes.Cluster) error {
	program, err := fs.ReadFile(examples.Files(), "primes/count.wasm")
	write := func(name, text string) {
		path := filepath.Join(f.Dir, name)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644))
	}
	write("count.wasm", string(program))
	write("rounds/job.yaml", smallStep+fmt.Sprintf(roundsKeys, c.Rounds))
	write("steps/0.yaml", smallStep)
	for i := 1; i < c.Jobs; i++ {
		write(fmt.Sprintf("steps/%d.yaml", i), fmt.Sprintf("%safter: %d\n", smallStep, i-1))
	}
	if err == nil {
		err = f.AddCoordinators(ctx, c.Coordinators)
	}
	for i := 0; i < chainVolunteers && err == nil; i++ {
		_, err = f.AddClient(fmt.Sprintf("volunteer-%d", i+1), "--cores", "1")
	}
	return err
}

// roundTimes are when volunteers heard that their results of a round were accepted.
type roundTimes struct {
	first   time.Time
	reduced []time.Time
}

// pauses runs the rounds, and gives the seconds between them.
func (c *benchChainCommand) pauses(ctx context.Context, f *processes.Cluster) (seconds []float64, err error) {
	id, err := f.SubmitJob(ctx, "rounds", filepath.Join(f.Dir, "publisher.key"))
	if err != nil {
		return nil, err
	}
	times, trails := map[task.JobID]roundTimes{}, make([]seenTrail, len(f.Clients))
	for last := time.Now(); len(times[task.RoundID(id, 0, uint32(c.Rounds))].reduced) < chainVolunteers; time.Sleep(trailEvery) {
		for i, client := range f.Clients {
			if trails[i].note(client.Trail, times) {
				last = time.Now()
			}
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		} else if time.Since(last) > chainPatience {
			return nil, f.Explain(f.Clients[0], fmt.Errorf("no result arrived for a minute, in round %d", len(times)))
		}
	}
	for round := uint32(1); round < uint32(c.Rounds); round++ {
		before, next := times[task.RoundID(id, 0, round)], times[task.RoundID(id, 0, round+1)]
		if len(before.reduced) < chainVolunteers {
			return nil, fmt.Errorf("round %d ended with %d reduction results, want %d", round, len(before.reduced), chainVolunteers)
		}
		seconds = append(seconds, next.first.Sub(before.reduced[chainVolunteers-1]).Seconds())
	}
	return seconds, nil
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
		if l.Level > 0 && l.Failure == "" && l.Ack == protocol.AckAccepted.String() {
			t.reduced = append(t.reduced, now)
		}
		times[l.Job] = t
	}
	s.bytes, s.lines = info.Size(), len(lines)
	return true
}

// steps runs the folder of jobs.
func (c *benchChainCommand) steps(a *terminal.Terminal, f *processes.Cluster, r *chainResult) error {
	began := time.Now()
	id, err := f.SubmitJob(a.Context, "steps", filepath.Join(f.Dir, "publisher.key"))
	if err != nil {
		return err
	}
	r.Submission = terminal.Round(time.Since(began).Seconds(), 2)
	draw, end := a.Progress()
	defer end()
	for done, moved := 0, time.Now(); time.Since(moved) < chainPatience; {
		select {
		case <-a.Context.Done():
			return a.Context.Err()
		case <-time.After(time.Second):
		}
		var j protocol.JobView
		switch err := f.Any(protocol.JobPath(id), &j); {
		case err != nil:
			return err
		case j.State == "done":
			r.PerJob = terminal.Round(float64(j.Finished-j.Submitted)/1000/float64(c.Jobs), 3)
			return nil
		case j.State != "running":
			return fmt.Errorf("the chain is %s. %s", j.State, j.WaitsFor)
		case j.Chain.Rounds > done:
			done, moved = j.Chain.Rounds, time.Now()
		}
		draw(uint64(done), uint64(c.Jobs))
	}
	return f.Explain(f.Clients[0], errors.New("no job in the chain has finished in the last minute"))
}
