package tables

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cluster"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/referee"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// GatherFlag asks for the files of all tasks in one directory.
type GatherFlag struct {
	Gather string `help:"Copy the files that tasks wrote into this directory, at the paths that the program used. Existing files are never replaced." placeholder:"DIR"`
}

// CheckGather rejects an unusable directory before any work is done. out is the value of --out.
func CheckGather(dir, out string) error {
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

// InTemporary calls use with a new directory for results, and then deletes that directory.
func InTemporary(use func(dir string) error) error {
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

// Gatherer merges the files that tasks wrote. A command gathers before it prints its JSON report, so the outcome and
// any errors are kept until Show. The zero value is ready to use.
type Gatherer struct {
	Done []publisher.Gathered
	err  error
}

// Step gathers the results in dir as a job file's gather key says.
func (g *Gatherer) Step(a *app, file *publisher.JobFile, dir string) {
	outputs := file.Outputs(a.Context)
	if outputs.Warning != "" {
		a.Warn("%s", outputs.Warning)
	}
	g.job(a.Context, dir, file.Gather, outputs.Place)
}

// Unsaved is Step for a local job whose results are not in a directory.
func (g *Gatherer) Unsaved(a *app, file *publisher.JobFile, job *local.Job) {
	g.fail(InTemporary(func(dir string) error {
		err := job.Save(a.Context, dir)
		if err == nil {
			g.Step(a, file, dir)
		}
		return err
	}))
}

// Fetched gathers a job, or the final steps of a chain, that were downloaded into dir. place may be nil.
func (g *Gatherer) Fetched(ctx context.Context, f *publisher.Fetched, dir, to string, place func(string) string) {
	jobs := []string{dir}
	if f.Folder != nil {
		jobs = f.Folder.FinalJobs()
	}
	if jobs == nil {
		g.fail(fmt.Errorf("the chain is %s, so it has no final results to gather; use --out alone to fetch the results so far", f.Folder.Manifest.State))
	}
	for _, job := range jobs {
		g.job(ctx, job, to, place)
	}
}

// SweepToGather returns the rows of a job's sweep, without their outputs. It returns no rows if the job must be gathered
// alone, because the sweep has no other jobs or has a reduction that was not cancelled.
func SweepToGather(ctx context.Context, s *cli.Session, j protocol.JobView) (table.Table, error) {
	others, err := s.OtherJobs(ctx, j)
	if err != nil || len(others) == 0 {
		return table.Table{}, err
	}
	read, err := s.ReadExits(ctx, j.Job)
	if err != nil || slices.ContainsFunc(read.Jobs, func(j *cluster.SweepJob) bool { return j.Spec.Reduce != nil && !publisher.Cancelled.Is(j.View.State) }) {
		return table.Table{}, err
	}
	return table.Table{Rows: read.Table.Rows, Forgotten: read.Table.Forgotten}, nil
}

// Sweep gathers the rows from SweepToGather. One job has already been fetched into dir; Sweep downloads the others.
func (g *Gatherer) Sweep(a *app, s *cli.Session, t table.Table, checked referee.Report, fetched task.JobID, dir, to string) {
	for _, warning := range t.Warnings() {
		a.Warn("%s", warning)
	}
	g.fail(InTemporary(func(temporary string) error {
		var files publisher.Gathering
		err := files.AddSweep(t.Rows, func(id task.JobID) (string, error) {
			if id == fetched {
				return dir, nil
			}
			other := filepath.Join(temporary, id.String())
			j, err := s.KeptJob(a.Context, id)
			if err == nil {
				_, err = s.DownloadChecked(a.Context, checked, j, other, publisher.FetchOptions{WithoutInputs: true})
			}
			return other, err
		})
		if err != nil {
			return err
		}
		return g.write(a.Context, &files, to)
	}))
}

// job gathers the fetched job in from. place may be nil.
func (g *Gatherer) job(ctx context.Context, from, to string, place func(string) string) {
	files := publisher.Gathering{Place: place}
	err := files.AddJob(from)
	if err == nil {
		err = g.write(ctx, &files, to)
	}
	g.fail(err)
}

func (g *Gatherer) write(ctx context.Context, files *publisher.Gathering, to string) error {
	done, err := files.Write(ctx, to)
	if err == nil {
		g.Done = append(g.Done, done)
	}
	return err
}

// fail records an error, unless it is nil.
func (g *Gatherer) fail(err error) { g.err = errors.Join(g.err, err) }

// Show prints the outcome. Conflicts are an error.
func (g *Gatherer) Show(say func(string, ...any)) error {
	err := g.err
	for _, done := range g.Done {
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
	if g.Written+g.Unchanged+len(g.Conflicts) == 0 && g.Omitted == 0 {
		say("No files:     the tasks wrote none; --out DIR saves what they printed")
	}
	if g.Provisional > 0 {
		say("Not final:    the files of %s of a cancelled job; no result root covers them", terminal.Plural(g.Provisional, "task"))
	}
	if g.Omitted > 0 {
		say("Not gathered: the files of %s that failed, or whose result is missing or not final yet", terminal.Plural(g.Omitted, "task"))
	}
	if len(g.Joined) > 0 {
		say("Joined:       %s, in the order of the input", terminal.ClipLine(strings.Join(g.Joined, ", "), 80))
	}
	if len(g.Shared) > 0 {
		say("Kept once:    %s, which several tasks wrote identically; tasks cannot append to one file", terminal.ClipLine(strings.Join(g.Shared, ", "), 80))
	}
	const maxListed = 10
	lines, n := g.Conflicts, len(g.Conflicts)
	if n == 0 {
		return nil
	}
	if n > maxListed {
		lines = append(lines[:maxListed], fmt.Sprintf("and %d more", n-maxListed))
	}
	return fmt.Errorf("%s could not be gathered:\n  %s\nWith --out DIR, each task's files are kept separately in DIR", terminal.Plural(n, "file"), strings.Join(lines, "\n  "))
}

// ShowHowToGather prints the command that does what a submitted job file's gather key asks for. A cluster does not
// know where the script is, so the command must name the script's directory if the files belong there.
func ShowHowToGather(a *app, file *publisher.ChainFile, id task.JobID, servers string) {
	step := file.Steps[len(file.Steps)-1]
	dir := step.Gather
	switch outputs := step.Outputs(a.Context); {
	case outputs.Only:
		dir = filepath.Join(dir, outputs.Beside)
	case outputs.Beside != "":
		a.Warn("%s writes some files beside itself, but job fetch --gather puts all files under one directory; move those files into %s afterwards", step.Program, outputs.Beside)
	}
	if dir != "" {
		a.Say("When it is done, gather its files with: sheaf job fetch %s --gather %s --server %s", id, terminal.ShellWord(dir), servers)
	}
}
