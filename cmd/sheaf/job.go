package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type jobCommand struct {
	Submit jobSubmitCommand `cmd:"" help:"Submit a job."`
	Quote  jobQuoteCommand  `cmd:"" help:"Estimate what a job will cost, and how long it will take."`
	Bill   jobBillCommand   `cmd:"" help:"Show what a job has cost, and check it against the public log."`
	List   jobListCommand   `cmd:"" help:"List the cluster's jobs, newest first."`
	Show   jobShowCommand   `cmd:"" help:"Show the state of a job."`
	Watch  jobWatchCommand  `cmd:"" help:"Follow a job until it ends."`
	Fetch  jobFetchCommand  `cmd:"" help:"Download a job's results into a folder."`
	Cancel jobCancelCommand `cmd:"" help:"Cancel one of your jobs."`
}

type jobListCommand struct {
	Limit int `help:"How many." default:"20"`
	serverFlags
}

func (c *jobListCommand) Run(a *app) error {
	if err := terminal.InRange("--limit", int64(c.Limit), 1, 1e6, "jobs"); err != nil {
		return err
	}
	s, err := c.reader(a)
	if err != nil {
		return err
	}
	jobs, err := get[[]protocol.JobView](a.Context, s, protocol.PathJobs)
	if err != nil {
		return err
	}
	jobs = jobs[:min(len(jobs), c.Limit)]
	a.Print(jobs)
	if len(jobs) == 0 {
		a.Say("No job has been submitted to this cluster yet. Submit one with: sheaf job submit FILE --server %s", s.servers)
		return nil
	}
	var rows [][]string
	for _, j := range jobs {
		l := j.Levels[0]
		final := fmt.Sprintf("%d/%d", l.Released, l.Tasks)
		if bad := j.ErrorsText(strconv.Itoa); bad != "" {
			final += ", " + bad
		}
		rows = append(rows, []string{j.Job.String(), j.State, final, j.Project, j.Name})
	}
	a.Table([]string{"JOB", "STATE", "FINAL", "PROJECT", "NAME"}, rows)
	return nil
}

type jobShowCommand struct {
	Job task.JobID `arg:"" help:"The job's id."`
	serverFlags
}

func (c *jobShowCommand) Run(a *app) error {
	s, err := c.reader(a)
	if err != nil {
		return err
	}
	j, err := s.job(a.Context, c.Job)
	if err != nil {
		return err
	}
	kinds, err := s.taskErrors(a.Context, j)
	if err != nil {
		return err
	}
	if a.JSON {
		a.Print(struct {
			protocol.JobView
			TaskErrors []taskError `json:"task_errors,omitempty"`
		}{j, kinds})
		return nil
	}
	spec, _ := s.spec(a.Context, j.Job) // an extra, and no reason to fail
	showJob(a, j, spec)
	showTaskErrors(a, j, kinds, s.servers)
	return nil
}

// showJob shows a job, with what its publisher asked for where spec is known.
func showJob(a *app, j protocol.JobView, spec *task.JobSpec) {
	a.Say("Job %s  %s", j.Job, j.Name)
	a.Say("  project      %s", j.Project)
	a.Say("  state        %s", j.State)
	a.Say("  check        each task %s", checkText(j.Replicate, j.Bound, !j.Proof.IsZero()))
	if !j.Compare.IsZero() {
		a.Say("  compare      where bytes differ, the program %s says whether results are equal", j.Compare.Short())
	}
	showWishes(a, spec, j.Submitted)
	for _, l := range j.Levels {
		name := terminal.LevelName(l.Level)
		text := fmt.Sprintf("%d of %d final, %d begun", l.Released, l.Tasks, l.Begun)
		if l.Failed > 0 {
			text += fmt.Sprintf(", %d failed", l.Failed)
		}
		if l.Errors > 0 {
			text += fmt.Sprintf(", %d ended with an error of the program", l.Errors)
		}
		a.Say("  %-12s %s", name, text)
	}
	showDecided(a, j)
	if p := j.Progress; p != nil {
		a.Say("  attempts     %d handed out, %d returned, %d of them wrong%s", p.Attempts, p.Returned, p.Wrong, perResultText(j))
		if text := wrongText(j); text != "" {
			a.Say("  wrong        %s", text)
		}
		if p.Disputed > 0 {
			a.Say("  disputed     %s, left to your referee", terminal.Plural(p.Disputed, "task"))
		}
		a.Say("  credit       %s", quantity.Grouped(uint64(max(0, p.Credit))))
		if e := p.Energy; e != nil {
			a.Say("  energy       %s for each accepted result, checks included; modelled from the work, not measured", e)
		}
	}
	if j.Errata > 0 {
		a.Say("  errata       %s turned out to be wrong later; sheaf job fetch also gets the right ones", terminal.Plural(j.Errata, "result"))
	}
	if !j.ResultRoot.IsZero() {
		a.Say("  result root  %s", j.ResultRoot)
	}
	if !j.ReduceRoot.IsZero() {
		a.Say("  reduce root  %s", j.ReduceRoot)
	}
	if j.Finished > 0 {
		a.Say("  took         %s", quantity.DurationText(time.Duration(j.Finished-j.Submitted)*time.Millisecond))
	}
	if j.WaitsFor != "" {
		a.Say("  %s", j.WaitsFor)
	}
	if j.WaitsSince != 0 {
		a.Say("  since        %s UTC: no task was handed out, and no result came", dateText(j.WaitsSince))
	}
	if j.Helps != "" {
		a.Say("  would help   %s", j.Helps)
	}
	if j.State == "running" {
		accepted, when := "enough equal results came back", ""
		if j.Bound > 0 {
			accepted, when = "a result came back, and whoever checked it agrees, until its machine is found to have returned a wrong one", ", once no more of them can be wrong than the bound allows"
		}
		a.Say("Begun: handed out at least once. Accepted: %s; only the publisher sees it. Final: released for all to fetch, in groups of up to 4,096 tasks%s.", accepted, when)
	}
}

// wrongText says how many results of a job with a bound may be wrong by now.
func wrongText(j protocol.JobView) string {
	p := j.Progress
	switch {
	case j.Bound == 0 || p.WrongAtMost == 0:
		return ""
	case p.WrongAtMost > j.Bound && j.State == "done":
		return "too few results to say more of them than that others confirmed each"
	case p.WrongAtMost > task.BoundScale/4:
		return "too few results yet to say how many"
	}
	text := fmt.Sprintf("at most %.2g %% of the results, at 95 %% confidence", float64(p.WrongAtMost)*100/task.BoundScale)
	if j.State == "running" {
		text += "; they are final once that is within the bound"
	}
	return text
}

// perResultText says of a job with a bound how many results were returned for each that counts: that is what its checks
// cost.
func perResultText(j protocol.JobView) string {
	if j.Bound == 0 || len(j.Levels) != 1 || j.Progress.Accepted == 0 {
		return ""
	}
	return fmt.Sprintf("; %.2f returned for each accepted one", float64(j.Progress.Returned)/float64(j.Progress.Accepted))
}

// showDecided says what is known of tasks that are not final yet, or never will be.
func showDecided(a *app, j protocol.JobView) {
	decided, tasks := unreleased(j)
	p := j.Progress
	switch {
	case p != nil && j.State == "running":
		text := fmt.Sprintf("%d of %d", p.Accepted, tasks)
		if p.Failed > 0 {
			text += fmt.Sprintf(", and %d failed", p.Failed)
		}
		if decided > 0 {
			text += fmt.Sprintf("; %d of them not final yet", decided)
		}
		a.Say("  accepted     %s (only the publisher sees this, while the job runs)", text)
	case j.State == "cancelled" && decided > 0:
		a.Say("  lost         %d of %d were decided and not final, so they cannot be fetched", decided, tasks)
	}
}

// spec reads what a job was submitted with.
func (s *session) spec(ctx context.Context, job task.JobID) (*task.JobSpec, error) {
	b, err := s.read(ctx, protocol.SpecPath(job), protocol.MaxSpec)
	if err != nil {
		return nil, err
	}
	return protocol.DecodeSpec(b)
}

// showWishes says where and when a job's tasks are to run, if its publisher has said so: often that is why a job waits.
// A nil spec is one that could not be read.
func showWishes(a *app, spec *task.JobSpec, submitted task.Millis) {
	if spec == nil {
		return
	}
	for _, text := range whereText(spec.Regions) {
		a.Say("  where        %s", text)
	}
	if spec.Slack > 0 {
		a.Say("  slack        it may wait for cleaner power until %s UTC", dateText(submitted+spec.Slack))
	}
}

// whereText says where tasks run, or had better.
func whereText(r *task.Regions) (all []string) {
	if r != nil && len(r.Require) > 0 {
		all = append(all, "only in "+regionsText(r.Require))
	}
	if r != nil && len(r.Prefer) > 0 {
		all = append(all, "in "+regionsText(r.Prefer)+" first, while machines are free there")
	}
	return all
}

func regionsText(all []task.Region) string {
	var names []string
	for _, r := range all {
		names = append(names, string(r))
	}
	return strings.Join(names, ", ")
}

// checkText says how each task's result is checked.
func checkText(replicate uint8, bound uint32, proof bool) string {
	switch {
	case proof:
		return "computed once, its proof checked by two accounts"
	case bound > 0:
		return "computed once, some checked by others, at most " + task.BoundText(bound) + " wrong"
	case replicate < 2:
		return "computed once, by one account"
	case replicate == 2:
		return "computed 2 times, by different accounts; 2 equal results decide"
	}
	return fmt.Sprintf("computed up to %d times, by different accounts; %d equal results decide", replicate, replicate/2+1)
}

// taskError is one way in which tasks of a level ended that did not end with 0.
type taskError struct {
	Level  uint8     `json:"level"`
	Ended  string    `json:"ended"` // in words
	Exit   task.Exit `json:"exit"`
	Tasks  uint64    `json:"tasks"` // that ended so
	First  uint64    `json:"first"` // the first of them
	Stderr string    `json:"stderr,omitempty"`
	Again  string    `json:"again,omitempty"` // a command that runs the first one here
}

// Bounds on how much of a large job is read to count its errors.
const (
	maxErrorPages = 8       // of protocol.MaxPage results, for each level
	maxErrorKinds = 10      // told one by one
	maxErrorText  = 200     // bytes of a standard error that are shown
	maxErrorRead  = 4 << 10 // bytes of it that are looked at
	maxErrorFetch = 1 << 20 // bytes of it that are fetched for the last of them
)

// taskErrors counts the errors of a job's released tasks by their kind, the first to occur first.
func (s *session) taskErrors(ctx context.Context, j protocol.JobView) ([]taskError, error) {
	var all []taskError
	for _, l := range j.Levels {
		if l.Errors+l.Failed == 0 {
			continue
		}
		kinds, err := s.levelErrors(ctx, j, l)
		if err != nil {
			return nil, err
		}
		all = append(all, kinds...)
	}
	if len(all) > 0 {
		s.addAgain(ctx, j, all)
	}
	return all, nil
}

// levelErrors reads results of a level until all of its errors are found.
func (s *session) levelErrors(ctx context.Context, j protocol.JobView, l protocol.LevelView) (kinds []taskError, err error) {
	var found, from uint64
	for range maxErrorPages {
		var page protocol.ResultPage
		if err := s.Remote.GetJSON(ctx, protocol.ResultsPath(j.Job, l.Level, from, protocol.MaxPage), &page, nil); err != nil {
			return nil, err
		}
		for _, r := range page.Results {
			if r.Exit == 0 {
				continue
			}
			found++
			kinds = s.addError(ctx, j, l.Level, r, kinds)
		}
		if page.Done || found >= l.Errors+l.Failed || page.Next <= from {
			break
		}
		from = page.Next
	}
	return kinds, nil
}

// addError counts one result, and keeps what the first of its kind said.
func (s *session) addError(ctx context.Context, j protocol.JobView, level uint8, r protocol.ResultView, kinds []taskError) []taskError {
	ended := terminal.Printable(r.Ended)
	if r.Why != "" {
		ended += ": " + terminal.Printable(r.Why)
	}
	if i := slices.IndexFunc(kinds, func(e taskError) bool { return e.Ended == ended }); i >= 0 {
		kinds[i].Tasks++
		return kinds
	}
	if len(kinds) == maxErrorKinds {
		return kinds // what is missing shows in the level's count
	}
	e := taskError{Level: level, Ended: ended, Exit: r.Exit, Tasks: 1, First: r.Index}
	for i, f := range r.Files {
		if f.Name == task.OutputStderr {
			e.Stderr = s.errorEnd(ctx, protocol.OutputPath(j.Job, level, r.Index, i), f.Size)
		}
	}
	return append(kinds, e)
}

// errorEnd is the last lines of an output of so many bytes that say something, or "". It is an extra: where it cannot
// be read, the rest is told without it.
func (s *session) errorEnd(ctx context.Context, path string, size int64) string {
	r, err := s.Remote.Stream(ctx, path, nil)
	if err != nil {
		return ""
	}
	defer r.Close()
	whole := size <= maxErrorFetch
	if skip := size - maxErrorRead; whole && skip > 0 {
		if _, err := io.CopyN(io.Discard, r, skip); err != nil {
			return ""
		}
	}
	b, err := io.ReadAll(io.LimitReader(r, maxErrorRead))
	if err != nil {
		return ""
	}
	return errorEnd(string(b), whole)
}

// addAgain adds how to run tasks of level 0 here. Those of which the arguments follow from more than the specification
// get no command.
func (s *session) addAgain(ctx context.Context, j protocol.JobView, kinds []taskError) {
	spec, err := s.spec(ctx, j.Job)
	if err != nil || spec.HasIndex(0) {
		return
	}
	for i := range kinds {
		if kinds[i].Level > 0 || kinds[i].First >= spec.Count(0) {
			continue
		}
		if t, err := spec.Task(j.Job, 0, kinds[i].First, nil); err == nil {
			kinds[i].Again = runAgain(&t)
		}
	}
}

// runAgain is the command that does here what a volunteer did.
func runAgain(t *task.Task) string {
	words := []string{"sheaf task run PROGRAM.wasm"}
	if len(t.Inputs) > 0 {
		words = append(words, "--in DIR")
	}
	words = append(words, fmt.Sprintf("--seed %d --work %d --memory %s", t.Seed, t.Limits.Work, sizeFlag(t.Limits.Memory)))
	if wall := time.Duration(t.Limits.Wall) * time.Millisecond; wall != time.Hour { // which it is without being said
		words = append(words, "--wall "+wall.String())
	}
	if len(t.Args) > 0 {
		words = append(words, "--")
	}
	for _, arg := range t.Args {
		words = append(words, terminal.ShellWord(arg))
	}
	return strings.Join(words, " ")
}

// showTaskErrors tells in how many tasks each error occurred, and how to look at one.
func showTaskErrors(a *app, j protocol.JobView, kinds []taskError, servers string) {
	if len(kinds) == 0 {
		return
	}
	a.Say("")
	a.Say("Tasks that ended with an error, by kind:")
	var found, all uint64
	for _, l := range j.Levels {
		all += l.Errors + l.Failed
	}
	var left *taskError // the first of level 0 after which there are outputs
	again := false
	for i, e := range kinds {
		found += e.Tasks
		where := ""
		if e.Level > 0 {
			where = " of " + terminal.LevelName(e.Level)
		}
		a.Say("  %-12s %s; first task %d%s", terminal.Plural(e.Tasks, "task")+":", e.Ended, e.First, where)
		if e.Stderr != "" {
			a.Say("               it wrote: %s", e.Stderr)
		}
		if e.Again != "" {
			a.Say("               run it here: %s", e.Again)
			again = true
		}
		if left == nil && e.Level == 0 && e.Exit <= 63 {
			left = &kinds[i]
		}
	}
	if all > found {
		a.Say("  and %s more, which are not counted here", terminal.Plural(all-found, "task"))
	}
	if again {
		a.Say("Replace PROGRAM.wasm with your file, and DIR with a folder that has the job's inputs.")
	}
	if left != nil {
		a.Say("What one left:  sheaf job fetch %s --out DIR --server %s, and then in DIR/tasks/%010d", j.Job, servers, left.First)
	}
}
