package web

import (
	"html/template"
	"maps"
	"net/url"
	"slices"
	"strconv"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Results are the table on a job's page: a page of its rows, and a plot of all.
type Results struct {
	Query   url.Values   // how the reader wants them, which links keep
	Others  []task.JobID // of the same sweep
	Running bool         // one of its jobs is
	Rounds  bool         // its rows are the rounds of a chain, not tasks
	Calls   bool         // its rows are the calls of packed tasks
	Reduced *Reduced
	Missing string // why there is no table

	Statement protocol.Statement

	Tasks, Waiting, Failed int
	Page, Pages            int // from 1
	Columns                []Column
	MoreColumns            int // that are not shown
	Rows                   []Row
	Notes                  []string
	Plot                   *Plot // nil: there is nothing to draw
}

// Chain is the page of jobs that go on from results. Its Results are the curve.
type Chain struct {
	Top
	Job     protocol.JobView
	Results Results
}

// HasRounds reports whether a step has.
func (c Chain) HasRounds() bool {
	return slices.ContainsFunc(c.Job.Chain.Steps, func(s protocol.StepView) bool { return s.MaxRounds > 0 })
}

// Column is one of Results.
type Column struct {
	Name             string
	Numeric, Printed bool
}

// Row is one task.
type Row struct {
	State string
	Cells []string
}

// Plot is a picture for wide screens and for narrow ones, and the numbers in it.
type Plot struct {
	X, Y, By, Log string
	Problem       string // why these give no picture
	Wide, Narrow  template.HTML
	Head          []string
	Rows          [][]string
	More          int // rows that are not shown
}

// Reduced is what the last task of a reduction left.
type Reduced struct {
	Exit   task.Exit
	Text   string // what it printed, if that is short
	Files  []Download
	Unread bool // the coordinator cannot read it now
}

// Download is a link to an output.
type Download struct{ Name, Size, URL string }

// Order is "ascending" or "descending" for the column by which rows are sorted, and "" for the others.
func (r Results) Order(column string) string {
	switch {
	case r.Query.Get("sort") != column:
		return ""
	case r.Query.Get("order") == "descending":
		return "descending"
	}
	return "ascending"
}

// SortLink leads to the first rows by a column, or turns their order round.
func (r Results) SortLink(column string) string {
	q := maps.Clone(r.Query)
	q.Set("sort", column)
	q.Del("page")
	q.Del("order")
	if r.Order(column) == "ascending" {
		q.Set("order", "descending")
	}
	return "?" + q.Encode() + "#rows"
}

// PageLink leads to another page of rows.
func (r Results) PageLink(page int) string {
	q := maps.Clone(r.Query)
	q.Set("page", strconv.Itoa(page))
	return "?" + q.Encode() + "#rows"
}
