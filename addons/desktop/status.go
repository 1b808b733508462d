package desktop

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client/plan"
)

type statusCommand struct{ dataFlag }

func (c *statusCommand) Run(a *app) error {
	s, running, err := c.ask(a, nil)
	if err != nil {
		return err
	}
	if a.JSON {
		a.Print(s)
		return nil
	}
	sayWhy(a, s)
	a.Say("")
	if running && s.Code != control.CodeSetup {
		a.Item("machine", "%s, of account %s", s.Host, s.Account)
		a.Item("results", "%d since startup, %d of them received by the cluster", s.Computed, s.Accepted)
		sayTotals(a, s)
		sayProfiles(a, s.Clusters)
	}
	a.Item("projects", "%s", withoutPins(s.Rules.ProjectsText()))
	if len(s.Rules.Native) > 0 {
		a.Say("  %-11s to withdraw: sheaf client deny %s --native", "", withoutPins(strings.Join(s.Rules.Native, " "))) // unwrapped, so that it can be copied
	}
	sayPartnerSummary(a, s)
	if s.Card != nil {
		a.Item("graphics", "%s", s.Card.Summary())
	}
	if s.CacheFailure != "" {
		a.Item("cache", "failed when it was last used, so other sources took over: %s. Check it with: sheaf client doctor", s.CacheFailure)
	}
	cardAllowed := slices.ContainsFunc(s.Rules.Settings, func(limit settings.Setting) bool { return limit.Name == "gpu" && limit.Value != "no" })
	var limits []string
	for _, limit := range s.Rules.Settings {
		if limit.Value != "" && limit.Value != "any" && (cardAllowed || !strings.HasPrefix(limit.Name, "gpu")) {
			limits = append(limits, limit.Name+" "+limit.Value)
		}
	}
	a.Item("limits", "%s", strings.Join(limits, ", "))
	if len(s.Tasks) > 0 {
		a.Say("")
		sayTasks(a, s.Tasks)
	}
	if running && !s.Offline {
		projects, _ := read(a, c.Data, control.AskProjects) // the status is useful without them
		sayRequests(a, projects)
	}
	return nil
}

var pins = regexp.MustCompile(`/?#sha256=[[:xdigit:]]{64}`)

// withoutPins removes the fingerprints from the addresses in a text. Commands accept the shortened names.
func withoutPins(text string) string { return pins.ReplaceAllString(text, "") }

// sayTotals prints the machine's credit and the owner's name and team, if the clusters have sent them.
func sayTotals(a *app, s control.Status) {
	if own, _, complete := s.Tallies(); complete {
		a.Item("credit", "%s confirmed, %s pending%s", groupedText(own.Credit), groupedText(own.PendingCredit), atHome(s))
	}
	for _, p := range crediting(s) {
		a.Item("credit", "%s confirmed, %s pending at %s for your account, according to that partner", groupedText(p.Totals.Account.Credit), groupedText(p.Totals.Account.PendingCredit), p.Label())
	}
	switch name, team := s.Listing(); {
	case team != "":
		a.Item("listed as", "%s, on team %s", name, team)
	case name != "":
		a.Item("listed as", "%s", name)
	}
}

type whyCommand struct{ dataFlag }

func (c *whyCommand) Run(a *app) error {
	s, _, err := c.ask(a, nil)
	if err != nil {
		return err
	}
	if a.JSON {
		a.Print(struct {
			Code     plan.Code `json:"reason"`
			Text     string    `json:"text"`
			Change   string    `json:"change,omitempty"`   // what would make the client compute
			Programs []string  `json:"programs,omitempty"` // the programs that tasks yield to
		}{s.Code, s.Text, a.Rewritten(control.Remedies[s.Code]), busyPrograms(s.Code)})
		return nil
	}
	sayWhy(a, s)
	return nil
}

// sayWhy prints why the client is computing or waiting, and what would change that.
func sayWhy(a *app, s control.Status) {
	if s.Mistake != "" {
		a.Say("The rules file has an error, so the previous rules still apply: %s", s.Mistake)
	}
	a.Say("%s", s.Text)
	if names := busyPrograms(s.Code); len(names) > 0 {
		a.Say("Busiest programs: %s.", strings.Join(names, ", "))
	}
	if what := control.Remedies[s.Code]; what != "" {
		a.Say("%s", what)
	}
	if s.Code == plan.CodeNoWork && slices.ContainsFunc(s.Partners, func(p control.Partner) bool { return p.Unapproved }) {
		a.Say("Partners' projects run only if you allow them. To see them: sheaf client partners")
	}
	sayClosings(a, s)
}

// busyPrograms returns the programs that tasks are yielding to, or nil if tasks wait for another reason.
func busyPrograms(why plan.Code) []string {
	if why != plan.CodeLoad && why != plan.CodeCrowded {
		return nil
	}
	return machine.Busiest()
}

type tasksCommand struct{ dataFlag }

func (c *tasksCommand) Run(a *app) error {
	s, running, err := c.ask(a, nil)
	if err != nil {
		return err
	}
	a.Print(s.Tasks)
	switch {
	case !running:
		a.Say("%s", s.Text)
	case len(s.Tasks) == 0:
		a.Say("The client has no tasks right now. %s", s.Text)
	}
	if len(s.Tasks) > 0 {
		sayTasks(a, s.Tasks)
	}
	return nil
}

// sayTasks prints a table of the client's tasks.
func sayTasks(a *app, tasks []control.Task) {
	var rows [][]string
	for _, t := range tasks {
		ran, left := "-", "-"
		if t.Runs {
			ran, left = control.SecondsText(t.Seconds), "not known yet"
		}
		if t.Left != nil {
			left = control.SecondsText(*t.Left)
		}
		rows = append(rows, []string{withoutPins(t.Project) + "/" + t.App, fmt.Sprint(t.Index), ran, percentCell(t.Percent()), left, t.Text})
	}
	a.Table([]string{"FOR", "TASK", "ELAPSED", "DONE", "LEFT", ""}, rows)
}

// percentCell formats a percentage for a table, with a dash for zero.
func percentCell(percent int) string {
	if percent <= 0 {
		return "-"
	}
	return fmt.Sprintf("%d %%", percent)
}
