package jobs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/addons/tables"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cluster"
	"github.com/sheafgrid/sheaf/publisher/referee"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

type fetchCommand struct {
	Job         string `arg:"" help:"The job's ID or name."`
	Out         string `help:"Directory for the results. It must be new, empty, or from an earlier fetch of the same job." placeholder:"DIR"`
	OnlyReduced bool   `help:"If the job has a reduction, fetch only its output. Implies --no-inputs."`
	NoInputs    bool   `help:"Leave out the programs and inputs, which only recomputing needs."`
	OnlyLast    bool   `help:"If it is a chain, fetch only its last job."`
	tables.GatherFlag
	cli.ResultFlags

	place func(string) string // see publisher.Gathering
}

func (c *fetchCommand) Run(a *app) error {
	switch err := tables.CheckGather(c.Gather, c.Out); {
	case err != nil:
		return err
	case c.Out != "":
		return c.fetch(a, c.Out)
	case c.Gather == "":
		return terminal.Usagef("the results need a directory; add --out DIR or --gather DIR")
	}
	return tables.InTemporary(func(dir string) error { return c.fetch(a, dir) })
}

// fetch downloads the results into out, which is temporary if --out is not set.
func (c *fetchCommand) fetch(a *app, out string) error {
	terminal.OutliveReaders()
	s, id, err := c.ReaderOf(a, c.Job)
	if err != nil {
		return err
	}
	j, err := s.KeptJob(a.Context, id)
	if err == nil && j.Chain != nil && c.OnlyLast {
		j, err = lastJob(a, s, j)
	}
	var sweep table.Table
	if err == nil && c.Gather != "" {
		sweep, err = tables.SweepToGather(a.Context, s, j)
	}
	if err == nil && (sweep.Rows == nil || c.Out != "") {
		err = s.WarnOfOtherJobs(a.Context, j, a.Warn)
	}
	if err != nil {
		return err
	}
	var checked referee.Report
	if sweep.Rows != nil {
		checked, err = s.CheckSweep(a.Context, j.Job, table.Reader{})
	} else {
		checked, err = s.Check(a.Context, table.Reader{}, j)
	}
	if err != nil {
		return err
	}
	f, err := c.download(a, s, checked, j, out)
	verdict := checked.Err()
	switch wrong := errors.Is(verdict, publisher.ErrWrongResults); {
	case err != nil:
		return err
	case wrong && c.Sample >= 0 && c.Out != "":
		return fmt.Errorf("%w. Any results are in %s", verdict, c.Out)
	case wrong && c.Sample >= 0:
		return verdict
	}
	var g tables.Gatherer
	if sweep.Rows != nil {
		g.Sweep(a, s, sweep, checked, j.Job, out, c.Gather)
	} else if c.Gather != "" {
		g.Fetched(a.Context, f, out, c.Gather, c.place)
	}
	report := c.report(j, f)
	report.Gathered, report.Statement = g.Done, cli.Worded(checked.Statement)
	c.show(a, s, j, f, report, sweep.Rows != nil)
	return cmp.Or(g.Show(a.Say), verdict, s.FailedRequests(a.Context, j))
}

func (c *fetchCommand) withoutInputs() bool { return c.NoInputs || c.OnlyReduced || c.Out == "" }

// download writes the results into out, with a progress bar.
func (c *fetchCommand) download(a *app, s *cli.Session, checked referee.Report, j protocol.JobView, out string) (*publisher.FetchedChain, error) {
	status, _ := a.StatusLine()
	options := publisher.FetchOptions{OnlyReduced: c.OnlyReduced, WithoutInputs: c.withoutInputs()}
	options.Progress = func(p publisher.Progress) {
		if p.InputBytes > 0 {
			status("Fetching programs and inputs: %s", quantity.BytesText(p.InputBytes))
		} else if j.Chain == nil && p.AllFiles > 0 {
			status("%s %d of %d outputs, %s", terminal.Bar(p.Files, p.AllFiles, 24), p.Files, p.AllFiles, quantity.BytesText(p.Bytes))
		}
	}
	jobDone, erase := a.Progress()
	defer erase()
	f, err := s.DownloadChecked(a.Context, checked, j, out, options, jobDone)
	if publisher.CodeOf(err) == publisher.CodeUnavailable || errors.Is(err, io.ErrUnexpectedEOF) {
		err = fmt.Errorf("%w; run the same command again to continue", err)
	}
	return f, err
}

// show says what was fetched. wholeSweep is set if the other jobs of its sweep were gathered too.
func (c *fetchCommand) show(a *app, s *cli.Session, j protocol.JobView, f *publisher.FetchedChain, report fetchReport, wholeSweep bool) {
	failures := shortfall{f.Released, f.Errors, f.Failed, f.Empty, f.Unreduced}
	if c.Out == "" {
		report.Result, report.Table, report.Verify = "", "", ""
		a.Print(report)
		if j.Chain != nil {
			showMarked(a, j.Chain)
		} else {
			showUnfinished(a, f)
		}
		if !wholeSweep { // otherwise a retry may have replaced the failures
			failures.tell(a, cli.ShowText(j.Job, s.Servers()))
		}
		return
	}
	a.Print(report)
	what, dir, details := outputsText(f.Files, f.Reduced), c.Out, c.showJob
	if j.Chain != nil {
		what, dir, details = terminal.Plural(f.Jobs, "job")+" with "+terminal.Plural(f.Files, "output"), filepath.Join(c.Out, "steps"), showFetchedChain
	}
	a.Say("Fetched %s (%s) into %s.", what, quantity.BytesText(f.Bytes), dir)
	failures.tell(a, cli.ShowText(j.Job, s.Servers()))
	if f.Errata > 0 {
		a.Say("%s turned out to be wrong after becoming final. The outputs here are the corrected ones. The result root covers the wrong ones, which are kept in originals/ and listed in errata.ndjson.", terminal.Plural(f.Errata, "result"))
	}
	details(a, j, f)
	showMissingInputs(a, report.MissingInputs)
	if !report.ResultRoot.IsZero() {
		a.Say("Result root:  %s", report.ResultRoot)
	}
	if report.Complete && !c.withoutInputs() {
		a.Say("Anyone with a copy of the directory can check it, offline, with:\n  %s", report.Verify)
	} else {
		a.Say("Check the results at any time, offline, with: sheaf verify %s", terminal.ShellWord(c.Out))
	}
}

// lastJob returns the job that ends a chain.
func lastJob(a *app, s *cli.Session, j protocol.JobView) (protocol.JobView, error) {
	step, last := cluster.LatestJob(j.Chain)
	if !publisher.Done.Is(j.State) || step < 0 {
		return j, fmt.Errorf("chain %s is %s, so it has no last result; omit --only-last to fetch the results so far", j.Job, j.State)
	}
	if j.Chain.Marked > 0 {
		fmt.Fprintln(a.Stderr, markedText(j.Chain.Marked))
	}
	return s.Job(a.Context, last)
}

// fetchReport is what sheaf job fetch prints with --json.
type fetchReport struct {
	Job      task.JobID `json:"job"`
	State    string     `json:"state"`
	Complete bool       `json:"complete"`
	Out      string     `json:"out"`
	publisher.Fetched

	Errata      uint64      `json:"errata,omitempty"`
	Jobs        *int        `json:"jobs,omitempty"`   // of a chain
	Marked      *int        `json:"marked,omitempty"` // of a chain
	Provisional uint64      `json:"provisional,omitempty"`
	Result      string      `json:"result,omitempty"` // the directory with a chain's last result
	Table       string      `json:"table,omitempty"`
	ResultRoot  task.Digest `json:"result_root,omitzero"`
	ReduceRoot  task.Digest `json:"reduce_root,omitzero"`
	Fingerprint task.Digest `json:"fingerprint,omitzero"`
	Verify      string      `json:"verify_command,omitempty"`

	MissingInputs []string             `json:"missing_inputs,omitempty"`
	Statement     cli.Statement        `json:"statement,omitzero"`
	Gathered      []publisher.Gathered `json:"gathered,omitempty"`
}

// pin adds the command with which a reviewer checks a complete directory.
func (r *fetchReport) pin(fingerprint task.Digest) {
	r.Fingerprint = fingerprint
	r.Verify = fmt.Sprintf("sheaf verify %s --root %s --fingerprint %s --sample 300", terminal.ShellWord(r.Out), r.ResultRoot, fingerprint)
}

// showMissingInputs names the programs and inputs that a directory lacks.
func showMissingInputs(a *app, names []string) {
	if len(names) > 0 {
		a.Say("The cluster no longer had %s: %s. Recomputing needs the original files, which sheaf verify takes with --from JOBFILE.",
			terminal.Count(len(names), "program or input", "programs or inputs"), quantity.Clip(strings.Join(names, ", "), 400))
	}
}

func (c *fetchCommand) report(j protocol.JobView, f *publisher.FetchedChain) fetchReport {
	r := fetchReport{Job: j.Job, Out: c.Out, Fetched: f.Fetched, Errata: f.Errata}
	if j.Chain != nil {
		m := &f.Folder.Manifest
		r.MissingInputs = cmp.Or(m.Inputs, &publisher.ManifestInputs{}).Missing
		r.State, r.ResultRoot, r.Jobs, r.Marked = m.State, m.ResultRoot, &f.Jobs, &j.Chain.Marked
		if publisher.Done.Is(m.State) {
			r.Complete, r.Result = true, f.Folder.ResultDir()
			r.pin(f.Folder.Fingerprint())
		}
		return r
	}
	m := f.Manifest
	r.MissingInputs = cmp.Or(m.Inputs, &publisher.ManifestInputs{}).Missing
	r.State, r.ResultRoot, r.ReduceRoot, r.Complete = m.State, m.ResultRoot, m.ReduceRoot, m.Complete()
	if r.Complete {
		r.pin(m.Fingerprint())
	}
	if m.Provisional != nil {
		r.Provisional = m.Provisional.Count
	}
	if m.HasTable() {
		r.Table = filepath.Join(c.Out, publisher.TableName)
	}
	return r
}

// showUnfinished says so if a fetched job is still running or was cancelled.
func showUnfinished(a *app, f *publisher.FetchedChain) {
	m := f.Manifest
	switch l := m.Levels[0]; {
	case m.Complete():
	case publisher.Cancelled.Is(m.State):
		a.Say("The job was cancelled when %d of %s were final. No more results will arrive.", l.Released, terminal.Plural(l.Tasks, "task"))
	default:
		a.Say("The job is %s; %d of %s are final so far.", m.State, l.Released, terminal.Plural(l.Tasks, "task"))
	}
}

func (c *fetchCommand) showJob(a *app, _ protocol.JobView, f *publisher.FetchedChain) {
	showUnfinished(a, f)
	m := f.Manifest
	if p := m.Provisional; p != nil {
		a.Say("Not final:    %s, in %s; provisional.ndjson lists them.", terminal.Plural(p.Count, "result"), filepath.Join(c.Out, "provisional"))
		if publisher.Running.Is(m.State) {
			a.Say("Fetch into the same directory again later to replace the provisional results with final results.")
		}
	}
	if m.HasTable() {
		a.Say("Table:        %s", filepath.Join(c.Out, publisher.TableName))
	} else if m.Spec.Collect == task.CollectTable && !c.OnlyReduced {
		a.Say("There is no %s: a table holds at most %s tasks.", publisher.TableName, quantity.Grouped(table.MaxRows))
	}
}

func showFetchedChain(a *app, j protocol.JobView, f *publisher.FetchedChain) {
	showMarked(a, j.Chain)
	switch m := &f.Folder.Manifest; publisher.State(m.State) {
	case publisher.Done:
		a.Say("Last result:  %s", f.Folder.ResultDir())
	case publisher.Running:
		a.Say("The chain is running. Fetch into the same directory again later to get the rest.")
	default:
		a.Say("The chain is %s; no more results will arrive. %s", m.State, j.WaitsFor)
	}
}

// shortfall counts the tasks of a job that did not exit with 0.
type shortfall struct {
	Tasks  uint64 // with a result
	Errors uint64 // the program ended with an error or a trap
	Failed uint64 // the attempts ran out
	Empty  uint64 // of both: left no output

	Unreduced uint64 // tasks of the reduction that did not end with 0
}

// tell prints these counts, if any task failed, and the command that shows why.
func (f shortfall) tell(a *app, command string) {
	if f.Errors+f.Failed+f.Unreduced == 0 {
		return
	}
	var kinds []string
	if f.Errors > 0 {
		kinds = append(kinds, fmt.Sprintf("%d exited with an error", f.Errors))
	}
	if f.Failed > 0 {
		kinds = append(kinds, fmt.Sprintf("%d ran out of attempts", f.Failed))
	}
	if len(kinds) > 0 {
		text := strings.Join(kinds, " and ")
		if f.Empty > 0 {
			text += fmt.Sprintf("; %d of them produced no output", f.Empty)
		}
		a.Say("Not all tasks succeeded: of %s, %s.", terminal.Plural(f.Tasks, "task"), text)
	}
	if f.Unreduced > 0 {
		a.Say("The reduction did not fully succeed: %s exited with an error or failed.", terminal.Plural(f.Unreduced, "task"))
	}
	a.Say("See why with:  %s", command)
}

// outputsText formats a number of outputs. It mentions the reduction's separately, since there would otherwise be more
// outputs than results.
func outputsText(files, reduced uint64) string {
	text := terminal.Plural(files, "output")
	if reduced > 0 {
		text += fmt.Sprintf(", %d of them from the reduction", reduced)
	}
	return text
}
