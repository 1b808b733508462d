package tables

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cluster"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

type app = terminal.Terminal

// TableCommand is sheaf job table.
type TableCommand struct {
	Job     string `arg:"" help:"The job's ID or name, or a directory with its results."`
	Table   string `help:"For a job with --prompt: the table that it labels. Default: NAME.csv, for a job of that name." placeholder:"FILE" rare:""`
	Answers bool   `hidden:"" help:"With --json: also print the answers of a job of requests, for the Python package."`
	Flags
	cli.ResultFlags
}

func (c *TableCommand) Run(a *app) error {
	p, err := c.Printer(a)
	if err != nil {
		return err
	}
	if err := p.ProtectInputs(func(path string) bool { return publisher.IsResultFile(c.Job, path) }); err != nil {
		return err
	}
	p.Source = c.Table
	p.answers = c.Answers
	switch {
	case fsutil.Exists(filepath.Join(c.Job, "manifest.json")):
		p.Dir = c.Job
		return c.ofFolder(p)
	case publisher.IsChainFolder(c.Job):
		return c.ofChainFolder(p)
	}
	return c.ofCluster(a, p)
}

// ofCluster takes the argument as a job's ID or name. A directory without results may have the same name as a job.
func (c *TableCommand) ofCluster(a *app, p *Printer) error {
	const noResults = "the directory %s contains no results (sheaf job run and sheaf job fetch write them with --out DIR)"
	if len(c.Server) == 0 && fsutil.IsDir(c.Job) {
		return terminal.Usagef(noResults+". For a job of that name on a cluster, add --server URL", c.Job)
	}
	if len(c.Server) == 0 {
		return terminal.Usagef("%q is not a results directory. For a job on a cluster, specify a coordinator with --server URL, or set SHEAF_SERVER", c.Job)
	}
	s, id, err := c.ReaderOf(a, c.Job)
	if publisher.CodeOf(err) == publisher.CodeUnknownName && fsutil.IsDir(c.Job) {
		return fmt.Errorf(noResults+"; %w", c.Job, err)
	} else if err != nil {
		return err
	}
	return p.FromCluster(s, id)
}

func (c *TableCommand) ofFolder(p *Printer) error {
	t, m, err := publisher.ReadTable(c.Job, p.Reader)
	if err != nil {
		return err
	}
	if first := m.Spec.Continues; !first.IsZero() {
		p.a.Warn("This directory has only a part of a sweep. See all rows with: sheaf job table %s --server URL", first)
	}
	if publisher.Running.Is(m.State) {
		defer p.Say("These are the results in the directory; the job may have progressed since.")
	}
	return c.printFolder(p, t, m.Publisher, "The job in "+c.Job, m.State)
}

func (c *TableCommand) ofChainFolder(p *Printer) error {
	f, err := publisher.ReadChainFolder(c.Job)
	if err != nil {
		return err
	}
	t, err := f.Table(p.Reader)
	if err != nil {
		return err
	}
	var author task.Key
	if dirs := f.JobDirs(); len(dirs) > 0 {
		first, err := publisher.ReadJobFolder(dirs[0])
		if err != nil {
			return err
		}
		author = first.Manifest.Publisher
	}
	return c.printFolder(p, t, author, "The chain "+f.Manifest.Name, f.Manifest.State)
}

// printFolder prints a directory's table with its stored statement.
func (c *TableCommand) printFolder(p *Printer, t table.Table, author task.Key, name, state string) error {
	if t.Statement.Is(protocol.SampleUncertified) {
		t.Statement.Why = "the directory records no sample. To draw one, fetch the job again"
	}
	verdict := publisher.Verdict(t.Statement, c.Owes(author))
	if err := withhold(verdict, c.Sample < 0); err != nil {
		return err
	}
	p.Rows(t)
	if err := p.Finish(t, name, state); err != nil {
		return err
	}
	p.a.Print(&p.Report)
	if verdict == nil && !t.Statement.Is(protocol.SampleLocal) {
		p.Say("According to the directory, the results are %s.", t.Statement)
	}
	return verdict
}

// withhold returns an error if a table is known to be wrong, unless the user wants it anyway.
func withhold(verdict error, anyway bool) error {
	if anyway || !errors.Is(verdict, publisher.ErrWrongResults) {
		return nil
	}
	return fmt.Errorf("%w. To see them anyway, add --sample off", verdict)
}

// FinishChain is Finish for the directory of a chain that has just run, and whose rounds are already on the screen.
func (p *Printer) FinishChain(f *publisher.ChainFolder) error {
	t, err := f.Table(p.Reader)
	if err != nil {
		return err
	}
	p.told = t.Rounds
	if !p.told {
		p.Rows(t)
	}
	return p.Finish(t, "The chain "+f.Manifest.Name, f.Manifest.State)
}

// FromCluster prints a job's table as it stands or, with --follow, until the job has ended.
func (p *Printer) FromCluster(s *cli.Session, id task.JobID) error {
	options := cluster.TableOptions{Reader: p.Reader, Follow: p.flags.Follow, Changed: p.row, Releases: p.a.JSON, Note: p.Say}
	erase := func() {}
	if p.flags.Follow {
		options.Status = cli.WaitNotes(p.a, s)
	} else {
		options.Progress, erase = p.a.Progress()
	}
	read, err := s.ReadTable(p.a.Context, id, options)
	erase()
	if err := cmp.Or(err, withhold(read.Verdict, s.Config.Sample < 0)); err != nil {
		return err
	}
	j, t := read.Job, read.Table
	name := "Job " + j.Job.String()
	if j.Chain != nil {
		name = "The chain " + j.Name
	} else if len(read.Jobs) > 1 {
		name = fmt.Sprintf("The sweep of %d jobs", len(read.Jobs))
	}
	p.ended = map[task.JobID]bool{}
	for _, job := range read.Jobs {
		p.ended[job.View.Job] = !publisher.Running.Is(job.View.State)
	}
	p.Fetch = func(id task.JobID, dir string) error {
		job, err := s.KeptJob(p.a.Context, id)
		if err == nil {
			_, err = s.DownloadChecked(p.a.Context, read.Checked, job, dir, publisher.FetchOptions{WithoutInputs: true})
		}
		return err
	}
	err = p.Finish(t, name, j.State)
	if err == nil {
		p.a.Print(&p.Report)
	}
	err = cmp.Or(err, read.Verdict)
	if j.Chain != nil { // the remaining advice is about tasks
		return err
	}
	if t.Count(table.Waiting) > 0 && !s.Owns(j) {
		p.Say("Only the job's publisher sees results before they are final.")
	}
	if i := slices.IndexFunc(t.Rows, func(r table.Row) bool { return r.State == table.Failed }); i >= 0 && t.Packed() {
		p.Say("Add --json to see the tracebacks of the failed calls.")
	} else if i >= 0 {
		p.Say("See why tasks failed with: %s", cli.ShowText(t.Rows[i].Job, s.Servers()))
	}
	return err
}
