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
	report.Gathered = g.Done
	report.Statement = cli.Worded(checked.Statement)
	if c.Out != "" {
		c.show(a, s, j, report)
	} else {
		showTemporary(a, j, report)
		if sweep.Rows == nil { // otherwise a retry may have replaced the failures
			showShortfall(a, f.Counts, cli.ShowText(j.Job, s.Servers()))
		}
	}
	return cmp.Or(g.Show(a.Say), verdict, s.FailedRequests(a.Context, j))
}

func (c *fetchCommand) withoutInputs() bool { return c.NoInputs || c.OnlyReduced || c.Out == "" }

// download writes the results into out, with a progress bar.
func (c *fetchCommand) download(a *app, s *cli.Session, checked referee.Report, j protocol.JobView, out string) (*publisher.Fetched, error) {
	status, erase := a.StatusLine()
	defer erase()
	options := publisher.FetchOptions{OnlyReduced: c.OnlyReduced, WithoutInputs: c.withoutInputs()}
	options.Progress = func(p publisher.Progress) {
		switch {
		case p.InputBytes > 0:
			status("Fetching programs and inputs: %s", quantity.BytesText(p.InputBytes))
		case p.AllJobs > 0:
			status("%s %d of %d jobs", terminal.Bar(p.Jobs, p.AllJobs, 24), p.Jobs, p.AllJobs)
		case p.AllFiles > 0:
			status("%s %d of %d outputs, %s", terminal.Bar(p.Files, p.AllFiles, 24), p.Files, p.AllFiles, quantity.BytesText(p.Bytes))
		}
	}
	f, err := s.DownloadChecked(a.Context, checked, j, out, options)
	if publisher.CodeOf(err) == publisher.CodeUnavailable || errors.Is(err, io.ErrUnexpectedEOF) {
		err = fmt.Errorf("%w; run the same command again to continue", err)
	}
	return f, err
}

// show says what was written into the directory of --out.
func (c *fetchCommand) show(a *app, s *cli.Session, j protocol.JobView, r fetchReport) {
	a.Print(r)
	what, dir := outputsText(r.Files, r.Reduced), c.Out
	if j.Chain != nil {
		what = terminal.Plural(*r.Jobs, "job") + " with " + terminal.Plural(r.Files, "output")
		dir = filepath.Join(c.Out, "steps")
	}
	a.Say("Fetched %s (%s) into %s.", what, quantity.BytesText(r.Bytes), dir)
	showShortfall(a, r.Counts, cli.ShowText(j.Job, s.Servers()))
	if r.Errata > 0 {
		a.Say("%s turned out to be wrong after becoming final. The outputs here are the corrected ones. The result root covers the wrong ones, which are kept in originals/ and listed in errata.ndjson.", terminal.Plural(r.Errata, "result"))
	}
	if j.Chain != nil {
		showFetchedChain(a, j, r)
	} else {
		c.showJob(a, r)
	}
	showMissingInputs(a, r.MissingInputs)
	if !r.ResultRoot.IsZero() {
		a.Say("Result root:  %s", r.ResultRoot)
	}
	if r.Complete && !c.withoutInputs() {
		a.Say("Anyone with a copy of the directory can check it, offline, with:\n  %s", r.Verify)
	} else {
		a.Say("Check the results at any time, offline, with: sheaf verify %s", terminal.ShellWord(c.Out))
	}
}

// showTemporary is like show, for results that were fetched only to be gathered.
func showTemporary(a *app, j protocol.JobView, r fetchReport) {
	r.Result = ""
	r.Table = ""
	r.Verify = ""
	a.Print(r)
	if j.Chain != nil {
		showMarked(a, j.Chain)
	} else {
		showUnfinished(a, r.Manifest)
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

func (c *fetchCommand) report(j protocol.JobView, f *publisher.Fetched) fetchReport {
	r := fetchReport{Job: j.Job, Out: c.Out, Fetched: *f}
	if j.Chain != nil {
		m := &f.Folder.Manifest
		r.MissingInputs = cmp.Or(m.Inputs, &publisher.ManifestInputs{}).Missing
		r.State, r.ResultRoot = m.State, m.ResultRoot
		r.Jobs, r.Marked = new(len(f.Folder.JobDirs())), &j.Chain.Marked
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
func showUnfinished(a *app, m *publisher.Manifest) {
	switch l := m.Levels[0]; {
	case m.Complete():
	case publisher.Cancelled.Is(m.State):
		a.Say("The job was cancelled when %d of %s were final. No more results will arrive.", l.Released, terminal.Plural(l.Tasks, "task"))
	default:
		a.Say("The job is %s; %d of %s are final so far.", m.State, l.Released, terminal.Plural(l.Tasks, "task"))
	}
}

func (c *fetchCommand) showJob(a *app, r fetchReport) {
	m := r.Manifest
	showUnfinished(a, m)
	if p := m.Provisional; p != nil {
		a.Say("Not final:    %s, in %s; provisional.ndjson lists them.", terminal.Plural(p.Count, "result"), filepath.Join(c.Out, "provisional"))
		if publisher.Running.Is(m.State) {
			a.Say("Fetch into the same directory again later to replace the provisional results with final results.")
		}
	}
	if lines := m.Spec.Split.Lines; lines != nil && lines.Path == table.RequestsPath && m.Spec.Columns != nil && m.Spec.Seed != 0 {
		a.Say("Get your rows with their answers with: sheaf job table %s --csv FILE", terminal.ShellWord(c.Out))
	} else if r.Table != "" {
		a.Say("Table:        %s", r.Table)
	} else if m.Spec.Collect == task.CollectTable && !c.OnlyReduced {
		a.Say("There is no %s: a table holds at most %s tasks.", publisher.TableName, quantity.Grouped(table.MaxRows))
	}
}

func showFetchedChain(a *app, j protocol.JobView, r fetchReport) {
	showMarked(a, j.Chain)
	switch publisher.State(r.State) {
	case publisher.Done:
		a.Say("Last result:  %s", r.Result)
	case publisher.Running:
		a.Say("The chain is running. Fetch into the same directory again later to get the rest.")
	default:
		a.Say("The chain is %s; no more results will arrive. %s", r.State, j.WaitsFor)
	}
}

// showShortfall prints how many tasks have failed, if any, and the command that shows why.
func showShortfall(a *app, f publisher.Counts, command string) {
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
		a.Say("Not all tasks succeeded: of %s, %s.", terminal.Plural(f.Released, "task"), text)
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
