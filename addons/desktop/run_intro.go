package desktop

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// introduce tells the owner what this machine is about to run, and returns the cluster's ID if the cluster answers. An
// unreachable cluster is not an error, because the client keeps trying.
func (c *RunCommand) introduce(ctx context.Context, a *app, log *slog.Logger, rules plan.Rules) (cluster task.ClusterID, err error) {
	if len(c.Join) == 0 && !manage.HasRun(c.Data) {
		return cluster, nil // with --setup, the page does the introduction
	}
	if rules.LeftAll() {
		a.Say("You have left every cluster, so nothing will run. %s", control.Status{Code: control.CodeLeft}.Remedy())
		return cluster, nil
	}
	if rules.Left {
		for _, k := range rules.Clusters {
			a.Say("Connecting to %s.", control.Unpinned(k.Name()))
			sayAllowed(a, rules.Of(k.ID), nil)
		}
		return cluster, nil
	}
	if len(c.Join) == 0 {
		a.Say("Reconnecting to the cluster joined earlier.")
		sayAllowed(a, rules, nil)
		return cluster, nil
	}
	r, err := manage.Connect(remote.Config{URLs: c.Join, PlainHTTP: c.PlainHTTP, Patience: 5 * time.Second, Logger: log})
	if err != nil {
		return cluster, badUsage(err)
	}
	defer r.Close()
	view, err := r.Cluster(ctx)
	switch {
	case errors.Is(err, remote.ErrMixedClusters):
		return cluster, terminal.Usagef("--join: %w, and add the other later with: sheaf client join URL", err)
	case errors.Is(err, remote.ErrUnreachable):
		a.Say("%v. The client keeps trying.", err)
		sayAllowed(a, rules, nil)
		return cluster, nil
	case err != nil && ctx.Err() == nil && manage.HasRun(c.Data): // a service repeats its first --join
		a.Say("The address in --join does not work (%v). Trying the coordinators that this client already knows.", err)
		sayAllowed(a, rules, nil)
		return cluster, nil
	case err != nil:
		return cluster, err
	}
	projects, err := steer.ReadProjects(ctx, r.GetSmallJSON, nil)
	if err != nil {
		return view.Cluster, nil // the client learns about the projects later
	}
	if text := unknownProject(c.RefereeFor, projects); c.RefereeFor != "" && text != "" {
		return view.Cluster, fmt.Errorf("--referee-for %s: %s\nA project is created with its first job, so submit a job with the same account first", c.RefereeFor, text)
	}
	a.Say("Cluster %s.%s", view.Cluster, callsItself(view))
	sayAllowed(a, rules, projects)
	return view.Cluster, nil
}

// sayAllowed prints which projects will run, and within which limits. projects lists the cluster's projects, and is nil
// if the cluster could not be asked.
func sayAllowed(a *app, rules plan.Rules, projects []control.Project) {
	if rules.Paused && (rules.PausedUntil.IsZero() || time.Now().Before(rules.PausedUntil)) {
		a.Say("The client is paused. To resume: sheaf client resume")
	}
	here := machine.ForTasks(0)
	a.Say("Using up to %s at the lowest priority, and up to %s of memory per task, the client will run:", terminal.Plural(rules.Cores, "core"), quantity.BytesText(here.Offers(&rules)))
	var available []string
	for _, p := range projects {
		available = append(available, p.Name)
		if rules.Allows(p.Name) {
			a.Say("    %-20s %s (by %.12s...)", p.Name, p.Summary(), p.Owner)
		}
	}
	if projects == nil && len(rules.Allow) > 0 {
		a.Say("    %s", strings.Join(rules.Allow, ", "))
	}
	if rules.AllowAll {
		a.Say("    every project of the cluster, including future ones, because you allowed all.")
	} else if len(rules.Allow) == 0 {
		a.Say("    nothing: you have not allowed any projects. To allow one while the client is running: sheaf client allow NAME (or all)")
		itemIfKnown(a, "available", quantity.List(available, 20))
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(rules.Allow, rules.Native)))) {
		if projects != nil {
			sayKnown(a, unknownProject(name, projects))
		}
	}
	if len(rules.Native) > 0 {
		a.Say("Native programs, which are isolated only by the kernel, are allowed for %s.", strings.Join(rules.Native, ", "))
	}
	if rules.When.Card.Allowed {
		a.Say("Tasks may run models on the GPU. %s To turn that off: sheaf client set gpu=no", settings.CardTerms)
	}
	if len(rules.Weights) > 0 {
		a.Say("Work is divided by weight: %s.", control.WeightsText(rules.Weights))
	}
	if text := settings.DescribeWhen(&rules.When); text != "" {
		a.Say("When: %s. To change this, use sheaf client preset or sheaf client set.", text)
	}
	sayKnown(a, limitWarnings(rules, here)...)
}

// limitWarnings returns warnings about limits that the owner probably did not intend.
func limitWarnings(rules plan.Rules, m *plan.Machine) (texts []string) {
	texts = excessWarnings(rules, m)
	if rules.Memory < publisher.DefaultMemory {
		texts = append(texts, fmt.Sprintf("The client only gets tasks that fit this low memory limit. Most jobs ask for %s. Offer more with --memory.", quantity.BytesText(publisher.DefaultMemory)))
	}
	return texts
}

// excessWarnings returns warnings if the owner offers more CPUs or memory than the machine has for tasks.
func excessWarnings(rules plan.Rules, m *plan.Machine) (texts []string) {
	if rules.Cores > m.Cores {
		texts = append(texts, fmt.Sprintf("This machine has %s, so it runs no more tasks than that at once.", terminal.Plural(m.Cores, "CPU")))
	}
	if rules.Memory > m.Offers(&rules) {
		texts = append(texts, fmt.Sprintf("This machine has only %s available for tasks, so no task can use more than that.", quantity.BytesText(m.Memory)))
	}
	return texts
}
