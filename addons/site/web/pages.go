package web

import (
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// Page is one of the pages below.
type Page interface{ page() }

func (Top) page() {}

// Top is what every page has.
type Top struct {
	Here    string // its place in the navigation
	Cluster protocol.ClusterView
	Profile protocol.Profile
	URL     string // where clients reach the node that answers
	Visitor string // the name of the account that has signed in, or ""
	Stale   bool   // that node lacks more than the last moments

	Problems []protocol.Problem // those that the reader may see, the most urgent first

	Titles map[string]string // of the projects of the page's jobs, by name
}

type Overview struct {
	Top
	Now      protocol.OverviewView
	Hours    []Hour             // the last ones, the earliest first
	Jobs     []protocol.JobView // the newest
	Projects []Project          // those that have jobs now, or had the latest
	Spread   protocol.AnnouncedConcentration
}

// Project is a project as pages show it.
type Project struct {
	protocol.ProjectView
	OwnerName string // the account's
	Created   task.Millis
	Running   int // jobs
	Ended     int
	Had       *Had // nil: the page does not say

	NeedsClient bool // all its running jobs use native programs, which a tab cannot run
	Restricted  bool // all its running jobs name their volunteers
	MembersOnly bool // its cluster is for members, so no tab can join
}

// Had is a project's part of what was computed lately.
type Had struct {
	Part, Whole uint64
	When        string // as in "of today's computing"
}

const weekDays = 7

// Weigh says what each project had of the last week's days that are over, the latest last; before there is one, of
// today. Accounts of days name the largest projects only, so nothing is said of one that may be among the others.
func (p Projects) Weigh(days []protocol.AnnouncedDay, today protocol.SharesView) {
	parts, had := map[string]uint64{}, Had{When: "the computing in the last 7 days"}
	var others uint64
	for _, d := range days {
		if d.Day+weekDays >= today.Day {
			had.Whole, others = had.Whole+d.Used, others+d.Others
			for _, s := range d.Projects {
				parts[s.Project] += s.Used
			}
		}
	}
	if had.Whole == 0 {
		had = Had{Whole: 100, When: "today's computing"}
		for _, s := range today.Projects {
			parts[s.Project] = uint64(s.Part)
		}
	}
	if len(parts) == 0 {
		return
	}
	for i := range p.Projects {
		if part, named := parts[p.Projects[i].Name]; named || others == 0 {
			p.Projects[i].Had = &Had{part, had.Whole, had.When}
		}
	}
}

type Projects struct {
	Top
	Now      protocol.OverviewView
	Projects []Project
	More     int // that are not shown
}

type ProjectPage struct {
	Top
	Now      protocol.OverviewView
	Project  Project
	Programs []Program
	Jobs     []protocol.JobView // newest first
	More     int                // jobs that are not shown
}

// NativeSystems names the systems that the project's native programs run on, or returns "" if it has none.
func (p ProjectPage) NativeSystems() string {
	var systems []string
	for _, program := range p.Programs {
		if program.System != "" && !slices.Contains(systems, program.System) {
			systems = append(systems, program.System)
		}
	}
	return strings.Join(systems, " or ")
}

// Program is one build of an app.
type Program struct {
	App       string
	Digest    task.Digest // zero if it is private
	Published task.Millis
	System    string // that it runs on; "": any, in the sandbox for WebAssembly
}

type Jobs struct {
	Top
	Jobs []protocol.JobView // newest first
	More int                // that are not shown
}

type Job struct {
	Top
	Job     protocol.JobView
	Results Results
	Sheaves []protocol.SheafView // of level 0, the latest first
	More    int                  // sheaves that are not shown

	Own      bool // the visitor is its publisher; only then are the next fields set
	Unsolved int  // rows of its sweep that a retry would compute
	Failures []Failure
}

// Failure says how a task failed. Log is the end of what it printed.
type Failure struct {
	Index        uint64
	Problem, Log string
}

// Join is the page of a cluster for members, or of an invitation.
type Join struct {
	Top
	Link string // "" without an invitation
}

// People is the page of those who give their computers' time.
type People struct {
	Top
	Now      protocol.OverviewView
	Systems  []System
	Accounts []protocol.ListedAccount // who wants to be listed, the most credit first
	Teams    []protocol.ListedTeam
	Listed   int // accounts; not all of them need be in Accounts
	Unlisted int // the others
	Spread   protocol.AnnouncedConcentration
}

type System struct {
	Name     string
	Machines int
	Cores    int
}

type Team struct {
	Top
	Team     protocol.ListedTeam
	Accounts []protocol.ListedAccount // the most credit first
}

type Bring struct{ Top }

type API struct {
	Top
	Pin    task.Digest // of the key in this node's certificate; zero if it needs none
	Routes []Route
}

// Route is a path that can be read with GET, and its description.
type Route struct{ Path, About string }

// Opens reports whether a plain link to the route works: it needs no parameter, always exists, and its response ends.
func (r Route) Opens() bool {
	switch r.Path {
	case protocol.PathLenderStatement, protocol.PathLogo, protocol.PathLive:
		return false
	}
	return !strings.Contains(r.Path, "{")
}

type Wrong struct {
	Top
	Text string
	Soon bool // it can be shown in a moment, or when more coordinators run
}

// Write writes a page. A type's template has its name: that of ProjectPage is project.html.
func Write(w io.Writer, page Page) error {
	name := strings.ToLower(strings.TrimSuffix(reflect.TypeOf(page).Name(), "Page"))
	return pages().ExecuteTemplate(w, name+".html", page)
}

type Shares struct {
	Top
	Policy protocol.PolicyView
	Today  protocol.SharesView
	Waits  protocol.WaitsView
	Days   []protocol.AnnouncedDay // that are over, the latest last
}

// Forecasts reports whether anything is known of how long jobs wait.
func (s Shares) Forecasts() bool {
	return slices.ContainsFunc(s.Waits.Classes, func(c protocol.ClassWait) bool { return c.Wait.Most > 0 || c.Forecasts > 0 })
}

// Contested reports whether a class had work waiting today for long enough to say what it got meanwhile.
func (s Shares) Contested() bool {
	return slices.ContainsFunc(s.Today.Classes, func(c protocol.ClassToday) bool { return c.Got != nil })
}

func broken(days []protocol.AnnouncedDay) string {
	cases := map[string]int{}
	for _, d := range days {
		for _, c := range d.Classes {
			cases[kept(c)]++
		}
	}
	n, due := cases["not kept"], cases["kept"]+cases["not kept"]
	switch {
	case due == 0:
		return "No class with a guaranteed share had work waiting."
	case n == 0:
		return "Every day, each class that had work got at least its guaranteed share."
	}
	return fmt.Sprintf("In %d of %d cases, a class that had work got less than its guaranteed daily share.", n, due)
}

// reclaimText is how long a class's work must wait before what others have counts against its floor, in minutes
// (charter.Policy), in words.
func reclaimText(minutes uint16) string {
	if minutes == 60 {
		return "an hour"
	}
	return span(uint64(minutes) * 60_000)
}

func span(ms uint64) string { return quantity.DurationText(time.Duration(ms) * time.Millisecond) }

func latestFirst(days []protocol.AnnouncedDay) []protocol.AnnouncedDay {
	days = slices.Clone(days)
	slices.Reverse(days)
	return days
}

func forWhom(c charter.Class) string {
	switch c {
	case charter.Open:
		return "accounts that others vouched for"
	case charter.Newcomer:
		return "accounts that are new here"
	case charter.Education:
		return "teaching"
	case charter.Civic:
		return "work in the public interest"
	case charter.Guest:
		return "accounts that nobody has vouched for yet"
	}
	return ""
}

// share is a part of a whole as people read it, such as "12.5 %".
func share(part, whole uint64) string {
	if whole == 0 {
		return "0 %"
	}
	n := uint64(float64(part)/float64(whole)*1000 + 0.5) // 1000·part could be more than 64 bits hold
	return perMille(n)
}

func perMille[N uint16 | uint64](n N) string {
	if n%10 == 0 {
		return fmt.Sprintf("%d %%", n/10)
	}
	return fmt.Sprintf("%d.%d %%", n/10, n%10)
}

// kept says whether a class had its floor, in words; "" where it had no work that waited.
func kept(c protocol.ClassShare) string {
	switch {
	case c.While == 0 || c.Floor == 0:
		return ""
	case float64(c.Got)*1000 >= float64(c.While)*float64(c.Floor):
		return "kept"
	}
	return "not kept"
}

// date is a day counted from 1970-01-01, as people write it.
func date(day uint32) string { return time.Unix(int64(day)*86400, 0).UTC().Format("2 January 2006") }

func dateOf(t task.Millis) string { return date(uint32(max(0, t) / charter.Day)) }

// column is a day in the chart: how its use is divided among classes.
type column struct {
	X     int
	Label string
	Parts []part
}

// part is a class's, from the top down, of 1000.
type part struct {
	Class     charter.Class
	Y, Height uint64
}

const columnWidth = 20 // that of a day in the chart, in its own units

const chartDays = 30 // how many days a chart has room for. Fewer fill it, too

func chart(days []protocol.AnnouncedDay) (columns []column) {
	days = days[max(0, len(days)-chartDays):]
	for i, d := range days {
		c := column{X: i * columnWidth, Label: date(d.Day)}
		var below, sum uint64
		for _, k := range d.Classes {
			sum += k.Used
			top := uint64(float64(sum) / float64(max(1, d.Used)) * 1000)
			c.Parts = append(c.Parts, part{Class: k.Class, Y: 1000 - top, Height: top - below})
			below = top
		}
		columns = append(columns, c)
	}
	return columns
}

func priceOf(n uint32) string {
	if n%1000 == 0 {
		return count(n / 1000)
	}
	return fmt.Sprintf("%d.%03d", n/1000, n%1000)
}
