//go:build js

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/protocol"
)

// How often the page hears what the agent does, and what the cluster says of it.
const (
	statusEvery = 500 * time.Millisecond
	creditEvery = 3 * time.Second
)

func every(ctx context.Context, d time.Duration, do func()) {
	for ctx.Err() == nil {
		do()
		time.Sleep(d)
	}
}

func followStatus(ctx context.Context, agent *client.Agent) {
	every(ctx, statusEvery, func() { sendStatus(agent.Status()) })
}

func sendStatus(s client.Status) {
	tasks, members := []any{}, []any{}
	for _, t := range s.Tasks {
		if t.Stage != plan.StageRunning && t.Stage != plan.StageHeld {
			continue
		}
		shown := map[string]any{"project": t.Project, "app": t.App, "job": t.Job.String(), "index": t.Index, "seconds": t.Running.Seconds()}
		if left, known := t.Left(); t.Done > 0 {
			shown["done"] = t.Done
		} else if known && t.Running+left > 0 {
			shown["done"] = float64(t.Running) / float64(t.Running+left)
		}
		tasks = append(tasks, shown)
	}
	for _, m := range s.Members {
		members = append(members, m.URL)
	}
	tell("status", map[string]any{
		"account": s.Account, "paused": s.Rules.Paused, "working": len(s.Tasks) > 0, "reason": s.Reason.Text, "tasks": tasks, "members": members,
	})
}

func followCredit(ctx context.Context, agent *client.Agent) {
	every(ctx, creditEvery, func() {
		var host protocol.HostView
		if s := agent.Status(); s.Enrolled && agent.Read(ctx, fmt.Sprint(protocol.PathHosts, "/", s.HostKey), &host) == nil {
			tell("credit", map[string]any{"credit": host.Credit, "valid": host.Valid, "wrong": host.Wrong})
		}
	})
}

// shownEvents are those that a visitor hears of.
var shownEvents = []client.EventKind{client.EventAcknowledged, client.EventFailed, client.EventFound, client.EventTrouble, client.EventPassedBy}

func observe(e client.Event) {
	if slices.Contains(shownEvents, e.Kind) {
		tell("event", map[string]any{
			"kind": string(e.Kind), "text": e.Text, "attempt": uint64(e.Attempt), "project": e.Project, "app": e.App, "job": e.Job.String(),
			"index": e.Index, "accepted": e.Ack == protocol.AckAccepted,
		})
	}
}
