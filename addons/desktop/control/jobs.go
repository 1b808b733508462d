package control

import (
	"cmp"
	"fmt"

	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// Job is one that this machine returned results for.
type Job struct {
	diary.Job
	Text string `json:"text"`           // what part of it they were, in a sentence
	Page string `json:"page,omitempty"` // its address on the cluster's site
}

// DayCredit is one day, by this machine's clock.
type DayCredit struct {
	Day     string `json:"day"`     // 2026-12-20
	Results int    `json:"results"` // computed then
	Credit  int64  `json:"credit"`  // granted then, also for results of earlier days
}

// Title is what a job is called.
func (j Job) Title() string { return cmp.Or(j.Name, j.Project+"/"+j.App) }

// Percent is how many of a hundred of a job's tasks this machine computed. 0: nobody can say.
func (j Job) Percent() float64 {
	if j.Tasks == 0 {
		return 0
	}
	return min(100, 100*float64(j.Results)/float64(j.Tasks))
}

// PartText says what part of a job this machine's results were: "Your 41 tasks were 4 % of digits."
func PartText(of diary.Job) string {
	j := Job{Job: of}
	part := fmt.Sprintf("%.0f %%", j.Percent())
	switch p := j.Percent(); {
	case p == 0:
		part = "part"
	case p < 0.1:
		part = "less than 0.1 %"
	case p < 0.95:
		part = fmt.Sprintf("%.1f %%", p)
	case p > 99 && p < 100:
		part = "99 %"
	}
	tasks, verb, ongoing := quantity.Grouped(j.Results)+" tasks", "were", "are"
	if j.Results == 1 {
		tasks, verb, ongoing = "task", "was", "is"
	}
	if j.Open() {
		verb = ongoing
	}
	text := fmt.Sprintf("Your %s %s %s of %s.", tasks, verb, part, j.Title())
	if j.Wrong > 0 {
		text += fmt.Sprintf(" Other volunteers got a different result for %s of your tasks.", quantity.Grouped(j.Wrong))
	}
	return text
}
