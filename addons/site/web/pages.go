package web

import (
	"fmt"
	"html/template"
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
	Stale   bool   // that node lacks more than the last moments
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
	Projects []Project
	More     int // that are not shown
}

type ProjectPage struct {
	Top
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
	Digest    task.Digest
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

type Log struct {
	Top
	Size    uint64
	Root    task.Digest
	Key     string
	Entries []protocol.LogEntry // the latest first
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

func entry(e protocol.LogEntry) template.HTML {
	job := func(id task.JobID) string { return fmt.Sprintf(`<a href="/jobs/%s">%s</a>`, id, id) }
	text := "An entry of type " + template.HTMLEscapeString(e.Kind) + "."
	switch a := e.What.(type) {
	case *protocol.AnnouncedRelease:
		text = fmt.Sprintf("%s %s of job %s %s final.", count(a.Tasks), noun(a.Tasks, "result", "results"), job(a.Job), noun(a.Tasks, "is", "are"))
		if a.Level > 0 {
			text = fmt.Sprintf("A part of the reduction of job %s is final.", job(a.Job))
		}
	case *protocol.AnnouncedEpoch:
		text = fmt.Sprintf("The lottery key of epoch %d was chosen; this is its hash.", a.Epoch)
		if !a.Key.IsZero() {
			text = fmt.Sprintf("The lottery key of epoch %d is now public: anyone can verify the spot-check draws.", a.Epoch)
		}
	case *protocol.AnnouncedVerdict:
		text = fmt.Sprintf("A machine returned a wrong result for task %s of job %s. Its results for that program no longer count.", count(a.Task), job(a.Job))
	case *protocol.AnnouncedErratum:
		text = fmt.Sprintf("Task %s of job %s had a wrong result, which was corrected.", count(a.Task), job(a.Job))
	case *protocol.AnnouncedPolicy:
		text = fmt.Sprintf("Version %d of the sharing rules takes effect on %s.", a.Policy.Version, dateOf(a.From))
	case *protocol.AnnouncedClass:
		text = fmt.Sprintf("The project %s belongs to the class %s.", template.HTMLEscapeString(a.Project), a.Class)
	case *protocol.AnnouncedVersion:
		text = fmt.Sprintf("The app %s of the project %s has a new version.", template.HTMLEscapeString(a.App), template.HTMLEscapeString(a.Project))
	case *protocol.AnnouncedVouch:
		text = "Somebody vouched for an account."
	case *protocol.AnnouncedAgreement:
		text = fmt.Sprintf("Job %s was submitted: %s %s for %s, in the class %s.", job(a.Job), count(a.Tasks), noun(a.Tasks, "task", "tasks"), template.HTMLEscapeString(a.Project), a.Class)
	case *protocol.AnnouncedBill:
		text = fmt.Sprintf("Job %s has ended and cost %s %s.", job(a.Job), count(a.Bill.Total), noun(a.Bill.Total, "credit", "credits"))
		if e := a.Electricity.Energy(); e != nil {
			text += fmt.Sprintf(" Each result took about %s.", e)
		}
	case *protocol.AnnouncedDay:
		text = fmt.Sprintf(`How the fleet was shared on %s: <a href="/shares">by class</a>.`, date(a.Day))
	case *protocol.AnnouncedConcentration:
		text = fmt.Sprintf(`How evenly the fleet was spread on %s: <a href="/people#spread">by country and account</a>.`, date(a.Day))
	case *protocol.AnnouncedPartners:
		text = partnersEntry(a)
	case *protocol.AnnouncedKnown:
		text = "An operator vouched for an account."
	case *protocol.AnnouncedOperator:
		text = fmt.Sprintf("An operator key now has the role %s.", a.Role)
		if a.Role == protocol.RoleNone {
			text = "An operator key's role was revoked."
		}
	case *protocol.AnnouncedSite:
		text = fmt.Sprintf("%s is no longer a trusted site.", template.HTMLEscapeString(a.Name))
		if a.Trusted {
			text = fmt.Sprintf(`%s is now a <a href="/shares#sites">trusted site</a>.`, template.HTMLEscapeString(a.Name))
		}
	case *protocol.AnnouncedSiteResults:
		text = fmt.Sprintf("A trusted site's machines confirmed each other on %s %s of job %s.", count(a.Results), noun(a.Results, "result", "results"), job(a.Job))
	case *protocol.AnnouncedBan:
		text = "An operator lifted a ban."
		if a.Until != 0 {
			text = fmt.Sprintf("An operator banned an account or a machine until %s.", dateOf(a.Until))
		}
	case *protocol.AnnouncedCancel:
		text = fmt.Sprintf("An operator cancelled job %s.", job(a.Job))
	case *protocol.AnnouncedNotice:
		text = fmt.Sprintf("An operator withdrew the deletion notice for job %s.", job(a.Job))
		if a.From != 0 {
			text = fmt.Sprintf("An operator gave notice that the results of job %s will be deleted on %s.", job(a.Job), dateOf(a.From))
		}
	case *protocol.AnnouncedBorrowed:
		text = fmt.Sprintf(`The work <a href="/partners#borrowed">borrowed</a> from %d %s was added up.`, len(a.Lenders), noun(len(a.Lenders), "cluster", "clusters"))
	case *protocol.AnnouncedLent:
		text = fmt.Sprintf(`A partner's log shows %s credits for the machines <a href="/partners#lent">lent</a> to it.`, count(a.Total.Credit))
		if a.Problem != "" {
			text = fmt.Sprintf(`A <a href="/partners#lent">partner</a> was flagged: %s.`, template.HTMLEscapeString(a.Problem.Text()))
		}
	case *protocol.AnnouncedForget:
		text = fmt.Sprintf("Job %s was forgotten: its results have been deleted.", job(a.Job))
	case *protocol.AnnouncedRestore:
		text = "The cluster was restored from a backup."
	}
	return template.HTML(text) // numbers and ids alone, or escaped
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
