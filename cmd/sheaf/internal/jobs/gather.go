package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/tables"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

type gatherFlag struct {
	Gather string `help:"Copy the files that tasks wrote into this directory, at the paths that the program used. Existing files are never replaced." placeholder:"DIR"`
}

// checkGather rejects an unusable directory before any work is done. out is the value of --out.
func checkGather(dir, out string) error {
	if fsutil.Exists(dir) && !fsutil.IsDir(dir) {
		return terminal.Usagef("cannot gather into %s, which is a file; specify a directory", dir)
	}
	if dir == "" || out == "" {
		return nil
	}
	inner, err1 := filepath.Abs(dir)
	outer, err2 := filepath.Abs(out)
	if rel, err := filepath.Rel(outer, inner); err == nil && filepath.IsLocal(rel) {
		return terminal.Usagef("cannot gather into %s, because --out %s must contain nothing else; use separate directories, or omit --out", dir, out)
	}
	return cmp.Or(err1, err2)
}

// inTemporary calls use with a new directory for results, and then deletes that directory.
func inTemporary(use func(dir string) error) error {
	parent := userdir.Work("gather")
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(parent, "")
	if err != nil {
		return err
	}
	return cmp.Or(use(dir), os.RemoveAll(dir))
}

// gatherer gathers files before a command prints its JSON report, and keeps the outcome for the end of the command.
type gatherer struct {
	done []publisher.Gathered
	err  error
}

// job gathers the fetched job in from. place may be nil.
func (g *gatherer) job(ctx context.Context, from, to string, place func(string) string) error {
	files := publisher.Gathering{Place: place}
	if err := files.AddJob(from); err != nil {
		return err
	}
	return g.write(ctx, &files, to)
}

func (g *gatherer) write(ctx context.Context, files *publisher.Gathering, to string) error {
	done, err := files.Write(ctx, to)
	if err == nil {
		g.done = append(g.done, done)
	}
	return err
}

// show prints the outcome. Conflicts are an error.
func (g *gatherer) show(say func(string, ...any)) error {
	err := g.err
	for _, done := range g.done {
		err = errors.Join(err, showGathered(say, done))
	}
	return err
}

func showGathered(say func(string, ...any), g publisher.Gathered) error {
	to := g.Dir
	what := terminal.Plural(g.Written, "new file")
	if g.Unchanged > 0 {
		what += fmt.Sprintf(" and %d unchanged", g.Unchanged)
	}
	if g.Reduced {
		what += " from the reduction"
	}
	if to == "." {
		to = "the current directory"
	}
	say("Gathered:     %s, in %s", what, to)
	if g.Omitted > 0 {
		say("Not gathered: the files of %s without a successful, final result", terminal.Plural(g.Omitted, "task"))
	}
	if len(g.Shared) > 0 {
		say("Kept once:    %s, which several tasks wrote identically; tasks cannot append to one file", terminal.ClipLine(strings.Join(g.Shared, ", "), 80))
	}
	lines, n := g.Conflicts, len(g.Conflicts)
	if n == 0 {
		return nil
	}
	if n > maxListed {
		lines = append(lines[:maxListed], fmt.Sprintf("and %d more", n-maxListed))
	}
	return fmt.Errorf("%s could not be gathered:\n  %s\nWith --out DIR, each task's files are kept separately in DIR", terminal.Plural(n, "file"), strings.Join(lines, "\n  "))
}

// chooseGather applies --gather, which overrides the job files and covers a chain's final steps.
func (r *localRun) chooseGather(plan *publisher.ChainPlan) (err error) {
	final := publisher.FinalSteps(&plan.Chain)
	for i, file := range r.steps {
		if r.Gather != "" {
			file.Gather = ""
			if slices.Contains(final, plan.Chain.Steps[i].Name) {
				file.Gather = r.Gather
			}
		}
		err = cmp.Or(err, checkGather(file.Gather, r.Out))
	}
	return err
}

func (r *localRun) gatherStep(file *publisher.JobFile, from string) error {
	if warning := file.GatherWarning(r.a.Context); warning != "" {
		r.a.Warn("%s", warning)
	}
	return r.gathered.job(r.a.Context, from, file.Gather, file.GatherPlace(r.a.Context))
}

func (r *localRun) gatherJob(job *local.Job) error {
	switch {
	case r.steps[0].Gather == "":
		return nil
	case r.Out != "":
		return r.gatherStep(r.steps[0], r.Out)
	}
	return inTemporary(func(dir string) error {
		if err := job.Save(r.a.Context, dir); err != nil {
			return err
		}
		return r.gatherStep(r.steps[0], dir)
	})
}

func (r *localRun) gatherChain(c *local.Chain) (err error) {
	for i, file := range r.steps {
		if job := c.LastJob(c.Folder.Chain.Steps[i].Name); c.Stop == nil && job != nil && file.Gather != "" {
			err = errors.Join(err, r.gatherStep(file, job.Dir))
		}
	}
	return err
}

// gatherFetched gathers the results that were downloaded into dir, if --gather is set.
func (c *fetchCommand) gatherFetched(a *app, g *gatherer, f *publisher.FetchedChain, dir string) (err error) {
	switch {
	case c.Gather == "":
		return nil
	case f.Folder == nil:
		return g.job(a.Context, dir, c.Gather, nil)
	}
	jobs := f.Folder.FinalJobs()
	if jobs == nil {
		return fmt.Errorf("the chain is %s, so it has no final results to gather; use --out alone to fetch the results so far", f.Folder.Manifest.State)
	}
	for _, job := range jobs {
		err = errors.Join(err, g.job(a.Context, job, c.Gather, nil))
	}
	return err
}

// gatherSweep gathers the rows of a sweep. One of its jobs has already been downloaded into dir.
func (c *fetchCommand) gatherSweep(a *app, g *gatherer, s *cli.Session, sweep table.Table, fetched task.JobID, dir string) error {
	return inTemporary(func(temporary string) error {
		files, err := tables.FetchSweep(a, s, sweep, fetched, dir, temporary)
		if err != nil {
			return err
		}
		return g.write(a.Context, &files, c.Gather)
	})
}

// showHowToGather prints the command that does what a submitted job file's gather key asks for. A cluster does not
// know where the script is, so the command must name the script's directory if the files belong there.
func showHowToGather(a *app, file *publisher.ChainFile, id task.JobID, servers string) {
	step := file.Steps[len(file.Steps)-1]
	dir := step.Gather
	switch beside, only := step.WritesBeside(a.Context); {
	case only:
		dir = filepath.Join(dir, beside)
	case beside != "":
		a.Warn("%s writes some files beside itself, but job fetch --gather puts all files under one directory; move those files into %s afterwards", step.Program, beside)
	}
	if dir != "" {
		a.Say("When it is done, gather its files with: sheaf job fetch %s --gather %s --server %s", id, terminal.ShellWord(dir), servers)
	}
}
