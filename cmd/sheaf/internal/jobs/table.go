package jobs

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cluster"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

type tableCommand struct {
	Job string `arg:"" help:"The job's ID or name, or a directory with its results."`
	tableFlags
	sampleFlag
	cli.ServerFlags
}

func (c *tableCommand) Run(a *app) error {
	p, err := c.printer(a)
	if err != nil {
		return err
	}
	if err := p.protectInputs(func(path string) bool { return publisher.IsResultFile(c.Job, path) }); err != nil {
		return err
	}
	if fsutil.Exists(filepath.Join(c.Job, "manifest.json")) {
		return c.ofFolder(p)
	}
	if publisher.IsChainFolder(c.Job) {
		folder, err := publisher.ReadChainFolder(c.Job)
		if err != nil {
			return err
		}
		return p.finishFolder(folder, false)
	}
	if len(c.Server) == 0 {
		return terminal.Usagef("%q is not a results directory. For a job on a cluster, specify a coordinator with --server URL, or set SHEAF_SERVER", c.Job)
	}
	s, id, err := c.ReaderOf(a, c.Job)
	if err != nil {
		return err
	}
	c.use(s)
	s.SampleProgress = sampleProgress(a)
	return p.fromCluster(s, id)
}

func (c *tableCommand) ofFolder(p *tablePrinter) error {
	t, m, err := publisher.ReadTable(c.Job, p.Reader)
	if err != nil {
		return err
	}
	if m.Refuted {
		p.a.Warn(refutedText)
	}
	if first := m.Spec.Continues; !first.IsZero() {
		p.a.Warn("This directory has only a part of a sweep. See all rows with: sheaf job table %s --server URL", first)
	}
	p.rows(t)
	if err := p.finish(t, "The job in "+c.Job, m.State); err != nil || !publisher.Running.Is(m.State) {
		return err
	}
	p.say("These are the results in the directory; the job may have progressed since.")
	return nil
}

// finishFolder prints the table of a chain's directory. If told is set, the rounds are already on the screen.
func (p *tablePrinter) finishFolder(f *publisher.ChainFolder, told bool) error {
	t, rounds, err := f.Table(p.Reader)
	if err != nil {
		return err
	}
	if f.Refuted() {
		p.a.Warn(refutedText)
	}
	p.rounds, p.told = rounds, rounds && told
	if !p.told {
		p.rows(t)
	}
	return p.finish(t, "The chain "+f.Manifest.Name, f.Manifest.State)
}

// await prints a job's table once the job has ended, and returns the job's outcome. Progress goes to a.
func (p *tablePrinter) await(a *app, s *cli.Session, id task.JobID) error {
	if !p.flags.Follow {
		if ended, err := follow(a, s, id); ended == nil || errors.Is(err, publisher.ErrWrongResults) {
			return err
		}
	}
	err := p.fromCluster(s, id)
	if err == nil {
		_, err = s.Watch(a.Context, id, nil)
	}
	return leave(a, s, id, err)
}

// fromCluster prints a job's table as it stands or, with --follow, until the job has ended.
func (p *tablePrinter) fromCluster(s *cli.Session, id task.JobID) error {
	options := cluster.TableOptions{Reader: p.Reader, Follow: p.flags.Follow, Changed: p.row, Releases: p.a.JSON, Note: p.say}
	erase := func() {}
	if p.flags.Follow {
		options.Status = waitNotes(p.a, s)
	} else {
		options.Progress, erase = p.a.Progress()
	}
	read, err := s.ReadTable(p.a.Context, id, options)
	erase()
	if err != nil {
		return err
	}
	j, t := read.Job, read.Table
	if j.Chain != nil {
		p.rounds = read.Rounds
		return p.finish(t, "The chain "+j.Name, j.State)
	}
	name := "Job " + j.Job.String()
	if read.Jobs > 1 {
		name = fmt.Sprintf("The sweep of %d jobs", read.Jobs)
	}
	err = p.finish(t, name, j.State)
	if t.Count(table.Waiting) > 0 && !s.Owns(j) {
		p.say("Only the job's publisher sees results before they are final.")
	}
	if i := slices.IndexFunc(t.Rows, func(r table.Row) bool { return r.State == table.Failed }); i >= 0 && t.Packed() {
		p.say("Add --json to see the tracebacks of the failed calls.")
	} else if i >= 0 {
		p.say("See why tasks failed with: %s", showText(t.Rows[i].Job, s.Servers()))
	}
	return err
}
