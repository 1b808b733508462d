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

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/userdir"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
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

// gather copies the files of the fetched job in from, and prints the outcome. Conflicts are an error.
func gather(ctx context.Context, say func(string, ...any), from, to string) error {
	job, err := publisher.ReadJobFolder(from)
	if err != nil {
		return err
	}
	g, err := job.Gather(ctx, to)
	if err != nil {
		return err
	}
	what := terminal.Plural(g.Written, "new file")
	if g.Unchanged > 0 {
		what += fmt.Sprintf(" and %d unchanged", g.Unchanged)
	}
	if job.Spec.Reduce != nil {
		what += " from the reduction"
	}
	if to == "." {
		to = "the current directory"
	}
	say("Gathered:     %s, in %s", what, to)
	if g.Omitted > 0 {
		say("Not gathered: the files of %s without a successful, final result", terminal.Plural(g.Omitted, "task"))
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

func (r *localRun) gatherJob(job *local.Job) error {
	ctx, to := r.a.Context, r.steps[0].Gather
	switch {
	case to == "":
		return nil
	case r.Out != "":
		return gather(ctx, r.say, r.Out, to)
	}
	return inTemporary(func(dir string) error {
		if err := job.Save(ctx, dir); err != nil {
			return err
		}
		return gather(ctx, r.say, dir, to)
	})
}

func (r *localRun) gatherChain(c *local.Chain) (err error) {
	for i, file := range r.steps {
		if job := c.LastJob(c.Folder.Chain.Steps[i].Name); job != nil && file.Gather != "" {
			err = errors.Join(err, gather(r.a.Context, r.say, job.Dir, file.Gather))
		}
	}
	return err
}

// gatherFetched gathers the results that were downloaded into dir, if --gather is set.
func (c *fetchCommand) gatherFetched(a *app, f *publisher.FetchedChain, dir string) (err error) {
	switch {
	case c.Gather == "":
		return nil
	case f.Folder == nil:
		return gather(a.Context, a.Say, dir, c.Gather)
	}
	jobs := f.Folder.FinalJobs()
	if jobs == nil {
		return fmt.Errorf("the chain is %s, so it has no final results to gather; use --out alone to fetch the results so far", f.Folder.Manifest.State)
	}
	for _, job := range jobs {
		err = errors.Join(err, gather(a.Context, a.Say, job, c.Gather))
	}
	return err
}

// showHowToGather prints the command that does what a submitted job file's gather key asks for.
func showHowToGather(a *app, file *publisher.ChainFile, id task.JobID, servers string) {
	if dir := file.Steps[len(file.Steps)-1].Gather; dir != "" {
		a.Say("When it is done, gather its files with: sheaf job fetch %s --gather %s --server %s", id, terminal.ShellWord(dir), servers)
	}
}
