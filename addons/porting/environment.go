package porting

import (
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/publisher"
)

// EnvironmentCommand is sheaf app environment.
type EnvironmentCommand struct {
	File string `arg:"" help:"The job file." placeholder:"FILE"`
}

// environmentReport tells the Python package what a function's tasks can import.
type environmentReport struct {
	Native   bool            `json:"native"`
	Python   string          `json:"python"`
	Modules  []string        `json:"modules"`
	Packages []packageReport `json:"packages"`
	Notes    []string        `json:"notes,omitempty"` // that every job in this environment would print
}

type packageReport struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	Private string `json:"private"`
}

func (c *EnvironmentCommand) Run(a *app) error {
	job, err := publisher.Load(c.File)
	if err != nil {
		return err
	}
	tools, erase := cli.EnvironmentTools(a)
	job.Python, job.Environments = cli.ServerFlags{}.Python(a), tools
	plan, err := job.PlanEnvironment(a.Context)
	erase()
	if err != nil {
		return err
	}
	report := environmentReport{Modules: []string{}, Packages: []packageReport{}}
	if plan == nil {
		a.Print(report)
		a.Say("The job needs no environment.")
		return nil
	}
	report.Native, report.Python, report.Notes = true, plan.Environment.Python, plan.Warnings
	report.Modules = append(report.Modules, plan.Environment.Modules...)
	for _, p := range plan.Environment.Packages {
		report.Packages = append(report.Packages, packageReport(p))
		if p.Private != "" {
			p.Version += " (private, from " + p.Private + ")"
		}
		a.Say("%-28s %s", p.Name, p.Version)
	}
	a.Print(report)
	return nil
}
