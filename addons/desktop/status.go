package desktop

import (
	"fmt"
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
		a.Item("results", "%s", s.ResultsText())
		sayTotals(a, s)
		sayProfiles(a, s.Clusters)
	}
	a.Item("projects", "%s", s.Rules.ProjectsText())
	if len(s.Rules.Native) > 0 {
		a.Say("  %-11s to withdraw: sheaf client deny %s --native", "", control.Unpinned(strings.Join(s.Rules.Native, " "))) // unwrapped, so that it can be copied
	}
	sayPartnerSummary(a, s)
	if s.Card != nil {
		a.Item("graphics", "%s", s.Card.Summary())
	}
	if s.CacheFailure != "" {
		a.Item("cache", "failed when it was last used, so other sources took over: %s. Check it with: sheaf client doctor", s.CacheFailure)
	}
	cardAllowed := settings.Values(s.Rules.Settings)["gpu"] != "no"
	var limits []string
	for _, limit := range s.Rules.Settings {
		if limit.Value != "" && limit.Value != "any" && (cardAllowed || !strings.HasPrefix(limit.Name, "gpu")) {
			limits = append(limits, limit.Name+" "+limit.Value)
		}
	}
	a.Item("limits", "%s", strings.Join(limits, ", "))
	if len(s.Tasks) > 0 {
		a.Say("")
	}
	sayTasks(a, s.Tasks)
	if running && !s.Offline {
		projects, _ := read(a, c.Data, control.AskProjects) // the status is useful without them
		sayRequests(a, projects)
	}
	return nil
}

// sayTotals prints the machine's credit and the owner's name and team, if the clusters have sent them.
func sayTotals(a *app, s control.Status) {
	if own, _, complete := s.Tallies(); complete {
		a.Item("credit", "%s", s.OwnCredit(own))
	}
	for _, text := range s.OtherCredit() {
		a.Item("credit", "%s", text)
	}
	itemIfKnown(a, "listed as", s.Listing().String())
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
		}{s.Code, s.Text, a.Rewritten(s.Remedy().String()), busyPrograms(s.Code)})
		return nil
	}
	sayWhy(a, s)
	return nil
}

// sayWhy prints why the client is computing or waiting, and what would change that.
func sayWhy(a *app, s control.Status) {
	sayKnown(a, s.MistakeText(), s.Text)
	if names := busyPrograms(s.Code); len(names) > 0 {
		a.Say("Busiest programs: %s.", strings.Join(names, ", "))
	}
	sayKnown(a, s.Remedy().String())
	if s.Code == plan.CodeNoWork && slices.ContainsFunc(s.Partners, func(p control.Partner) bool { return p.Unapproved }) {
		a.Say("Partners' projects run only if you allow them. To see them: sheaf client partners")
	}
	for _, c := range s.Closings() {
		a.Say("%s", c.Question())
	}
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
	sayTasks(a, s.Tasks)
	return nil
}

// sayTasks prints a table of the client's tasks, if it has any.
func sayTasks(a *app, tasks []control.Task) {
	var rows [][]string
	for _, t := range tasks {
		elapsed, left := "-", "-"
		if t.Runs {
			elapsed = control.SecondsText(t.Seconds)
			left = "not known yet"
		}
		if t.Left != nil {
			left = control.SecondsText(*t.Left)
		}
		rows = append(rows, []string{t.Program(), fmt.Sprint(t.Index), elapsed, percentCell(t.Percent()), left, t.Text})
	}
	if len(rows) > 0 {
		a.Table([]string{"FOR", "TASK", "ELAPSED", "DONE", "LEFT", ""}, rows)
	}
}

// percentCell formats a percentage for a table, with a dash for zero.
func percentCell(percent int) string {
	if percent <= 0 {
		return "-"
	}
	return fmt.Sprintf("%d %%", percent)
}
