package tables

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/tables/plot"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// Flags say how to read what tasks printed, and how to present the table.
type Flags struct {
	CSV     string   `help:"Write the table to a CSV file; use - for standard output." placeholder:"FILE" group:"Table of results:"`
	Plot    string   `help:"Draw a plot in the terminal and save it as plot.svg. You can add by=COLUMN, log=xy and out=FILE.svg. One column gives a histogram; use auto to have the columns chosen for you." placeholder:"x=COL,y=COL" group:"Table of results:"`
	Pattern string   `help:"Extract values with a regular expression, such as 'pi is (?P<pi>[0-9.]+)'." placeholder:"REGEXP" group:"Table of results:"`
	Columns []string `help:"Names for columns that tasks print without a header." placeholder:"NAME" group:"Table of results:" rare:""`
	Lines   bool     `help:"Show one row per line of results if a task prints several." group:"Table of results:"`
	Stdout  bool     `help:"Include each task's full standard output." group:"Table of results:"`
	Follow  bool     `help:"Print each row as it arrives, until the job ends." group:"Table of results:"`
}

// Limits for a table on the screen.
const (
	screenRows = 40
	screenCell = 60 // characters
)

// Printer prints a table as Flags specify.
type Printer struct {
	table.Reader
	Report Report // is completed by Finish

	// For a job with a prompt.
	Source string // the user's table; by default, the job's name with .csv
	Dir    string // has the job's results; if it is "", Fetch writes them
	Fetch  func(job task.JobID, dir string) error

	a        *app
	flags    Flags
	plot     plot.Options
	plotFile string
	answers  bool // see TableCommand
	told     bool // the rows are already on the screen

	ended map[task.JobID]bool // the jobs of a sweep that are no longer running
}

// Printer checks the flags, so that an error in them is reported before any long work.
func (f *Flags) Printer(a *app) (p *Printer, err error) {
	p = &Printer{a: a, flags: *f, Reader: table.Reader{Columns: f.Columns, Lines: f.Lines, Stdout: f.Stdout}}
	if f.Pattern != "" {
		if _, err := regexp.Compile(f.Pattern); err != nil {
			return nil, terminal.Usagef("--pattern: %v", err)
		}
		p.Pattern = regexp.MustCompile("(?m)" + f.Pattern)
	}
	if f.Plot != "" {
		if p.plot, p.plotFile, err = plot.Parse(f.Plot); err != nil {
			return nil, terminal.Usagef("--plot: %v", err)
		}
		p.plotFile = cmp.Or(p.plotFile, "plot.svg")
		if !strings.EqualFold(filepath.Ext(p.plotFile), ".svg") {
			return nil, terminal.Usagef("--plot: plots are SVG files, so %s must end with .svg", p.plotFile)
		}
	}
	if slices.Contains(f.Columns, "") {
		return nil, terminal.Usagef("--columns: one of the names is empty")
	}
	if f.CSV == "-" && a.JSON {
		return nil, terminal.Usagef("--csv - and --json both write to standard output; give --csv a file")
	}
	if f.Plot != "" && (filepath.Clean(f.CSV) == filepath.Clean(p.plotFile) || fsutil.SameFile(f.CSV, p.plotFile)) {
		return nil, terminal.Usagef("--csv and --plot would both write %s; choose another name for one of them", f.CSV)
	}
	return p, cmp.Or(checkTarget("--csv", f.CSV), checkTarget("--plot", p.plotFile))
}

// ProtectInputs returns an error if the CSV file or the plot would overwrite a file that the command reads.
func (p *Printer) ProtectInputs(isInput func(path string) bool) error {
	if csv := p.flags.CSV; csv != "" && csv != "-" && isInput(csv) {
		return terminal.Usagef("--csv would overwrite %s, which is an input of this command; choose another file", csv)
	}
	if p.plotFile != "" && isInput(p.plotFile) {
		return terminal.Usagef("--plot would overwrite %s, which is an input of this command; choose another file with out=FILE.svg", p.plotFile)
	}
	return nil
}

func checkTarget(flag, path string) error {
	if fsutil.IsDir(path) {
		return terminal.Usagef("%s: %s is a directory; specify a file", flag, path)
	}
	if !fsutil.IsDir(filepath.Dir(path)) {
		return terminal.Usagef("%s: directory %s does not exist; create it first", flag, filepath.Dir(path))
	}
	return nil
}

// Say prints a line of text. It uses standard error if standard output carries CSV.
func (p *Printer) Say(format string, args ...any) {
	if p.flags.CSV == "-" {
		fmt.Fprintf(p.a.Stderr, format+"\n", args...)
	} else {
		p.a.Say(format, args...)
	}
}

// row prints a new or changed row, if --follow is set.
func (p *Printer) row(r *table.Row) {
	if !p.flags.Follow {
		return
	}
	p.a.Print(r)
	result := PairsText(r.Values)
	if r.State == table.Failed {
		result = " " + CellText(r.Problem())
	}
	p.Say("%5d %s  %s:%s", r.Index, PairsText(r.Parameters), r.State, result)
}

// Rows prints every row that has a result, if --follow is set.
func (p *Printer) Rows(t table.Table) {
	for i := range t.Rows {
		if t.Rows[i].State != table.Waiting {
			p.row(&t.Rows[i])
		}
	}
}

// PairsText formats fields as name=value, each with a leading space.
func PairsText(fields table.Fields) string {
	var b strings.Builder
	for _, f := range fields {
		b.WriteString(" " + CellText(f.Name) + "=" + CellText(f.Text))
	}
	return b.String()
}

// CellText shortens text to one printable line that fits a cell.
func CellText(s string) string {
	return terminal.ClipLine(terminal.Printable(strings.ReplaceAll(s, "\n", " ")), screenCell)
}

// Finish prints the complete table with the job's name and state, and writes the CSV file and the plot. It leaves
// printing the Report to the caller, who may have more to add.
func (p *Printer) Finish(t table.Table, name, state string) error {
	sheet := t.Sheet()
	if f := p.flags; f.CSV == "" && f.Plot == "" && !f.Follow && !p.a.JSON && !p.told {
		p.show(sheet)
	}
	p.Say("%s", p.summary(t, name, state))
	p.Report.Notes = t.Notes()
	for _, note := range p.Report.Notes {
		p.Say("%s", terminal.Fold("", note))
	}
	if err := errors.Join(p.writeRows(t, sheet), p.writePlot(sheet)); err != nil {
		return err
	}
	r := &p.Report
	r.Forgotten, r.Warnings, r.Statement = t.Forgotten, t.Warnings(), cli.Worded(t.Statement)
	for _, warning := range r.Warnings {
		p.a.Warn("%s", warning)
	}
	r.Parameters, r.Columns = t.Names()
	r.State, r.Tasks, r.Failed, r.Waiting = state, len(t.Rows), t.Count(table.Failed), t.Count(table.Waiting)
	if !p.flags.Follow {
		r.Rows = t.Rows
	}
	return nil
}

// Report is the last object that a command with a table prints with --json. Only sheaf job run sets the optional
// fields, except for Rows, Forgotten, Notes, Statement and Warnings.
type Report struct {
	Columns    []string           `json:"columns"`
	Earlier    string             `json:"earlier,omitempty"` // the directory with the outdated jobs of a chain
	Failed     int                `json:"failed"`
	Forgotten  []task.JobID       `json:"forgotten_jobs,omitempty"`
	Helps      string             `json:"helps,omitempty"` // what to do about a chain that has stopped
	Job        task.JobID         `json:"job,omitzero"`
	Jobs       *int               `json:"jobs,omitempty"`  // of a chain
	Notes      []string           `json:"notes,omitempty"` // about skipped lines, renamed columns and rewritten numbers
	Parameters []string           `json:"parameters"`
	ReduceRoot task.Digest        `json:"reduce_root,omitzero"`
	Result     string             `json:"result,omitempty"` // the directory with a chain's last result
	ResultRoot task.Digest        `json:"result_root,omitzero"`
	Reused     *uint64            `json:"reused,omitempty"`  // results of a job, or jobs of a chain
	Rows       []table.Row        `json:"rows,omitzero"`     // missing with --follow, which has printed them
	Runtime    string             `json:"runtime,omitempty"` // of an ordinary job
	State      string             `json:"state"`
	Statement  cli.Statement      `json:"statement,omitzero"`
	Stop       *protocol.StopView `json:"stop,omitempty"`
	Tasks      int                `json:"tasks"`
	Waiting    int                `json:"waiting"`
	WaitsFor   string             `json:"waits_for,omitempty"` // why a chain has stopped
	Warnings   []string           `json:"warnings,omitempty"`

	Gathered []publisher.Gathered `json:"gathered,omitempty"`
}

func (p *Printer) summary(t table.Table, name, state string) string {
	queued := 0
	if publisher.Running.Is(state) {
		for _, row := range t.Rows {
			if row.State == table.Waiting && !p.ended[row.Job] {
				queued++
			}
		}
	}
	var parts []string
	add := func(n int, words string) {
		if n > 0 {
			parts = append(parts, quantity.Grouped(uint64(n))+" "+words)
		}
	}
	add(t.Count(table.Final), "succeeded (final)")
	add(t.Count(table.Accepted), "succeeded (not final)")
	add(t.Count(table.Failed), "failed")
	add(queued, "queued or in progress")
	add(t.Count(table.Waiting)-queued, "without a result")
	rows := "Tasks"
	if t.Rounds {
		rows = "Rounds"
	} else if t.Packed() {
		rows = "Calls"
	}
	text := fmt.Sprintf("%s is %s. %s: %s.", cmp.Or(terminal.Printable(name), "The job"), state, rows, cmp.Or(strings.Join(parts, ", "), "none"))
	if n := t.Refused(); n > 0 {
		text += fmt.Sprintf(" Failed requests: %d.", n)
	}
	return text
}

// show prints a table. On a terminal, a long table is cut to its first and last results.
func (p *Printer) show(s table.Sheet) {
	s = s.WithoutTrivialRange()
	lines := s.Lines
	_, people := p.a.Width()
	long := people && len(lines) > screenRows
	if decided := slices.DeleteFunc(slices.Clone(lines), func(l table.Line) bool { return l.State == table.Waiting }); long && len(decided) > 0 {
		lines = decided
	}
	rows, shown := [][]string{s.Names()}, 0
	for i, l := range lines {
		if !long || i < screenRows/4 || i >= len(lines)-screenRows/4 {
			rows, shown = append(rows, s.Cells(l)), shown+1
		} else if i == screenRows/4 {
			rows = append(rows, []string{"…"})
		}
	}
	for _, row := range rows {
		for i := range row {
			row[i] = CellText(row[i])
		}
	}
	p.a.Table(rows[0], rows[1:])
	p.Say("")
	if long {
		p.Say("Showing %d of %s rows. Use --csv FILE to save them all, or --plot auto to plot them.", shown, quantity.Grouped(uint64(len(s.Lines))))
	}
}

func (p *Printer) writeRows(t table.Table, s table.Sheet) error {
	asks := t.AnswersRequests() && (p.Dir != "" || p.Fetch != nil) // a chain's directory has neither
	labels := asks && t.Labels()
	switch {
	case asks && p.answers:
		return p.withAnswers(func(read answerReader) error { return p.printAnswers(t, read) })
	case labels && p.flags.CSV == "":
		p.Say("To get your rows with their answers, add --csv FILE.")
	case labels:
		return p.withAnswers(func(read answerReader) error { return p.writeLabelled(t, read) })
	case p.flags.CSV != "":
		return p.writeCSV(s.Names(), func(w io.Writer) (int, error) { return len(s.Lines), s.WriteCSV(w) })
	}
	return nil
}

func (p *Printer) writeCSV(columns []string, write func(io.Writer) (rows int, err error)) error {
	if p.flags.CSV == "-" {
		_, err := write(p.a.Stdout)
		return err
	}
	file, err := createInPlace(p.flags.CSV)
	if err != nil {
		return fmt.Errorf("--csv: %w", err)
	}
	rows, err := write(file)
	if err := cmp.Or(err, file.Close()); err != nil {
		return fmt.Errorf("--csv: %w", err)
	}
	p.Say("Wrote %s to %s, with the columns %s.", terminal.Plural(rows, "row"), p.flags.CSV, terminal.ClipLine(terminal.Printable(strings.Join(columns, ", ")), 200))
	return nil
}

// createInPlace opens a file, a pipe or a device. Only files are truncated, because that can fail for NUL.
func createInPlace(path string) (*os.File, error) {
	flags := os.O_WRONLY
	info, err := os.Stat(path)
	if err != nil || info.Mode().IsRegular() {
		flags |= os.O_CREATE | os.O_TRUNC
	}
	return os.OpenFile(path, flags, 0o666)
}

func (p *Printer) writePlot(s table.Sheet) error {
	if p.flags.Plot == "" {
		return nil
	}
	drawn, err := plot.New(s, p.plot)
	if err != nil {
		if p.flags.CSV == "" && !p.flags.Follow {
			p.show(s) // results that took long must not be lost
		}
		if errors.Is(err, plot.ErrEmpty) {
			return fmt.Errorf("--plot: %w", err)
		}
		return terminal.Usagef("--plot: %v", err)
	}
	if err := os.WriteFile(p.plotFile, []byte(drawn.SVG(800)), 0o666); err != nil {
		return fmt.Errorf("--plot: %w", err)
	}
	width, _ := p.a.Width()
	p.Say("\n%s\n\nWrote the plot to %s.", drawn.Text(min(max(cmp.Or(width, 80), 60), 100)), p.plotFile)
	return nil
}
