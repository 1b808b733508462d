package fleet

import (
	"context"
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// Result is what became of a scenario.
type Result struct {
	Passed   bool         `json:"passed"` // every figure is within its limit
	Figures  []Figure     `json:"figures"`
	Classes  []ClassDay   `json:"classes"`
	Projects []ProjectSum `json:"projects"`       // by kind
	Tasks    uint64       `json:"tasks"`          // that were computed
	Computed uint64       `json:"computed"`       // results that hosts returned, which are more where several computed a task
	Spared   float64      `json:"spared"`         // part of the cores that did nothing but wait for classes with a floor, as only long tasks were there
	Energy   float64      `json:"kwh"`            // that cores took in regions whose carbon is known
	Carbon   float64      `json:"grams_per_task"` // of CO2e, for each task that was computed
	Without  float64      `json:"grams_per_task_without_slack,omitempty"`
	Hosts    int          `json:"hosts"`
	Cores    int          `json:"cores"`
	Days     int          `json:"days"`
	Seed     uint64       `json:"seed"`

	places []drawn // in the order of Scenario.Regions
}

// Figure is something that was measured, with what it may be at most, or must be at least.
type Figure struct {
	Name  string   `json:"name"`
	Value float64  `json:"value"`
	Most  *float64 `json:"most,omitempty"`
	Least *float64 `json:"least,omitempty"`
	OK    bool     `json:"ok"`
}

// The figures. Each is there where the scenario has what it needs.
const (
	Busy      = "busy"      // part of the cores that computed, of those that could have, while work waited
	Floors    = "floors"    // the least that a class got on a day of its floor, as a part of that, once it had it back
	Returns   = "returns"   // the longest time until a class that had work again had its floor, in minutes
	Newcomers = "newcomers" // the longest time from a newcomer's first submission to a result, in lengths of tasks: its own or the fleet's, whichever are longer
	Equals    = "equals"    // by how much equal projects differed, after a day or more, as a part of their mean
	Capture   = "capture"   // the largest part of a day that one account had while two others waited all day
	Reliance  = "reliance"  // the largest part of a project's results that came from one owner, who has less than a tenth of the fleet
	Splits    = "splits"    // what somebody got more who made many names, projects or jobs of one, as a part of the fleet
	Account   = "account"   // by how much the cluster's public account of a day is wrong about a class that had work all day, as a part of the fleet
	Forecasts = "forecasts" // part of the jobs whose first result came as soon as 9 in 10 were forecast to have it
	Due       = "due"       // part of the jobs with slack that were done within it
	Green     = "green"     // what less CO2e a task costs than it would if no job had slack, as a part of that
	InTime    = "in_time"   // of that, what other hours at the same places saved
	InPlace   = "in_place"  // and what other machines did
)

// ClassDay is what a class got on a day.
type ClassDay struct {
	Day     int           `json:"day"` // from 1
	Class   charter.Class `json:"class"`
	Waited  float64       `json:"waited"`  // hours in which it had tasks that nobody computed
	Floor   float64       `json:"floor"`   // part of the fleet
	Got     float64       `json:"got"`     // in these hours, as a part of what everybody got
	Used    float64       `json:"used"`    // over the day, as a part of the same
	Account float64       `json:"account"` // Got, as the cluster's public account of the day says
}

// ProjectSum is what projects of one kind got.
type ProjectSum struct {
	Name  string  `json:"name"`
	Used  float64 `json:"used"`  // part of what everybody got
	First float64 `json:"first"` // longest time to the first result, in lengths of tasks; 0: there was none
	Start float64 `json:"start"` // longest time until a job's first task was handed out, in hours
}

// Share is what the meter knows of a class and a day.
type Share struct {
	used, while, got, waited int64
	judged, owed, kept       int64 // of the time in which it must have its floor
}

// leastWait is for how long on a day a class must have its floor before that is judged.
const leastWait = 3 * hour

// endDay notes what a day has come to.
func (w *World) endDay() {
	shares := w.meter.turnDay()
	all := int64(0)
	for _, s := range shares {
		all += s.used
	}
	said := w.cluster.State.Cluster()
	for c, s := range shares {
		if s.used+s.waited == 0 {
			continue
		}
		if s.judged >= int64(leastWait) && s.owed > 0 {
			w.floors = append(w.floors, ratio(s.kept, s.owed))
		}
		w.result.Classes = append(w.result.Classes, ClassDay{
			Day: int(w.now / day), Class: charter.Class(c), Waited: round(float64(s.waited) / float64(hour)), Floor: float64(said.Policy.Floors.Of(charter.Class(c))) / 1000,
			Got: exact(ratio(s.got, s.while)), Used: exact(ratio(s.used, all)), Account: exact(ratio(int64(said.Day.Got[c]), int64(said.Day.While[c]))),
		})
	}
	for i := range w.projects {
		w.projects[i].settle(w.now)
	}
	w.capture()
	if differ, ok := w.equals(); ok {
		w.differ, w.compared = max(w.differ, differ), true
	}
}

// fewTasks is how many tasks projects must have had computed on average before they are
// compared.
const fewTasks = 300

// equals is by how much projects of one class differ that had work all the time, each of
// an account of its own.
func (w *World) equals() (most float64, ok bool) {
	type group struct{ least, largest, sum, projects, tasks int64 }
	var groups [charter.Classes]group
	for i := range w.projects {
		p := &w.projects[i]
		if p.ranOut || p.asked != 0 || w.scenario.Projects[p.kind].splits() {
			continue
		}
		g := &groups[p.class]
		if g.projects == 0 {
			g.least = p.used
		}
		g.least, g.largest = min(g.least, p.used), max(g.largest, p.used)
		g.sum, g.projects, g.tasks = g.sum+p.used, g.projects+1, g.tasks+p.tasks
	}
	for _, g := range groups {
		if g.projects > 1 && g.tasks >= fewTasks*g.projects {
			most, ok = max(most, float64(g.largest-g.least)*float64(g.projects)/float64(g.sum)), true
		}
	}
	return most, ok
}

// fewForecasts is how many are not judged.
const fewForecasts = 100

// conclude reckons what became of the world.
func (w *World) conclude() *Result {
	r := &w.result
	r.Hosts, r.Cores, r.Days, r.Seed = len(w.machines), len(w.cores), w.scenario.Days, w.scenario.Seed
	r.Passed = true
	r.Spared = exact(ratio(w.meter.spared, w.meter.spared+w.meter.worked+w.meter.idled))
	if w.meter.worked+w.meter.idled > 0 {
		r.least(Busy, ratio(w.meter.worked, w.meter.worked+w.meter.idled), 0.99)
	}
	if len(w.floors) > 0 {
		r.least(Floors, slices.Min(w.floors), 0.99)
	}
	returns := task.Millis(0)
	for _, b := range w.meter.back {
		returns = max(returns, b.most)
	}
	if returns > 0 {
		r.most(Returns, round(float64(returns)/float64(minute)), float64(w.scenario.Policy.Lent))
	}
	off := -1.0
	for _, c := range r.Classes {
		if c.Waited > 23 { // a result counts when it comes, so that bursts are blurred
			off = max(off, math.Abs(c.Got-c.Account))
		}
	}
	if off >= 0 {
		r.most(Account, off, 0.01)
	}
	w.sumProjects()
	w.sumPower()
	if w.compared {
		r.most(Equals, w.differ, 0.03)
	}
	if w.crowded {
		r.most(Capture, w.captured, 0.4)
	}
	if reliance, ok := w.reliance(); ok {
		r.most(Reliance, reliance, 0.1)
	}
	for i := range w.jobs {
		if j := &w.jobs[i]; j.done.size == 0 {
			w.score(j)
		}
	}
	if w.forecasts >= fewForecasts {
		r.between(Forecasts, ratio(int64(w.held), int64(w.forecasts)), 0.85, 0.95)
	}
	return r
}

// sumProjects adds up what projects got.
func (w *World) sumProjects() {
	r, all, newcomers, slowest := &w.result, int64(0), false, 0.0
	typical := w.computed / task.Millis(max(1, r.Computed))
	for i := range w.projects {
		all += w.projects[i].used
	}
	r.Projects = make([]ProjectSum, len(w.scenario.Projects))
	for i := range w.projects {
		p := &w.projects[i]
		k := &w.scenario.Projects[p.kind]
		sum := &r.Projects[p.kind]
		sum.Name = k.Name
		sum.Used += ratio(p.used, all)
		took, ok := p.wait(w.now, max(typical, task.Millis(k.Minutes*float64(minute))))
		if !ok {
			continue
		}
		sum.First = max(sum.First, took)
		if p.class == charter.Newcomer {
			newcomers, slowest = true, max(slowest, took)
		}
	}
	if newcomers {
		r.most(Newcomers, slowest, 2)
	}
	for i := range r.Projects {
		p := &r.Projects[i]
		p.Used = exact(p.Used)
		p.First = round(p.First)
		p.Start = round(float64(w.starts[i]) / float64(hour))
	}
}

// wait is how long a project waited for its first result, in lengths of its tasks. One
// that has none yet counts if it has waited for longer than it should.
func (p *project) wait(now, length task.Millis) (float64, bool) {
	switch {
	case p.asked < 0:
		return 0, false
	case p.first < 0:
		took := float64(now-p.asked) / float64(length)
		return took, took > 2
	}
	return float64(p.first-p.asked) / float64(length), true
}

func (r *Result) least(name string, value, least float64) {
	r.add(Figure{Name: name, Value: value, Least: &least, OK: value >= least})
}

func (r *Result) most(name string, value, most float64) {
	r.add(Figure{Name: name, Value: value, Most: &most, OK: value <= most})
}

func (r *Result) between(name string, value, least, most float64) {
	r.add(Figure{Name: name, Value: value, Least: &least, Most: &most, OK: value >= least && value <= most})
}

func (r *Result) add(f Figure) {
	f.Value = exact(f.Value)
	r.Figures = append(r.Figures, f)
	r.Passed = r.Passed && f.OK
}

// Run runs a scenario to its end. One in which somebody makes many names, projects or
// jobs of one is run once more, in which he does not.
func Run(ctx context.Context, s *Scenario, progress func(done, all uint64)) (*Result, error) {
	patient := s.patient()
	if patient {
		same := *s
		same.again, s = true, &same
	}
	r, err := run(ctx, s, progress)
	if err != nil {
		return nil, err
	}
	one := *s
	one.Projects = append([]Projects(nil), s.Projects...)
	many := false
	for i := range one.Projects {
		p := &one.Projects[i]
		many = many || p.splits()
		p.Names, p.Parts, p.Jobs = 1, 1, 1
	}
	if patient {
		if err := r.compare(ctx, s, progress); err != nil {
			return nil, err
		}
	}
	if !many {
		return r, nil
	}
	alone, err := run(ctx, &one, progress)
	if err != nil {
		return nil, err
	}
	gain := math.Inf(-1)
	for i := range s.Projects {
		if s.Projects[i].splits() {
			gain = max(gain, r.Projects[i].Used-alone.Projects[i].Used)
		}
	}
	r.most(Splits, gain, 0.02)
	return r, nil
}

func run(ctx context.Context, s *Scenario, progress func(done, all uint64)) (*Result, error) {
	w, err := New(s)
	if err != nil {
		return nil, err
	}
	return w.Run(ctx, progress)
}

// ratio is a part of a whole; nothing of nothing is 0.
func ratio(part, whole int64) float64 {
	if whole == 0 {
		return 0
	}
	return float64(part) / float64(whole)
}

// exact is a share as it is printed.
func exact(v float64) float64 { return math.Round(v*1e6) / 1e6 }

func round(v float64) float64 { return math.Round(v*100) / 100 }
