package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

type jobTableCommand struct {
	Job string `arg:"" help:"The job's id or name, or a folder with its results."`
	tableFlags
	serverFlags
}

func (c *jobTableCommand) Run(a *app) error {
	p, err := c.printer(a)
	if err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(c.Job, "manifest.json")); err == nil {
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
		return terminal.Usagef("%q is no folder with results. For a job in a cluster, name one of its coordinators with --server URL, or set SHEAF_SERVER", c.Job)
	}
	s, id, err := c.readerOf(a, jobName(c.Job))
	if err != nil {
		return err
	}
	return s.printTable(p, id)
}

func (c *jobTableCommand) ofFolder(p *tablePrinter) error {
	t, m, err := publisher.ReadTable(c.Job, p.Reader)
	if err != nil {
		return err
	}
	p.rows(t)
	if err := p.finish(t, "The job in "+c.Job, m.State); err != nil || m.State != "running" {
		return err
	}
	p.say("This is what the folder holds; the job may be further by now.")
	return nil
}

// printTable prints the sweep that a job belongs to: as it stands, or with --follow until none of its jobs runs.
func (s *session) printTable(p *tablePrinter, id task.JobID) error {
	ctx := p.a.Context
	if j, err := s.keptJob(ctx, id); err != nil {
		return err
	} else if j.Chain != nil {
		return s.printChainTable(p, j)
	}
	sw := &sweep{session: s, named: id, reader: &p.Reader, changed: p.row, releases: p.a.JSON}
	end := func() {}
	if !p.flags.Follow {
		sw.progress, end = p.a.Progress()
	}
	err := sw.update(ctx)
	end()
	for told := ""; err == nil && p.flags.Follow && sw.current().State == "running"; {
		if j := sw.current(); j.Helps != "" && j.WaitsFor != told {
			told = j.WaitsFor
			p.say("%s", terminal.Printable(told))
		}
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case <-time.After(watchEvery):
			err = sw.update(ctx)
		}
	}
	if err != nil {
		return err
	}
	j, t := sw.current(), sw.Table()
	name := "Job " + j.Job.String()
	if len(sw.jobs) > 1 {
		name = fmt.Sprintf("The sweep of %d jobs", len(sw.jobs))
	}
	err = p.finish(t, name, j.State)
	if t.Count(table.Waiting) > 0 && !s.published(j) {
		p.say("Only the job's publisher sees results before they are final.")
	}
	if i := slices.IndexFunc(t.Rows, func(r table.Row) bool { return r.State == table.Failed }); i >= 0 {
		p.say("See why tasks failed with: sheaf job show %s --server %s", t.Rows[i].Job, s.servers)
	}
	return err
}
