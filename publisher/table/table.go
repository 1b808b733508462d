// Package table puts the parameters of a job's tasks beside what the tasks printed, one row for each task.
//
// Digits stay as they were written, and what a table leaves out it counts (Table.Notes). What tasks print is foreign:
// the time that it takes to read grows with its size alone, and it never becomes a formula in a spreadsheet. The
// package opens nothing and has no goroutines.
package table

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/overrun"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// CSVVersion returns a number that rises when the same outputs give a different CSV than in the last release, so that
// older results directories still verify.
func CSVVersion() int { return 2 }

// MaxRows is how many tasks a table may have: it is held in memory.
const MaxRows = 2_000_000

// State says how far a task is.
type State uint8

// The states of a row.
const (
	Waiting  State = iota // it has no result that the reader may see
	Accepted              // it ended with 0, and is not released yet
	Final                 // it ended with 0, and is released
	Failed                // it ended with an error, or its attempts ran out
)

// String is the state's word in CSV and JSON.
func (s State) String() string { return [...]string{"waiting", "accepted", "final", "failed"}[s] }

// Row is one task, or one call of a packed task. Reader.Read fills in what follows its parameters.
type Row struct {
	Index      uint64 // its place in the table
	Job        task.JobID
	Task       uint64        // its place in that job
	Call       uint32        // its place in that task
	Spec       *task.JobSpec // of that job, set by Rows
	Parameters Fields

	State   State
	Exit    task.Exit
	Lost    bool     // it failed only because its packed task ended early
	Why     string   // the attempts ran out
	Values  Fields   // what it printed
	Lines   []Fields // the same for each line, with Reader.Lines
	Skipped int      // printed lines that are in neither
	Stdout  *string  // with Reader.Stdout
	Stderr  string   // its end, of a failed task
	Refused uint32   // its requests to a model that got an error instead of an answer
}

// Problem says in one line why a task failed; "" for any other.
func (r *Row) Problem() string {
	if r.State != Failed {
		return ""
	}
	said := strings.TrimSpace(r.Stderr)
	said = strings.TrimSpace(said[strings.LastIndexByte(said, '\n')+1:])
	switch {
	case r.Why != "":
		return r.Why
	case said == "":
		return r.Exit.String()
	case r.Exit.Trap():
		return r.Exit.String() + ": " + said
	}
	return said
}

// MarshalJSON leaves out what a task does not have.
func (r Row) MarshalJSON() ([]byte, error) {
	var exit *task.Exit
	var ended string
	if r.State != Waiting {
		exit, ended = &r.Exit, r.Exit.String()
	}
	if r.Why != "" {
		ended += ": " + r.Why
	}
	var limit overrun.Limit
	if r.State == Failed && r.Spec != nil {
		limit = overrun.Find(r.Spec.Limits, r.Spec.Meter, r.Exit, r.Problem())
	}
	return json.Marshal(struct {
		Index      uint64        `json:"index"`
		Job        task.JobID    `json:"job"`
		Task       uint64        `json:"task"`
		Parameters Fields        `json:"parameters"`
		State      string        `json:"state"`
		Exit       *task.Exit    `json:"exit,omitempty"`
		Ended      string        `json:"ended,omitempty"`
		Limit      overrun.Limit `json:"limit,omitzero"`
		Lost       bool          `json:"lost,omitempty"`
		Values     Fields        `json:"values"`
		Lines      []Fields      `json:"lines,omitempty"`
		Skipped    int           `json:"skipped_lines,omitempty"`
		Stdout     *string       `json:"stdout,omitempty"`
		Stderr     string        `json:"stderr,omitempty"`
		Refused    uint32        `json:"failed_requests,omitempty"`
	}{r.Index, r.Job, r.Task, r.Parameters, r.State.String(), exit, ended, limit, r.Lost, r.Values, r.Lines, r.Skipped, r.Stdout, r.Stderr, r.Refused})
}

// Table is the tasks of a job, or of a Sweep, in order.
type Table struct {
	Rows      []Row
	Rounds    bool         // the rows are the rounds of a chain, not tasks
	Forgotten []task.JobID // the jobs of the sweep whose results were deleted
	Caveat    string       // a further warning, such as that results differed between CPU classes

	Statement protocol.Statement // what is known about the correctness of the rows
}

// Count is how many rows are in a state.
func (t Table) Count(s State) (n int) {
	for i := range t.Rows {
		if t.Rows[i].State == s {
			n++
		}
	}
	return n
}

// Refused returns how many requests to a model got an error instead of an answer.
func (t Table) Refused() (n int) {
	for i := range t.Rows {
		n += int(t.Rows[i].Refused)
	}
	return n
}

// Names are those of the parameters and of what was printed, in the order in which they first occur.
func (t Table) Names() (parameters, printed []string) {
	p, v := newNames(), newNames()
	for i := range t.Rows {
		r := &t.Rows[i]
		p.add(r.Parameters)
		for _, line := range r.Lines {
			v.add(line)
		}
		v.add(r.Values)
	}
	return p.list, v.list
}

type names struct {
	list []string
	seen map[string]bool
}

func newNames() *names { return &names{[]string{}, map[string]bool{}} }

func (n *names) add(fields Fields) {
	for _, f := range fields {
		if !n.seen[f.Name] {
			n.seen[f.Name], n.list = true, append(n.list, f.Name)
		}
	}
}

// Notes say what the tasks printed and the table's Sheet does not hold, and how to get it. They also report
// renamed columns and rewritten numbers.
func (t Table) Notes() (notes []string) {
	skipped := 0
	for i := range t.Rows {
		if t.Rows[i].Skipped > 0 {
			skipped++
		}
	}
	if skipped > 0 {
		notes = append(notes, fmt.Sprintf("%d of the tasks printed lines that are not in the table. "+
			"With sheaf job run or sheaf job table, use --lines for one row per result line, --pattern to extract values, or --stdout to keep everything.", skipped))
	}
	parameters, printed := t.Names()
	if len(printed) > maxColumns {
		notes = append(notes, fmt.Sprintf("The tasks printed %d columns, but the table shows only the first %d. Use sheaf job table --json to get them all.", len(printed), maxColumns))
	}
	if name := t.firstPrinted(func(f Field) bool { return f.fortran }); name != "" {
		notes = append(notes, fmt.Sprintf("Numbers with Fortran exponents, as in the column %.80q, are written with an E.", name))
	}
	if name := t.firstPrinted(func(f Field) bool { return f.numbered }); name != "" {
		notes = append(notes, fmt.Sprintf("A task printed several values under one name, so the additional columns are numbered, as in %.80q.", name))
	}
	return append(notes, t.renamed(parameters, printed)...)
}

// firstPrinted returns the name of the first printed value that matches, or "".
func (t Table) firstPrinted(match func(Field) bool) string {
	for i := range t.Rows {
		if k := slices.IndexFunc(t.Rows[i].Values, match); k >= 0 {
			return t.Rows[i].Values[k].Name
		}
	}
	return ""
}

// renamed returns a note for each column of the Sheet that got a prefix because its name was taken.
func (t Table) renamed(parameters, printed []string) (notes []string) {
	all := slices.Concat(parameters, printed, statusNames)
	slices.Sort(all)
	if len(slices.Compact(all)) == len(all) {
		return nil // without laying out a large table
	}
	for _, c := range t.Sheet().Columns {
		if name, ok := strings.CutPrefix(c.Name, "task_"); ok && c.Kind == Status {
			notes = append(notes, fmt.Sprintf("The job has its own column %q, so Sheaf's column is named %q.", name, c.Name))
		}
		if name, ok := strings.CutPrefix(c.Name, "printed_"); ok && !slices.Contains(printed, c.Name) && !slices.Contains(parameters, c.Name) {
			notes = append(notes, fmt.Sprintf("The printed values of %q differ from the parameter, so their column is named %q.", name, c.Name))
		}
	}
	return notes
}

// MarshalJSON puts the names before the rows.
func (t Table) MarshalJSON() ([]byte, error) {
	parameters, printed := t.Names()
	return json.Marshal(struct {
		Parameters []string `json:"parameters"`
		Columns    []string `json:"columns"`
		Rows       []Row    `json:"rows"`
		Warnings   []string `json:"warnings,omitempty"`

		Statement protocol.Statement `json:"statement,omitzero"`
	}{parameters, printed, t.Rows, t.Warnings(), t.Statement})
}
