// Package statement defines the signed statement of what an institution's machines gave to a cluster's projects, and
// verifies it offline.
package statement

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
)

// Statement is the content of the signed document.
type Statement struct {
	Citation string    `json:"citation"` // a sentence for a grant report
	Cluster  Party     `json:"cluster"`  // the signer
	Giver    Party     `json:"giver"`
	Issued   time.Time `json:"issued"`
	Period
	Total Amount `json:"total"` // of Rows
	Rows  []Row  `json:"rows"`

	// NotItemised is credit from before cluster version 3, which has no month or project. It is not part of Total.
	NotItemised Amount `json:"not_itemised,omitzero"`
	Method      string `json:"method"`
	Checkpoint  string `json:"checkpoint"` // of the cluster's public log, signed
}

// Party is a cluster or an account. Only the key identifies it, since anybody can choose any name.
type Party struct {
	Kind string `json:"kind"`
	Name string `json:"name,omitempty"`
	Key  string `json:"key"`
}

// The kinds of parties.
const (
	Account = "account"
	Cluster = "cluster"
)

// Label returns the party's name, or a substitute.
func (p Party) Label() string {
	id, _, _ := strings.Cut(p.Key, "+")
	return cmp.Or(p.Name, p.Kind+" "+id)
}

// Row is what one project received in one month.
type Row struct {
	Month   string `json:"month"`
	Project string `json:"project"`
	Amount
}

// Amount is donated work with an estimate of its CPU time.
type Amount struct {
	protocol.Given
	CoreHours float64 `json:"estimated_core_hours"`
}

const creditsPerCoreHour = 3_600_000 // at the speed that the estimates of electricity also assume

const method = "Results are counted in the month (UTC) in which they became final, and only if they were valid. " +
	"A credit is a million counted instructions, or a millisecond of a native program's CPU time; it is not a currency. " +
	"Core-hours are not measured: they are estimated at 3,600,000 credits each, and real CPU time may differ severalfold."

// Estimate adds core-hours to an amount, rounded to three significant digits.
func Estimate(g protocol.Given) Amount {
	hours, _ := strconv.ParseFloat(fmt.Sprintf("%.3g", float64(g.Credit)/creditsPerCoreHour), 64)
	return Amount{g, hours}
}

// HoursText returns the core-hours without an exponent.
func (a Amount) HoursText() string {
	if a.CoreHours >= 1000 {
		return quantity.Grouped(uint64(a.CoreHours))
	}
	return strconv.FormatFloat(a.CoreHours, 'f', -1, 64)
}

func (a Amount) String() string {
	return fmt.Sprintf("%s (%s, an estimated %s core-hours)", plural(a.Results, "valid result"), plural(a.Credit, "credit"), a.HoursText())
}

func plural(n uint64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return quantity.Grouped(n) + " " + noun
}

// Period is a range of months, written as YYYY-MM, that includes both ends. An empty end is open.
type Period struct {
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
}

const monthLayout = "2006-01"

// ParsePeriod accepts a month, a year or nothing for each end.
func ParsePeriod(from, to string) (Period, error) {
	first, err1 := parseMonth(from, "-01")
	last, err2 := parseMonth(to, "-12")
	err := cmp.Or(err1, err2)
	if err == nil && last != "" && first > last {
		err = fmt.Errorf("the period ends in %s, before it begins in %s; swap the two months", last, first)
	}
	return Period{first, last}, err
}

func parseMonth(text, monthOfYear string) (string, error) {
	month := text
	if len(text) == len("2006") {
		month += monthOfYear
	}
	_, err := time.Parse(monthLayout, month)
	if err != nil && text != "" {
		return "", fmt.Errorf("%.40q is not a month or a year; statements cover whole months, so write it like 2026-03 or 2026", text)
	}
	return month, nil
}

// Text describes the period for people.
func (p Period) Text() string {
	return "from " + cmp.Or(p.From, "the beginning") + " to " + cmp.Or(p.To, "the time of signing")
}

// Contains reports whether a month is in the period.
func (p Period) Contains(month string) bool { return month >= p.From && (p.To == "" || month <= p.To) }

// Summarise sorts the rows, and derives the total, the method and the citation from the other fields.
func (s *Statement) Summarise() {
	slices.SortFunc(s.Rows, func(a, b Row) int { return cmp.Or(cmp.Compare(a.Month, b.Month), cmp.Compare(a.Project, b.Project)) })
	var total protocol.Given
	for _, row := range s.Rows {
		total = total.Plus(row.Given)
	}
	s.Total, s.Method = Estimate(total), method
	s.Citation = s.cite()
}

func (s *Statement) cite() string {
	machines := "the machines of " + s.Giver.Label()
	if s.Giver.Kind == Cluster {
		machines = "machines lent by " + s.Giver.Label()
	}
	source := fmt.Sprintf("at %s, according to that Sheaf cluster's signed statement of %s.", s.Cluster.Label(), s.Issued.Format("2 January 2006"))
	switch {
	case len(s.Rows) > 0:
		text := fmt.Sprintf("%s, %s contributed %v to %s %s", s.months(), machines, s.Total, s.projects(), source)
		if s.NotItemised.Credit > 0 {
			text += fmt.Sprintf(" Another %v predate the cluster's monthly records, and are not itemised.", s.NotItemised)
		}
		return text
	case s.NotItemised.Credit > 0:
		return fmt.Sprintf("Before monthly records began, %s contributed %v %s", machines, s.NotItemised, source)
	}
	return fmt.Sprintf("In the period covered, %s contributed no final results %s", machines, source)
}

func (s *Statement) months() string {
	name := func(row Row) string {
		t, _ := time.Parse(monthLayout, row.Month)
		return t.Format("January 2006")
	}
	first, last := name(s.Rows[0]), name(s.Rows[len(s.Rows)-1])
	if first == last {
		return "In " + first
	}
	return "From " + first + " to " + last
}

func (s *Statement) projects() string {
	names := map[string]bool{}
	for _, row := range s.Rows {
		names[row.Project] = true
	}
	if len(names) == 1 {
		return "the project " + s.Rows[0].Project
	}
	return plural(uint64(len(names)), "project")
}
