package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/addons/tables"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

type runCommand struct {
	tables.JobFlags
	cli.YesFlag
	Out   string `help:"Keep all outputs in this directory, as sheaf job fetch does." placeholder:"DIR"`
	Cores int    `help:"How many tasks run at a time. Default: one for each core." placeholder:"N"`
	GPU   bool   `name:"gpu" help:"Run models on the GPU. The results are the same."`
	tables.GatherFlag
	tables.Flags
}

// localRun prints the progress and the outcome of a job or a chain that runs on this machine.
type localRun struct {
	*runCommand
	*tables.Printer
	a     *app
	steps []*publisher.JobFile

	runner sandbox.Runner
	tasks  table.Table // of an ordinary job
	jobs   int         // of a chain, that have ended
	reused uint64      // of these jobs
	files  bool        // there are output files that the user may still ask for
	failed bool        // a task of an ordinary job has failed

	refused  error // see publisher.FailedRequests
	gathered tables.Gatherer
	warnings local.Warnings
}

func (c *runCommand) Run(a *app) error {
	c.Cores = cmp.Or(c.Cores, runtime.GOMAXPROCS(0))
	p, err := c.Printer(a)
	if err := cmp.Or(err, terminal.InRange("--cores", int64(c.Cores), 1, 4096, "")); err != nil {
		return err
	}
	c.OutDir = c.Out
	p.Source = c.File
	p.Dir = c.Out
	defer c.Close()
	file, err := c.Load(a, cli.ServerFlags{}.Python(a))
	if err != nil {
		return err
	}
	willGather(file, c.Gather)
	for _, step := range file.Steps {
		step.Fits = c.fits
	}
	plan, err := cli.ServerFlags{}.PlanHere(a, file, nil)
	if err != nil {
		return err
	}
	if err := p.ProtectInputs(func(path string) bool {
		return file.Reads(plan, path) || c.Reads(path) || c.Out != "" && publisher.IsResultFile(c.Out, path)
	}); err != nil {
		return err
	}
	r := &localRun{runCommand: c, Printer: p, a: a, steps: file.Steps}
	if err := r.chooseGather(plan); err != nil {
		return err
	}
	if r.runner, err = local.NewRunner(a.Warn); err != nil {
		return err
	}
	if c.GPU {
		card, err := local.OpenCard(a.Context, a.Warn)
		if err != nil {
			return fmt.Errorf("--gpu: %w", err)
		}
		defer card.Close()
		r.runner.Card = card
		r.Say("Using %s.", card.Status().Describe())
		defer func() { r.Say("%s ran on the GPU.", terminal.Plural(card.Status().Products, "matrix product")) }()
	}
	if plan.Job() == nil { // Open changes a chain's directory, so ask first
		if err := c.ConfirmSize(a, plan.MaxTasks()); err != nil {
			return err
		}
	}
	if c.Out != "" && len(file.Steps[0].Mkdir) == 0 {
		plan.KeepDirsOf(c.Out)
	}
	work, err := local.Open(plan, local.Options{ChainDir: c.Out})
	if err != nil {
		return err
	}
	switch work := work.(type) {
	case *local.Job:
		err = r.job(work)
		if err == nil {
			err = r.gathered.Show(r.Say)
		}
	case *local.Chain:
		err = r.chain(work)
		r.refused = work.FailedRequests(a.Context)
	}
	if w := &r.warnings; w.Tasks > 0 {
		a.Warn("%s wrote warnings; the first is: %s", terminal.Plural(w.Tasks, "successful task"), terminal.Printable(w.First))
	}
	err = cmp.Or(err, a.WriteError()) // the table may have been the only copy of the results
	err = cmp.Or(err, work.Close(err != nil || r.files))
	if err == nil && r.failed {
		return terminal.Told(terminal.ExitTaskErrors)
	}
	return cmp.Or(err, r.refused)
}

// fits refuses a model for which this machine has too little memory.
func (c *runCommand) fits(spec *task.JobSpec) error {
	need, room := spec.MemoryOf(0), local.Memory()
	if need <= room || room == 0 || c.GPU || c.Yes {
		return nil
	}
	return fmt.Errorf("the model needs at least %s of memory, but this machine has %s for tasks; use a smaller model, --gpu or sheaf job submit, or add --yes to try anyway",
		quantity.BytesText(need), quantity.BytesText(room))
}

// willGather tells the planner about --gather, so that it tests whether the last step's files can be joined.
func willGather(file *publisher.ChainFile, dir string) {
	last := file.Steps[len(file.Steps)-1]
	last.Gather = cmp.Or(dir, last.Gather)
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
		err = cmp.Or(err, tables.CheckGather(file.Gather, r.Out))
	}
	return err
}

// reportEvery is how often progress is printed when the output is not a terminal.
const reportEvery = 30 * time.Second

// compute runs a job or a chain, and shows its progress.
func (r *localRun) compute(work local.Work, what string, cores int) error {
	r.Say("Running %s on %s of this machine.", what, terminal.Plural(cores, "core"))
	draw, erase := r.a.Progress()
	defer erase()
	_, people := r.a.Width()
	drawn := time.Now()
	return work.Run(r.a.Context, r.runner, cores, local.Watcher{
		Task: func(p local.Progress) error {
			inChain, prefix := p.Round.Step != nil, ""
			if inChain {
				prefix = p.Round.String() + ": "
			}
			switch since := time.Since(drawn); {
			case r.Follow && !inChain: // the rows show the progress
			case people && since >= terminal.DrawEvery:
				drawn = time.Now()
				draw(p.Done, p.Total)
			case since >= reportEvery:
				drawn = time.Now()
				r.Say("%s%d of %d tasks are done.", prefix, p.Done, p.Total)
			}
			if err := r.warnings.Add(p); err != nil || inChain || p.Level > 0 {
				return err
			}
			rows, err := p.ReadRows(r.tasks, r.Reader)
			if err == nil && !rows[0].Lost { // lost calls are repeated
				r.Rows(table.Table{Rows: rows})
			}
			return err
		},
		Round: func(round local.Round) error {
			erase()
			drawn = time.Now()
			return r.roundEnded(round)
		},
	})
}

// job computes the missing results of an ordinary job, prints them, and writes the requested files.
func (r *localRun) job(job *local.Job) (err error) {
	ctx, tasks := r.a.Context, int(job.Spec.Count(0))
	if r.Out != "" {
		saved := filepath.Join(r.Out, lock.FileName)
		if t, m, err := publisher.ReadTable(r.Out, r.Reader); err == nil && m.Job == job.ID && m.Complete() && t.Lost() == nil {
			r.Say("%s already contains all results of this job.", r.Out)
			r.Rows(t)
			r.failed = t.Count(table.Failed) > 0
			return r.finishRun(t, job, m.ResultRoot, m.ReduceRoot, publisher.RetryRoots(r.Out))
		} else if err == nil && m.Spec.Program != job.Spec.Program && fsutil.Exists(saved) {
			return fmt.Errorf("%s contains results from a different environment; to continue with its packages, use --requirements %s, or choose another directory with --out", r.Out, terminal.ShellWord(saved))
		} else if err == nil && m.Job != job.ID {
			return fmt.Errorf("%s contains the results of another job, or of an earlier version of this job; delete it, or choose another directory with --out", r.Out)
		}
	}
	if err := r.ConfirmSize(r.a, uint64(tasks)); err != nil {
		return err
	}
	if err := r.save(ctx, job); err != nil {
		return err
	}
	if r.tasks, err = job.Table(ctx, r.Reader); err != nil {
		return err
	}
	err = r.compute(job, terminal.Plural(tasks, "task"), min(r.Cores, tasks*job.Spec.Setup.Cores()))
	status := job.Status()
	if err != nil {
		if status.Done > 0 {
			r.Say("%d of %s are done. Run the same command again to resume.", status.Done, terminal.Plural(tasks, "task"))
			err = errors.Join(err, r.save(context.WithoutCancel(ctx), job))
		}
		return err
	}
	if err := r.save(ctx, job); err != nil {
		return err
	}
	var retries []task.Digest
	for _, retry := range job.Retries() {
		retries = append(retries, retry.Status().Root)
	}
	err = r.finishRun(r.tasks, job, status.Root, status.View.ReduceRoot, retries)
	r.tell(job)
	return err
}

func (c *runCommand) save(ctx context.Context, job *local.Job) error {
	if c.Out == "" {
		return nil
	}
	err := job.Save(ctx, c.Out)
	if errors.Is(err, publisher.ErrFolder) {
		return fmt.Errorf("--out: %w", errors.Unwrap(err)) // without the words about a fetch
	}
	return err
}

// finishRun prints the table with the job's roots. reduced is zero without a reduction.
func (r *localRun) finishRun(t table.Table, job *local.Job, root, reduced task.Digest, retries []task.Digest) error {
	r.Report = tables.Report{Job: job.ID, ResultRoot: root, ReduceRoot: reduced, Reused: &job.Reused, Runtime: publisher.RuntimeOf(&job.Spec)}
	r.refused = publisher.FailedRequests(t)
	r.Fetch = func(_ task.JobID, dir string) error { return job.Save(r.a.Context, dir) }
	err := r.Finish(t, job.Spec.Name, string(publisher.Done))
	if err == nil {
		if file := r.steps[0]; file.Gather != "" && r.Out != "" {
			r.gathered.Step(r.a, file, r.Out)
		} else if file.Gather != "" {
			r.gathered.Unsaved(r.a, file, job)
		}
		r.printReport()
	}
	r.Say("Result root:  %s", root)
	showRetryRoots(r.Say, retries)
	if !reduced.IsZero() {
		r.Say("Reduce root:  %s", reduced)
	}
	return err
}

// printReport prints the JSON report once the files have been gathered.
func (r *localRun) printReport() {
	r.Report.Gathered = r.gathered.Done
	r.a.Print(&r.Report)
}

// tell prints the first failure and the reduction's output.
func (r *localRun) tell(job *local.Job) {
	if job.Reused > 0 {
		r.Say("%s came from an earlier run.", terminal.Plural(job.Reused, "result"))
	}
	stopped, logs, missing := 0, false, job.Spec.Setup.Space()
	for level, results := range job.Results {
		for i, result := range results {
			if result.Unchecked != nil && (result.Exit.Trap() || result.Exit == task.ExitFailed) {
				stopped++
			}
			missing.Results = missing.Unmatched(result.Outputs)
			logs = logs || result.Unchecked != nil
			r.files = r.files || r.Out == "" && slices.ContainsFunc(result.Outputs, isFile)
			rows := []table.Row{{Spec: &job.Spec}}
			if result.Exit == 0 || r.failed || job.Spec.Packed() || result.ReadTask(rows, r.Reader) != nil {
				continue
			}
			name := fmt.Sprintf("Task %d", i)
			if level > 0 {
				name += " of " + terminal.LevelName(uint8(level))
			}
			r.failed = true
			r.explain(name, r.steps[0], &job.Spec, uint8(level), &rows[0], result.Log())
		}
	}
	r.failed = r.failed || r.tasks.Count(table.Failed) > 0
	if len(missing.Results) > 0 && !r.failed {
		r.a.Warn("no task wrote anything that matches these results: %q. Paths are relative to the working directory.", missing.Results)
	}
	if last := len(job.Results) - 1; last > 0 && job.Results[last][0].Exit == 0 {
		const most = 4 << 10
		if b, _ := io.ReadAll(io.LimitReader(job.Results[last][0].Open(task.OutputStdout), most+1)); len(b) > 0 {
			r.Say("\nThe reduction printed:%s", quoted(quantity.Clip(string(b), most)))
		}
	}
	switch {
	case r.Out != "" && stopped > 0:
		r.Say("The results are in %s. Stopped tasks (%d) have no outputs; their logs and any rejected files are in %s.",
			r.Out, stopped, filepath.Join(r.Out, publisher.UncheckedName))
	case r.Out != "" && logs:
		r.Say("The results are in %s, and the tasks' logs are in %s.", r.Out, filepath.Join(r.Out, publisher.UncheckedName))
	case r.Out != "":
		r.Say("All outputs are in %s.", r.Out)
	case r.files && r.steps[0].Gather == "" && r.Prompt == "":
		r.Say("Tasks also wrote files. To get them, run the same command with --gather DIR or --out DIR; nothing will be recomputed.")
	}
}

// explain prints how the first failed task ended, and what can be done about it. log may be nil.
func (r *localRun) explain(name string, file *publisher.JobFile, spec *task.JobSpec, level uint8, row *table.Row, log *task.Log) {
	r.Say("\n%s was the first to fail: %s%s%s", name, cmp.Or(row.Why, row.Exit.String()), quoted(row.Stderr), logText("  ", log))
	if advice := publisher.LimitAdvice(spec, level, row.Exit, row.Why); advice != "" {
		r.Say("%s", advice)
		return
	}
	stderr := cmp.Or(row.Stderr, row.Why, cmp.Or(log, &task.Log{}).Stderr)
	file = new(*file)
	file.Python = local.PythonTools(r.a.Warn) // so that the advice knows of downloaded runtimes
	for _, advice := range file.FailureAdvice(r.a.Context, spec, level, stderr) {
		r.Say("%s", advice)
	}
}

// isFile reports whether an output is a file under /out.
func isFile(f task.OutputFile) bool { return strings.HasPrefix(f.Name, task.OutputDir) }

// quoted indents a task's output, starting on a new line.
func quoted(text string) string { return indented("    ", slices.Collect(strings.Lines(text))) }

func indented(indent string, lines []string) (text string) {
	for _, line := range lines {
		text += "\n" + indent + terminal.Printable(strings.TrimRight(line, "\r\n"))
	}
	return text
}
