package tables

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// ExtendCommand is sheaf job extend.
type ExtendCommand struct {
	Job    string   `arg:"" help:"The job's ID or name."`
	Points []string `arg:"" sep:"none" help:"More values, such as seed=101..200; or a CSV file with more rows; or the job file with a larger split."`
	continueFlags
}

func (c *ExtendCommand) Run(a *app, watch WatchFunc) error {
	s, sw, err := c.sweep(a, c.Job)
	if err != nil {
		return err
	}
	plan := &publisher.Plan{Spec: *sw.Jobs[len(sw.Jobs)-1].Spec} // the latest build and limits
	var more task.Split
	var blobs table.Blobs
	var doubts []string
	if len(c.Points) == 1 && IsJobFile(c.Points[0]) {
		if plan, err = c.planFile(a, s, c.Points[0], &plan.Spec); err != nil {
			return err
		}
		files := local.NewFiles(plan)
		defer files.Close()
		more, blobs = plan.Spec.Split, files.Blobs(a.Context)
	} else if c.asksForPackages() {
		return terminal.Usagef("new values run with the sweep's own packages; to change those, extend it with a job file")
	} else if more, blobs, err = c.given(a, plan); err != nil {
		return err
	} else if more.Kind == task.SplitGrid {
		doubts = params.Doubts(c.Points)
	} else if slices.ContainsFunc(plan.Blobs, func(b publisher.Blob) bool { return !b.Result }) {
		if err := sw.mayAddFiles(c.Public); err != nil {
			return err
		}
	}
	x, err := plan.Extension(sw.Table.Rows, more, blobs)
	for _, doubt := range doubts {
		if x.Notes != nil { // which give the same remedy
			doubt = strings.TrimSuffix(doubt, params.KeepApart)
		}
		a.Warn("%s", doubt)
	}
	if err != nil {
		return err
	}
	what, unfinished := "new task", sw.unsolved(func(r *table.Row) bool { return x.Known[r.Index] && isWaiting(*r) })
	for _, job := range sw.Jobs {
		if rows := unfinished[job.View.Job]; rows != nil {
			what, x.Plans = "task", append(x.Plans, plan.Retry(rows)...)
		}
	}
	if len(x.Plans) == 0 {
		a.Say("The sweep already has all of these points. Nothing was submitted.")
	}
	return c.submit(a, s, sw, x.Plans, what, append(x.Notes, sw.warnings(plan)...), watch)
}

// given reads points from the command line, or from the table that it names. The plan gets the files in its input columns.
func (c *ExtendCommand) given(a *app, plan *publisher.Plan) (task.Split, table.Blobs, error) {
	grid, _, err := params.ParseGrid(c.Points)
	switch {
	case err != nil:
		return task.Split{}, nil, terminal.WithExit(err, terminal.ExitUsage)
	case len(grid) == len(c.Points):
		return task.Split{Kind: task.SplitGrid, Grid: grid}, nil, nil
	case len(c.Points) > 1:
		return task.Split{}, nil, terminal.Usagef("give values such as seed=101..200 beta=0.4,0.5, or one file")
	}
	name := c.Points[0]
	b, err := fsutil.ReadSmall(a.Context, name, task.MaxTableBytes)
	if err != nil {
		return task.Split{}, nil, fmt.Errorf("%w; give values such as seed=101..200, a CSV file or a job file", err)
	}
	t, err := params.ReadTable(name, b)
	if err != nil {
		return task.Split{}, nil, fmt.Errorf("%s: %w", name, err)
	}
	for _, note := range t.Notes {
		a.Warn("%s: %s", name, note)
	}
	cells := publisher.CellReader{Dir: filepath.Dir(name), Results: c.Results(a, false)}
	if t, plan.Blobs, err = cells.Read(a.Context, &t, &plan.Spec); err != nil {
		return task.Split{}, nil, fmt.Errorf("%s: %w", name, err)
	}
	return task.Split{Kind: task.SplitTable, Table: &t.Table}, t.Blob, nil
}
