package control

import (
	"cmp"
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Earnings is what a cluster says about a machine's results. One credit is a million counted instructions.
type Earnings struct {
	protocol.Tally
	Wrong   uint64 `json:"wrong"`             // results that others did not confirm
	Trouble string `json:"trouble,omitempty"` // why the cluster does not answer
}

// Credit is what a machine earned at all of its clusters, and what became of its latest results, the newest first.
type Credit struct {
	Earnings
	Results  []Result        `json:"results"`
	Jobs     []Job           `json:"jobs"` // that those results were part of, and earlier ones
	Days     []DayCredit     `json:"days"`
	Clusters []ClusterCredit `json:"clusters,omitempty"` // only if there are several
	Partners []ClusterCredit `json:"partners,omitempty"` // what they claim for the account; never added to a total
}

// ClusterCredit is what was earned at one cluster.
type ClusterCredit struct {
	Name string `json:"cluster"`
	Earnings
}

// Result is a task that the machine took on, and what became of it.
type Result struct {
	Project  string     `json:"project"`
	App      string     `json:"app"`
	Job      task.JobID `json:"job"`
	Level    uint8      `json:"level"`
	Index    uint64     `json:"index"`
	Began    time.Time  `json:"began,omitzero"`
	Ended    time.Time  `json:"ended,omitzero"`
	Returned time.Time  `json:"returned,omitzero"`
	State    string     `json:"state"` // begun, none, computed, returned, valid, differs, not_needed, late, refused
	Text     string     `json:"text"`
	Credit   int64      `json:"credit,omitempty"`
}

// When returns when the task ended, or else when it began.
func (r Result) When() time.Time { return cmp.Or(r.Ended, r.Began, r.Returned) }

// AddTally adds t to sum.
func AddTally(sum *protocol.Tally, t protocol.Tally) {
	sum.Valid += t.Valid
	sum.Credit += t.Credit
	sum.PendingResults += t.PendingResults
	sum.PendingCredit += t.PendingCredit
}

// Tallies adds up what this machine, and all of its owner's machines, have contributed to the client's clusters.
// complete reports whether every cluster has sent its totals.
func (s Status) Tallies() (machine, account protocol.Tally, complete bool) {
	complete = len(s.Clusters) > 0
	for _, k := range s.Clusters {
		if k.Totals == nil {
			complete = false
			continue
		}
		AddTally(&machine, k.Totals.Host)
		AddTally(&account, k.Totals.Account)
	}
	return machine, account, complete
}

// Listing is the owner's public name and team. The name is empty if the owner is not listed.
type Listing struct {
	Name string `json:"name,omitempty"`
	Team string `json:"team,omitempty"`
}

// ListingOf returns the listing in a cluster's totals, which may be nil.
func ListingOf(t *protocol.Totals) Listing {
	switch {
	case t == nil:
		return Listing{}
	case t.Team == nil:
		return Listing{Name: t.Name}
	}
	return Listing{t.Name, t.Team.Name}
}

// Listing returns the owner's listing on the first cluster that has one.
func (s Status) Listing() Listing {
	for _, k := range s.Clusters {
		if l := ListingOf(k.Totals); l.Name != "" {
			return l
		}
	}
	return Listing{}
}

// String returns the name, followed by the team if there is one.
func (l Listing) String() string { return JoinKnown(", on team ", l.Name, l.Team) }

// CreditText describes a tally. where is empty, or says at which cluster it was earned.
func CreditText(t protocol.Tally, where string) string {
	return fmt.Sprintf("%s confirmed%s for %s, %s pending for %s", Grouped(t.Credit), where,
		terminal.Plural(t.Valid, "result"), Grouped(t.PendingCredit), terminal.Plural(t.PendingResults, "result"))
}

// OwnCredit describes the machine's credit at the clusters that the owner joined.
func (s Status) OwnCredit(t protocol.Tally) string {
	if s.Rules.Partners || len(s.Partners) > 0 {
		return CreditText(t, " at home") + "."
	}
	return CreditText(t, "") + "."
}

// OtherCredit describes the credit that OwnCredit leaves out.
func (s Status) OtherCredit() (sentences []string) {
	if own, account, _ := s.Tallies(); account.Valid > own.Valid {
		sentences = append(sentences, "With other machines and any earlier work as a lent machine, your account's credit is "+CreditText(account, "")+".")
	}
	for _, p := range s.Partners {
		if text := p.CreditText(); text != "" {
			sentences = append(sentences, text)
		}
	}
	return sentences
}

// CreditText says what the partner claims that the account has earned, or is empty. The host's own figure would mislead,
// because it starts from zero with each new agreement.
func (p Partner) CreditText() string {
	if p.Totals == nil || p.Totals.Account == (protocol.Tally{}) {
		return ""
	}
	return fmt.Sprintf("Separately, partner %s reports your account's credit: %s.", p.Label(), CreditText(p.Totals.Account, ""))
}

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
	tasks := quantity.Grouped(j.Results) + " tasks"
	verb, ongoing := "were", "are"
	if j.Results == 1 {
		tasks = "task"
		verb, ongoing = "was", "is"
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
