package page

import (
	"net/http"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/addons/site/web"
)

// How much the page shows.
const (
	shownDays  = 30
	latelyDays = 14 // on the first page
	shownJobs  = 30
	shownTasks = 20 // of a job
)

// dayChart is credit and results of the last days.
type dayChart struct {
	Days            []diary.Day // the earliest first, without gaps
	Today           diary.Day
	Credit, Results web.Strip
}

// chartDays has so many days up to now; nil where nothing happened on them.
func chartDays(known []diary.Day, now time.Time, days int) *dayChart {
	c := &dayChart{}
	var credit, results []web.Count
	noon := time.Date(now.Year(), now.Month(), now.Day(), 12, 0, 0, 0, time.UTC) // days here are all as long
	for back := days - 1; back >= 0; back-- {
		c.Today = diary.Day{Day: noon.AddDate(0, 0, -back).Format(time.DateOnly)}
		for _, d := range known {
			if d.Day == c.Today.Day { // it may be there twice, after a journey to the west
				c.Today.Add(d)
			}
		}
		c.Days = append(c.Days, c.Today)
		credit = append(credit, web.Count{Label: day(c.Today.Day), N: uint64(max(0, c.Today.Credit))})
		results = append(results, web.Count{Label: day(c.Today.Day), N: uint64(max(0, c.Today.Results))})
	}
	c.Credit, c.Results = web.NewStrip("credit", "Credit per day", credit), web.NewStrip("computed", "Results per day", results)
	if c.Credit.Sum+c.Results.Sum == 0 {
		return nil
	}
	return c
}

// Busy are the days on which something happened, the latest first.
func (c *dayChart) Busy() []diary.Day {
	days := slices.DeleteFunc(slices.Clone(c.Days), func(d diary.Day) bool { return d.Credit == 0 && d.Results == 0 })
	slices.Reverse(days)
	return days
}

type resultData struct {
	control.Credit
	Chart *dayChart
	Rows  []jobRow
	More  int              // jobs that are not shown
	Other []control.Result // of jobs for which the cluster has taken no result
}

type jobRow struct {
	control.Job
	Latest []control.Result
}

func (s *Page) results(w http.ResponseWriter, r *http.Request) {
	c := s.Machine.Credit(r.Context())
	d := resultData{Credit: c, Chart: chartDays(s.Machine.Energy(), time.Now(), shownDays)}
	for _, j := range c.Jobs {
		d.Rows = append(d.Rows, jobRow{Job: j})
	}
	for _, r := range c.Results {
		to := &d.Other
		if i := slices.IndexFunc(c.Jobs, func(j control.Job) bool { return j.Job.Job == r.Job && j.Project == r.Project }); i >= 0 {
			to = &d.Rows[i].Latest
		}
		if len(*to) < shownTasks {
			*to = append(*to, r)
		}
	}
	d.More = max(0, len(d.Rows)-shownJobs)
	d.Rows = d.Rows[:len(d.Rows)-d.More]
	s.show(w, "results", "", d)
}
