package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/client/remote"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

type jobSubmitCommand struct {
	File   string        `arg:"" help:"The job file, or the folder with job.yaml." placeholder:"FILE"`
	Watch  bool          `help:"Watch the job until it ends."`
	Within time.Duration `help:"Ask the cluster to promise that the job is done in this time, such as 36h or 2d. The public log tells whether the promise was kept." placeholder:"TIME"`
	serverFlags
}

func (c *jobSubmitCommand) Run(a *app) error {
	file, err := publisher.Load(c.File)
	if err != nil {
		return err
	}
	plan, err := planOf(a, file)
	if err != nil {
		return err
	}
	s, err := c.connect(a)
	if err != nil {
		return err
	}
	id, err := s.Submit(a.Context, plan, task.Millis(c.Within.Milliseconds()), a.Say)
	if err != nil {
		return err
	}
	tasks := plan.Spec.Count(0)
	a.Print(map[string]any{"job": id, "tasks": tasks, "project": plan.Project, "name": plan.Spec.Name})
	a.Say("Submitted %s of project %s as job %s: %s, each %s.", plan.Spec.Name, plan.Project, id, terminal.Plural(tasks, "task"), checkText(plan.Spec.Check.Replicate, plan.Spec.Check.Bound, plan.Spec.Prove != nil))
	if c.Within > 0 {
		a.Say("Agreed with the cluster: it is to be done within %s.", millisText(uint64(c.Within.Milliseconds())))
	}
	if !a.JSON {
		s.tellGuest(a, id)
	}
	if c.Watch {
		return s.watch(a, id)
	}
	if a.JSON {
		return nil
	}
	a.Say("Watch it with:         sheaf job watch %s --server %s", id, s.servers)
	a.Say("Fetch results with:    sheaf job fetch %s --out DIR --server %s", id, s.servers)
	a.Say("See its bill with:     sheaf job bill %s --server %s", id, s.servers)
	a.Say("%s", id)
	return nil
}

// tellGuest says what it means to be a guest, where others have work: else guests have all there is. It is a remark
// beside the submission, and no reason to fail.
func (s *session) tellGuest(a *app, id task.JobID) {
	j, err := s.job(a.Context, id)
	if err != nil || j.Class != charter.Guest {
		return
	}
	var v protocol.SharesView
	if s.Remote.GetJSON(a.Context, protocol.PathShares, &v, nil) != nil {
		return
	}
	for _, c := range v.Classes {
		if c.Class != charter.Guest && c.Waiting > 0 {
			a.Say("Nobody has vouched for your account yet, so your jobs get only the computing power that others leave, and others have work now. Ask the operator, or two publishers whom somebody vouched for, to run: sheaf vouch %s --server %s", j.Publisher, s.servers)
			return
		}
	}
}

type jobWatchCommand struct {
	Job task.JobID `arg:"" help:"The job's id."`
	serverFlags
}

func (c *jobWatchCommand) Run(a *app) error {
	s, err := c.reader(a)
	if err != nil {
		return err
	}
	return s.watch(a, c.Job)
}

// watchEvery is how often a job is looked at.
const watchEvery = 500 * time.Millisecond

// watch follows a job until it ends, and tells whom Ctrl-C takes away that the job does not end with it.
func (s *session) watch(a *app, id task.JobID) error {
	err := s.follow(a, id)
	if a.Context.Err() != nil && errors.Is(err, context.Canceled) && !a.JSON {
		fmt.Fprintf(a.Stderr, "The job continues in the cluster. Watch it with: sheaf job watch %s --server %s; end it with: sheaf job cancel %s --server %s\n",
			id, s.servers, id, s.servers)
	}
	return err
}

// follow shows a job until it ends: bars on a terminal, a line for each change elsewhere, an object for each change
// with --json.
func (s *session) follow(a *app, id task.JobID) error {
	v := terminal.NewJobMeter(a)
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		j, err := s.job(a.Context, id)
		if err != nil {
			v.End()
			return err
		}
		v.Show(j)
		if j.State != "running" {
			v.End()
			if !a.JSON {
				kinds, err := s.taskErrors(a.Context, j)
				if err != nil {
					return err
				}
				showJob(a, j, nil)
				showTaskErrors(a, j, kinds, s.servers)
				if j.State == "done" {
					a.Say("Fetch results with:    sheaf job fetch %s --out DIR --server %s", id, s.servers)
					a.Say("See its bill with:     sheaf job bill %s --server %s", id, s.servers)
				}
			}
			return verdict(j, s.servers)
		}
		select {
		case <-a.Context.Done():
			v.End()
			return a.Context.Err()
		case <-tick.C:
		}
	}
}

// verdict is nil for a job that is done and of which every task ended with 0. What is less is an error, since a script
// must be able to tell.
func verdict(j protocol.JobView, servers string) error {
	if j.State == "cancelled" {
		return fmt.Errorf("job %s was cancelled", j.Job)
	}
	var bad, all uint64
	for _, l := range j.Levels {
		bad, all = bad+l.Errors+l.Failed, all+l.Tasks
	}
	if bad > 0 {
		return terminal.WithExit(fmt.Errorf("job %s is done, but %d of %s ended with an error; see them with: sheaf job show %s --server %s", j.Job, bad, terminal.Plural(all, "task"), j.Job, servers), terminal.ExitTaskErrors)
	}
	return nil
}

// drawEvery is how often a bar moves, at most.
const drawEvery = 100 * time.Millisecond

// plan reads the files that a job names, with a bar while that takes long, and says what their author should know of
// them.
func planOf(a *app, file *publisher.JobFile) (*publisher.Plan, error) {
	draw, end := a.ProgressIn(func(n uint64) string { return quantity.BytesText(int64(n)) })
	drawn := time.Now()
	p, err := file.PlanTelling(a.Context, func(read, all int64) {
		if now := time.Now(); now.Sub(drawn) >= drawEvery {
			drawn = now
			draw(uint64(read), uint64(all))
		}
	})
	end()
	if err != nil {
		return nil, err
	}
	for _, text := range p.Warnings {
		fmt.Fprintf(a.Stderr, "sheaf: %s\n", text)
	}
	return p, nil
}

type jobFetchCommand struct {
	Job         task.JobID `arg:"" help:"The job's id."`
	Out         string     `help:"Folder for the results: a new or empty one, or that of an earlier fetch of the same job." required:"" placeholder:"DIR"`
	OnlyReduced bool       `help:"If the job has a reduction, fetch only its output."`
	serverFlags
}

func (c *jobFetchCommand) Run(a *app) error {
	terminal.OutliveReaders()
	s, err := c.reader(a)
	if err != nil {
		return err
	}
	width, people := a.Width()
	last := time.Now()
	progress := func(p publisher.Progress) {
		if people && time.Since(last) > 200*time.Millisecond {
			last = time.Now()
			line := fmt.Sprintf("%s %d of %d outputs, %s", terminal.Bar(p.Files, p.AllFiles, 24), p.Files, p.AllFiles, quantity.BytesText(p.Bytes))
			fmt.Fprintf(a.Stdout, "\r\x1b[K%s", terminal.ClipLine(line, width))
		}
	}
	f, err := publisher.Fetch(a.Context, source{s}, c.Job, c.Out, publisher.FetchOptions{OnlyReduced: c.OnlyReduced, Progress: progress})
	if people {
		fmt.Fprint(a.Stdout, "\r\x1b[K")
	}
	if errors.Is(err, remote.ErrUnreachable) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w; run the same command again to continue", err)
	}
	if err != nil {
		return err
	}
	m := f.Manifest
	if a.JSON {
		v := map[string]any{
			"job": c.Job, "out": c.Out, "state": m.State, "complete": m.Complete(), "files": f.Files, "bytes": f.Bytes, "reused": f.Reused,
			"results": f.Released, "errors": f.Errors, "failed": f.Failed, "without_output": f.Empty, "reduction_errors": f.Unreduced, "reduced": f.Reduced,
		}
		for name, root := range map[string]task.Digest{"result_root": m.ResultRoot, "reduce_root": m.ReduceRoot} {
			if !root.IsZero() {
				v[name] = root
			}
		}
		if m.Errata != nil {
			v["errata"] = m.Errata.Count
		}
		a.Print(v)
		return nil
	}
	a.Say("Fetched %s (%s) into %s.", outputsText(f.Files, f.Reduced), quantity.BytesText(f.Bytes), c.Out)
	shortfall{Tasks: f.Released, Errors: f.Errors, Failed: f.Failed, Empty: f.Empty, Unreduced: f.Unreduced}.tell(a, c.Job, s.servers)
	switch l := m.Levels[0]; {
	case m.Complete():
	case m.State == "cancelled":
		a.Say("The job was cancelled when %d of %s were final. There will be no more.", l.Released, terminal.Plural(l.Tasks, "task"))
	default:
		a.Say("The job is %s; %d of %s are final so far.", m.State, l.Released, terminal.Plural(l.Tasks, "task"))
	}
	if e := m.Errata; e != nil {
		a.Say("%s turned out to be wrong after they became final. The files stay as they were, because the result root covers them. The right ones are in %s; errata.ndjson lists them.",
			terminal.Plural(e.Count, "result"), filepath.Join(c.Out, "errata"))
	}
	if !m.ResultRoot.IsZero() {
		a.Say("Result root:  %s", m.ResultRoot)
	}
	a.Say("Check it at any time, offline, with: sheaf verify %s", terminal.ShellWord(c.Out))
	return nil
}
