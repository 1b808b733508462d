package fleet

import (
	"context"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/dispatch"
	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/internal/carbon"
	"github.com/sheafgrid/sheaf/task"
)

// green is what there is of power and of jobs that wait for it.
type green struct {
	survey  dispatch.Survey
	patient []task.JobNumber // jobs that have time yet
	kept    int64            // jobs that were done within their slack
	missed  int64
}

// begin has the scheduler know how clean power will be, where some job could wait for that.
func (g *green) begin(w *World) {
	if s := w.scenario; s.patient() {
		g.survey.Grids = func() []dispatch.Grid { return s.grids(w.cluster.Now()) }
	}
}

// patient reports whether some jobs can wait for cleaner power.
func (s *Scenario) patient() bool {
	return len(s.Regions) > 0 && slices.ContainsFunc(s.Projects, func(p Projects) bool { return p.Slack > 0 })
}

// grids are the curves of all regions for the two days to come. Each is like the last one.
func (s *Scenario) grids(now task.Millis) (all []dispatch.Grid) {
	for i := range s.Regions {
		r := &s.Regions[i]
		c := carbon.Curve{Place: string(r.Name), Source: "scenario", Made: time.UnixMilli(int64(now))}
		for at := now - now%schedule.Slot; at < now+2*day; at += schedule.Slot {
			from := time.UnixMilli(int64(at))
			c.Spans = append(c.Spans, carbon.Span{From: from, To: from.Add(time.Duration(schedule.Slot) * time.Millisecond), Grams: int(r.Carbon[at%day/schedule.Slot] + 0.5)})
		}
		all = append(all, dispatch.Grid{Region: r.Name, Curve: c})
	}
	return all
}

// unseen reports whether a host that has nothing to say is to be written down as alive, as a
// coordinator does. Here that matters for what the fleet is known to be able to do.
func (g *green) unseen(w *World, host task.HostID) bool {
	return g.survey.Grids != nil && w.cluster.Now()-w.cluster.State.Host(host).Seen >= 5*minute
}

// mayWait notes that a new job has time.
func (w *World) mayWait(n task.JobNumber, slack task.Millis) {
	w.jobs[n].due, w.jobs[n].patient = w.now+slack, true
	w.green.patient = append(w.green.patient, n)
}

// endSlack has jobs wait as others do that have no time any more.
func (w *World) endSlack() {
	w.green.patient = slices.DeleteFunc(w.green.patient, func(n task.JobNumber) bool {
		j := &w.jobs[n]
		if j.due > w.now {
			return false
		}
		j.patient = false
		p := &w.projects[j.project]
		w.meter.wait(p.class, j.level, w.lasting(&w.scenario.Projects[p.kind]), int64(j.given.all-j.given.size))
		if !j.done.full() {
			w.green.missed++
		}
		return true
	})
}

// ended notes that a job is done.
func (g *green) ended(j *job, now task.Millis) {
	if j.patient && now <= j.due {
		g.kept++
	}
}

// drawn is what cores took at a place.
type drawn struct{ energy, grams float64 }

// sumPower adds up what power was taken.
func (w *World) sumPower() {
	r, all := &w.result, drawn{}
	for i := range w.meter.energy {
		d := drawn{w.meter.energy[i], w.meter.grams[i]}
		r.places = append(r.places, d)
		all.energy, all.grams = all.energy+d.energy, all.grams+d.grams
	}
	if all.energy > 0 {
		r.Energy, r.Carbon = round(all.energy), exact(all.grams/float64(max(1, r.Tasks)))
	}
	if g := &w.green; g.kept+g.missed > 0 {
		r.least(Due, ratio(g.kept, g.kept+g.missed), 1)
	}
}

// compare runs the scenario once more with the same jobs, of which none has slack, and tells
// what slack has saved: by other hours at the same places, and by other machines.
func (r *Result) compare(ctx context.Context, s *Scenario, progress func(done, all uint64)) error {
	hurried := *s
	hurried.Projects = slices.Clone(s.Projects)
	for i := range hurried.Projects {
		hurried.Projects[i].Slack = 0
	}
	without, err := run(ctx, &hurried, progress)
	if err != nil || without.Carbon == 0 || r.Tasks == 0 {
		return err
	}
	r.Without = without.Carbon
	hours := 0.0 // grams that other hours saved
	for i, now := range r.places {
		if before := without.places[i]; before.energy > 0 {
			hours += now.energy*before.grams/before.energy - now.grams
		}
	}
	saved, inTime := 1-r.Carbon/without.Carbon, hours/float64(r.Tasks)/without.Carbon
	r.least(Green, saved, 0.25)
	r.add(Figure{Name: InTime, Value: inTime, OK: true})
	r.add(Figure{Name: InPlace, Value: saved - inTime, OK: true})
	return nil
}
