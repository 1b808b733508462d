package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// Chain is a chain on this machine. Its folder is its memory: a job that is there already is not computed again.
type Chain struct {
	Folder *publisher.ChainFolder
	Stop   *task.Stop // why Run could not go on; nil where it could

	plan     *publisher.ChainPlan
	journals string
	passing  bool                            // nobody has asked for the folder
	noResume bool                            // the results of an interrupted job are deleted
	ends     map[string]*publisher.JobFolder // the last job of each step so far
}

// Round is a job of a chain.
type Round struct {
	Step   *task.Step
	Number uint32 // from 1
	Reused bool   // it was in the folder already

	*publisher.JobFolder // nil until it has ended
}

// Watcher hears how far a chain is, from one goroutine at a time.
type Watcher struct {
	Task  func(r Round, done, all uint64) // a task has ended
	Round func(r Round) error             // a job has
}

// OpenChain prepares a chain without links to other jobs, and claims the folder dir. Where that is "", it takes one
// below journals, which gets only the reductions of rounds that have one.
func OpenChain(plan *publisher.ChainPlan, journals, dir string) (c *Chain, err error) {
	for i := range plan.Chain.Steps {
		computeOnce(&plan.Chain.Steps[i].Job)
	}
	c = &Chain{plan: plan, journals: journals, passing: dir == "", ends: map[string]*publisher.JobFolder{}}
	m := publisher.ChainManifest{Project: cmp.Or(plan.Project, "local")}
	id := task.Sum(protocol.EncodeChain(&plan.Chain))
	copy(m.Chain[:], id[:])
	if c.passing {
		dir = filepath.Join(journals, chainPrefix+task.Sum([]byte(m.Project+"/"+plan.Chain.Name)).Short())
	}
	if err := os.MkdirAll(journals, 0o700); err != nil {
		return nil, fmt.Errorf("cannot store results in %s: %w", journals, err)
	}
	c.Folder, err = publisher.CreateChainFolder(dir, m, &plan.Chain)
	if c.passing && errors.Is(err, publisher.ErrFolder) { // another run has it, or it is damaged
		if dir, err = os.MkdirTemp(journals, chainPrefix); err == nil {
			c.Folder, err = publisher.CreateChainFolder(dir, m, &plan.Chain)
		}
	}
	return c, err
}

// chainPrefix begins the names of chains' folders among journals.
const chainPrefix = "chain-"

// Close gives the folder up. One that nobody has asked for is removed, unless it is to be kept.
func (c *Chain) Close(keep bool) error {
	c.Folder.Close()
	if c.passing && !keep {
		return os.RemoveAll(c.Folder.Dir)
	}
	return nil
}

// Run computes one job after another, so many tasks at a time, until the chain is done or has stopped.
func (c *Chain) Run(ctx context.Context, runner sandbox.Runner, cores int, w Watcher) error {
	roots := make([][]task.RoundRoots, len(c.plan.Chain.Steps))
	for i := range roots {
		s := &c.plan.Chain.Steps[i]
		for r, more := (Round{Step: s, Number: 1}), true; more; r = (Round{Step: s, Number: r.Number + 1}) {
			plan := c.next(i, r.Number)
			if c.Stop != nil {
				return c.Folder.Finish(ctx, "stopped", task.Digest{})
			}
			dir := c.Folder.JobDir(i, r.Number)
			var err error
			r.Reused = holds(ctx, dir, plan)
			if !r.Reused {
				err = c.compute(ctx, runner, cores, plan, dir, r, w)
			}
			if err == nil {
				r.JobFolder, err = publisher.ReadJobFolder(dir)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", r, err)
			}
			c.Folder.Add(i, publisher.ManifestRound{Job: r.Manifest.Job})
			if err := w.Round(r); err != nil {
				return err
			}
			c.ends[s.Name], roots[i] = r.JobFolder, append(roots[i], r.Roots())
			more = c.goesOn(r)
			if c.Stop != nil {
				return c.Folder.Finish(ctx, "stopped", task.Digest{})
			}
		}
	}
	return c.Folder.Finish(ctx, "done", task.ChainRoot(roots))
}

// Status returns the chain's progress. While Run is active, only a Watcher may call it.
func (c *Chain) Status() publisher.Status {
	m := &c.Folder.Manifest
	v := protocol.JobView{Job: m.Chain, Name: m.Name, Project: m.Project, State: m.State, ResultRoot: m.ResultRoot, Chain: &protocol.ChainView{AllSteps: len(m.Steps)}}
	for i, s := range c.Folder.Chain.Steps {
		v.Chain.Rounds += len(m.Steps[i].Rounds)
		v.Chain.MaxRounds += int(max(1, s.Rounds))
	}
	if c.Stop != nil {
		v.SetStop(c.Stop)
	}
	return publisher.StatusOf(v)
}

// LastJob returns the latest finished job of a step, or nil.
func (c *Chain) LastJob(step string) *publisher.JobFolder { return c.ends[step] }

// FailedFinalStep returns the first of publisher.FinalSteps that has failed tasks, or "".
func (c *Chain) FailedFinalStep() string {
	for _, step := range publisher.FinalSteps(c.Folder.Chain) {
		if job := c.ends[step]; job != nil && job.Failure != "" {
			return step
		}
	}
	return ""
}

// String names the job for people.
func (r Round) String() string {
	if r.Step.Rounds == 0 {
		return r.Step.Name
	}
	return fmt.Sprintf("round %d of %s", r.Number, r.Step.Name)
}

// goesOn reports whether another round follows one that has ended, or sets Stop.
func (c *Chain) goesOn(r Round) bool {
	stop := func(cause task.StopCause) { c.Stop = &task.Stop{Cause: cause, Step: r.Step.Name, Round: r.Number} }
	switch {
	case r.Step.Rounds == 0:
	case r.Failure != "":
		stop(task.StopRoundFailed)
	case r.Result().Empty():
		stop(task.StopNothing)
	case r.Result().Enough():
	case r.Number < r.Step.Rounds:
		return true
	case r.Step.UntilEnough:
		stop(task.StopNeverEnough)
	}
	return false
}

// next plans a job with the results that it reads, or sets Stop.
func (c *Chain) next(step int, round uint32) *publisher.Plan {
	s := &c.plan.Chain.Steps[step]
	links := s.After
	if round > 1 {
		links = append(slices.Clip(links), task.Link{Name: task.PreviousRound})
	}
	var results []task.Input
	var blobs []publisher.Blob
	for _, l := range links {
		from, stop := c.ends[l.Name], task.Stop{Step: s.Name, Source: l.Name}
		if l.Name == task.PreviousRound {
			from, stop = c.ends[s.Name], task.Stop{Step: s.Name, Round: round - 1}
		}
		result := from.Result()
		files := result.ResultFiles(l.Name)
		results = append(results, files...)
		switch err := cmp.Or(result.Check(), protocol.CheckRound(s, round, results)); {
		case from.Failure != "" && !s.Partial:
			stop.Cause = task.StopSourceFailed
		case err != nil:
			stop.Cause, stop.Detail = task.StopTooLarge, err.Error()
		case len(files) == 0:
			stop.Cause = task.StopNothing
		}
		if stop.Cause != 0 {
			c.Stop = &stop
			return nil
		}
		for _, f := range files {
			blobs = append(blobs, from.Blob(f))
		}
	}
	plan := c.plan.Round(step, round, results)
	plan.Blobs = append(plan.Blobs, blobs...)
	return plan
}

// holds reports whether a folder has all results of a job, undamaged. A task that ran out of time may do better now.
func holds(ctx context.Context, dir string, plan *publisher.Plan) bool {
	r, err := publisher.Verify(ctx, dir, publisher.VerifyOptions{})
	return err == nil && r.Manifest.Complete() && r.Manifest.SpecDigest == task.Sum(protocol.EncodeSpec(&plan.Spec)) &&
		!slices.ContainsFunc(r.Manifest.Levels, func(l publisher.ManifestLevel) bool { return l.Failed > 0 })
}

func (c *Chain) compute(ctx context.Context, runner sandbox.Runner, cores int, plan *publisher.Plan, dir string, r Round, w Watcher) error {
	if ctx.Err() != nil { // the results in dir may be good: checking them was interrupted
		return ctx.Err()
	}
	if err := c.Folder.Discard(dir); err != nil {
		return err
	}
	job, err := Open(plan, c.journals)
	if err != nil {
		return err
	}
	done, all, failed := uint64(0), uint64(len(slices.Concat(job.Results...))), false
	err = job.Run(ctx, runner, cores, func(_ uint8, _ uint64, ended *Result) error {
		done, failed = done+1, failed || ended.Exit != 0
		w.Task(r, done, all)
		return nil
	})
	if err == nil {
		little := c.passing && r.Step.Rounds > 0 && job.Spec.Reduce != nil && !failed
		_, err = publisher.Fetch(ctx, source{job: job}, job.ID, dir, publisher.FetchOptions{OnlyReduced: little})
	}
	job.Keep = err != nil && !c.noResume
	return errors.Join(err, job.Close())
}
