//go:build js

package main

import (
	"context"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/addons/site/preview"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/platform/browser"
	"github.com/sheafgrid/sheaf/protocol"
)

const (
	statusEvery = 400 * time.Millisecond // how long the page waits for a status if nothing happens
	settleTime  = 100 * time.Millisecond // lets the agent publish the effects of an event, and limits the rate of updates
)

// happened holds a token if there was an event since the last status.
var happened = make(chan struct{}, 1)

func followStatus(ctx context.Context, agent *client.Agent) {
	for ctx.Err() == nil {
		sendStatus(agent.Status())
		select {
		case <-happened:
		case <-time.After(statusEvery):
		}
		time.Sleep(settleTime)
	}
}

func sendStatus(s client.Status) {
	var tasks, projects, members []any
	listed := map[string]bool{"": true} // a task with an invalid project name is about to be handed back
	for _, t := range s.Tasks {
		if t.Stage == plan.StageRunning || t.Stage == plan.StageHeld {
			tasks = append(tasks, runningTask(&t))
		}
		if !listed[t.Project] {
			listed[t.Project] = true
			shown := subject(t.Subject)
			shown["description"], shown["picture"] = t.Description, protocol.PicturePath(t.Project)
			shown["projectTitle"], shown["people"] = t.ProjectTitle, t.People
			projects = append(projects, shown)
		}
	}
	for _, m := range s.Members {
		members = append(members, m.URL)
	}
	tell("status", map[string]any{
		"account": s.Account, "canAppear": s.CanAppear, "paused": s.Rules.Paused, "reason": forTab(s.Reason.Text),
		"tasks": tasks, "projects": projects, "members": members,
	})
	if s.Totals != nil {
		sendTotals(s.Totals)
	}
}

func subject(s client.Subject) map[string]any {
	return map[string]any{"attempt": uint64(s.Attempt), "project": s.Project, "title": s.Title(), "job": s.Job.String(), "index": s.Index}
}

func runningTask(t *client.TaskStatus) map[string]any {
	shown := subject(t.Subject)
	shown["seconds"], shown["compiling"] = t.Running.Seconds(), t.Compiling
	if left, known := t.Left(); t.Done > 0 {
		shown["done"] = t.Done
	} else if known && t.Running+left > 0 {
		shown["done"] = float64(t.Running) / float64(t.Running+left)
	}
	return shown
}

func sendPreview(s client.Subject, output func(name string, most int64) []byte) {
	if line, png := preview.Of(output); line != "" || png != nil {
		shown := subject(s)
		shown["line"], shown["png"] = line, browser.Array(png)
		tell("preview", shown)
	}
}

func sendTotals(t *protocol.Totals) {
	shown := map[string]any{"name": t.Name, "credit": t.Account.Credit, "pending": t.Account.PendingCredit, "valid": t.Account.Valid}
	if team := t.Team; team != nil {
		shown["team"] = map[string]any{
			"name": team.Name, "page": protocol.TeamPath(team.Team), "members": team.Accounts, "credit": team.Credit, "valid": team.Valid,
		}
	}
	tell("totals", shown)
}

// shownEvents are those that a visitor hears of.
var shownEvents = []client.EventKind{client.EventAcknowledged, client.EventFailed, client.EventFound, client.EventTrouble, client.EventPassedBy}

func observe(e client.Event) {
	if slices.Contains(shownEvents, e.Kind) {
		shown := subject(e.Subject)
		shown["kind"], shown["text"], shown["accepted"] = string(e.Kind), e.Text, e.Ack == protocol.AckAccepted
		tell("event", shown)
	}
	select {
	case happened <- struct{}{}:
	default:
	}
}
