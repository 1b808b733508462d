package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/protocol/rounds"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// Chain is a chain on this machine. Its folder is its memory: a job that is there already is not computed again.
type Chain struct {
	Folder *publisher.ChainFolder
	Stop   *task.Stop // why Run could not go on; nil where it could

	plan    *publisher.ChainPlan
	passing bool                            // nobody has asked for the folder
	private bool                            // it belongs to a Machine, so no later run can resume it
	retired bool                            // the folder is closed
	ends    map[string]*publisher.JobFolder // the last job of each step so far

	seen atomic.Pointer[publisher.ChainFolder] // lists only finished jobs, whose directories no longer change

	mu      sync.RWMutex // is held for reading while the results of current are read, so that it stays open
	current *Job         // the job after those in seen, if it is running or was interrupted
}

// Round is a job of a chain.
type Round struct {
	Step   *task.Step
	Number uint32 // from 1
	Reused bool   // it was in the folder already

	step int // the index of Step

	*publisher.JobFolder // nil until it has ended
}

// openChain claims a chain's folder. The temporary folder gets only the reductions of rounds that have one.
func openChain(plan *publisher.ChainPlan, o Options) (c *Chain, err error) {
	for i := range plan.Chain.Steps {
		computeOnce(&plan.Chain.Steps[i].Job)
	}
	c = &Chain{plan: plan, private: !o.id.IsZero(), ends: map[string]*publisher.JobFolder{}}
	sum := task.Sum(protocol.EncodeChain(&plan.Chain))
	m := publisher.ChainManifest{Chain: cmp.Or(o.id, task.JobID(sum[:])), Project: cmp.Or(plan.Project, "local")}
	m.Statement = &protocol.Statement{State: protocol.SampleLocal}
	journals, dir := userdir.Work("runs"), o.ChainDir
	if c.private {
		dir = filepath.Join(journals, chainPrefix+o.id.String())
	} else if dir == "" {
		c.passing = true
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
	if err == nil {
		c.publish()
	}
	return c, err
}

// publish lets other goroutines see the jobs that have ended.
func (c *Chain) publish() {
	folder := *c.Folder
	folder.Manifest.Steps = slices.Clone(folder.Manifest.Steps)
	c.seen.Store(&folder)
}

// add records that a job has ended. From then on, its results are read from its directory.
func (c *Chain) add(r Round) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Folder.Add(r.step, publisher.ManifestRound{Job: r.Manifest.Job})
	c.publish()
	return c.closeCurrent(false)
}

// closeCurrent closes the current job, if there is one. The caller holds mu.
func (c *Chain) closeCurrent(keep bool) (err error) {
	if c.current != nil {
		err = c.current.Close(keep)
		c.current = nil
	}
	return err
}

// chainPrefix begins the names of chains' folders among journals.
const chainPrefix = "chain-"

// Close gives the folder up. One that nobody has asked for is removed, unless it is to be kept.
func (c *Chain) Close(keep bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.closeCurrent(!c.private) // a later run can resume an interrupted job
	if !c.retired {
		c.Folder.Close()
	}
	if (c.passing || c.private) && !keep {
		err = errors.Join(err, removeWorkDir(c.Folder.Dir))
	}
	return err
}

func (c *Chain) retire(err error) error {
	c.Folder.Close()
	c.retired = true
	if c.current != nil {
		err = c.current.retire(err)
	}
	if err != nil {
		c.Folder.Manifest.State, c.Folder.Manifest.ResultRoot = string(publisher.Cancelled), task.Digest{}
		c.publish()
	} else if step := c.FailedFinalStep(); step != "" && c.Stop == nil {
		err = publisher.CodeTasksFailed.Errorf("the chain is done, but tasks in step %s failed: %s", step, c.ends[step].Failure)
	}
	return err
}

// Run computes one job after another, so many tasks at a time, until the chain is done or has stopped.
func (c *Chain) Run(ctx context.Context, runner sandbox.Runner, cores int, w Watcher) error {
	roots := make([][]task.RoundRoots, len(c.plan.Chain.Steps))
	finished := map[string]bool{}
	for i, s := range c.plan.Chain.Steps {
		if slices.ContainsFunc(s.After, func(l task.Link) bool { return l.Job.IsZero() && !finished[l.Name] }) {
			continue
		}
		var err error
		roots[i], finished[s.Name], err = c.runStep(ctx, runner, cores, i, w)
		if err != nil {
			return err
		}
	}
	if err := c.tidy(); err != nil {
		return err
	}
	state, root := publisher.Stopped, task.Digest{}
	if c.Stop == nil {
		state, root = publisher.Done, task.ChainRoot(roots)
	}
	err := c.Folder.Finish(ctx, string(state), root)
	if err == nil {
		c.publish()
	}
	return err
}

// runStep runs the rounds of a step. Once the chain has stopped, it only takes over rounds that the folder already has.
func (c *Chain) runStep(ctx context.Context, runner sandbox.Runner, cores, step int, w Watcher) (roots []task.RoundRoots, finished bool, err error) {
	s := &c.plan.Chain.Steps[step]
	for n := uint32(1); ; n++ {
		plan, stop := c.next(step, n)
		if stop != nil {
			c.Stop = cmp.Or(c.Stop, stop)
			return roots, false, nil
		}
		r, dir := Round{Step: s, Number: n, step: step}, c.Folder.JobDir(step, n)
		r.Reused, err = c.reuse(ctx, dir, plan)
		if err == nil && !r.Reused {
			if c.Stop != nil {
				return roots, false, ctx.Err()
			}
			err = c.compute(ctx, runner, cores, plan, dir, r, w)
		}
		if err == nil {
			r.JobFolder, err = publisher.ReadJobFolder(dir)
		}
		if err != nil {
			return nil, false, fmt.Errorf("%s: %w", r, err)
		}
		err = c.add(r)
		if err == nil && w.Round != nil {
			err = w.Round(r)
		}
		if err != nil {
			return nil, false, err
		}
		c.ends[s.Name], roots = r.JobFolder, append(roots, r.Roots())
		if more, stop := r.goesOn(); !more {
			c.Stop = cmp.Or(c.Stop, stop)
			return roots, stop == nil, nil
		}
	}
}

// tidy sets aside the jobs that this run did not use, and keeps them unless the folder is only temporary.
func (c *Chain) tidy() error {
	err := c.Folder.SetAsideUnused()
	if err == nil && c.passing && c.Stop == nil && c.FailedFinalStep() == "" {
		err = c.Folder.DiscardEarlier()
	}
	return err
}

// Table returns the results so far; see publisher.Backend.
func (c *Chain) Table(ctx context.Context, reader table.Reader) (table.Table, error) {
	c.mu.RLock()
	folder, job := c.seen.Load(), c.current
	hasRounds := slices.ContainsFunc(folder.Chain.Steps, func(s task.Step) bool { return s.Rounds > 0 })
	if job != nil && !hasRounds {
		defer c.mu.RUnlock()
		return job.Table(ctx, reader)
	}
	c.mu.RUnlock() // reading thousands of finished rounds must not hold up the next round
	if hasRounds {
		rows, err := folder.Rounds()
		if job != nil && job.round.Step.Rounds > 0 {
			rows = append(rows, table.Round{Step: job.round.Step.Name, Number: job.round.Number, Job: job.ID})
		}
		return reader.Rounds(rows), err
	}
	return folder.Table(reader)
}

// Save copies the results so far into dir.
func (c *Chain) Save(ctx context.Context, dir string) error {
	c.mu.RLock()
	folder, job := c.seen.Load(), c.current
	c.mu.RUnlock()
	return folder.CopyTo(ctx, dir, func(to *publisher.ChainFolder) error {
		if job == nil {
			return nil
		}
		step, round := job.round.step, job.round.Number
		to.Add(step, publisher.ManifestRound{Job: job.ID})
		c.mu.RLock()
		defer c.mu.RUnlock()
		if c.current != job { // the job has ended in the meantime
			return folder.CopyJob(to, step, round)
		}
		return job.Save(ctx, to.JobDir(step, round))
	})
}

// Status returns the chain's progress.
func (c *Chain) Status() publisher.Status {
	m := &c.seen.Load().Manifest
	v := protocol.JobView{Job: m.Chain, Name: m.Name, Project: m.Project, State: m.State, ResultRoot: m.ResultRoot, Chain: &protocol.ChainView{AllSteps: len(m.Steps)}}
	for i, s := range c.Folder.Chain.Steps {
		v.Chain.Rounds += len(m.Steps[i].Rounds)
		v.Chain.MaxRounds += int(max(1, s.Rounds))
	}
	if publisher.Stopped.Is(m.State) {
		v.SetStop(c.Stop)
		if c.Stop.Cause == task.StopRoundFailed {
			v.Chain.Rounds-- // as on a cluster, a failed round is not done
		}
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

// goesOn reports whether another round follows one that has ended, or returns why the chain must stop.
func (r Round) goesOn() (more bool, why *task.Stop) {
	result := r.Result()
	more, cause := rounds.Next(r.Step, r.Number, result.Empty(), result.Enough())
	if cause = cmp.Or(rounds.Failed(r.Step, r.Failure != ""), cause); cause != 0 {
		return false, &task.Stop{Cause: cause, Step: r.Step.Name, Round: r.Number}
	}
	return more, nil
}

// next plans a job with the results that it reads, or returns why the chain must stop.
func (c *Chain) next(step int, round uint32) (*publisher.Plan, *task.Stop) {
	s := &c.plan.Chain.Steps[step]
	links := s.After
	if round > 1 {
		links = append(slices.Clip(links), task.Link{Name: task.PreviousRound})
	}
	var results []task.Input
	var blobs []publisher.Blob
	for _, l := range links {
		if !l.Job.IsZero() {
			results = append(results, c.plan.OutsideResults(step, l)...)
			continue
		}
		from, stop := c.ends[l.Name], task.Stop{Step: s.Name, Source: l.Name}
		if l.Name == task.PreviousRound {
			from, stop = c.ends[s.Name], task.Stop{Step: s.Name, Round: round - 1}
		}
		result := from.Result()
		files := result.ResultFiles(l.Name)
		results = append(results, files...)
		if stop.Cause = rounds.SourceFailed(s, from.Failure != ""); stop.Cause == 0 {
			stop.Cause, stop.Detail = rounds.Unreadable(s, round, result, results)
		}
		if stop.Cause != 0 {
			return nil, &stop
		}
		for _, f := range files {
			blobs = append(blobs, from.Blob(f))
		}
	}
	plan := c.plan.Round(step, round, results)
	plan.Blobs = append(plan.Blobs, blobs...)
	return plan, nil
}

// reuse reports whether dir has the results of a job, after restoring them if they were set aside.
func (c *Chain) reuse(ctx context.Context, dir string, plan *publisher.Plan) (bool, error) {
	if holds(ctx, dir, plan) {
		return true, nil
	}
	return c.Folder.Restore(dir, specDigest(plan), func(earlier string) bool { return holds(ctx, earlier, plan) })
}

func specDigest(plan *publisher.Plan) task.Digest { return task.Sum(protocol.EncodeSpec(&plan.Spec)) }

// holds reports whether a folder has all results of a job, undamaged. A task that ran out of time may do better now.
func holds(ctx context.Context, dir string, plan *publisher.Plan) bool {
	r, err := publisher.Verify(ctx, dir, publisher.VerifyOptions{})
	return err == nil && r.Manifest.Complete() && r.Manifest.SpecDigest == specDigest(plan) &&
		!slices.ContainsFunc(r.Manifest.Levels, func(l publisher.ManifestLevel) bool { return l.Failed > 0 })
}

func (c *Chain) compute(ctx context.Context, runner sandbox.Runner, cores int, plan *publisher.Plan, dir string, r Round, w Watcher) error {
	if ctx.Err() != nil { // the results in dir may be good: checking them was interrupted
		return ctx.Err()
	}
	if err := c.Folder.SetAside(dir, specDigest(plan)); err != nil {
		return err
	}
	var id task.JobID
	if c.private {
		id = task.RoundID(c.Folder.Manifest.Chain, r.step, r.Number)
	}
	job, err := openJob(plan, id)
	if err != nil {
		return err
	}
	job.round = r
	c.mu.Lock()
	c.current = job
	c.mu.Unlock()
	err = job.Run(ctx, runner, cores, w)
	if err == nil {
		little := c.passing && r.Step.Rounds > 0 && job.Spec.Reduce != nil && job.Status().Err() == nil
		err = job.fetch(ctx, dir, publisher.FetchOptions{OnlyReduced: little})
	}
	return err
}
