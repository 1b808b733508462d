package coordinatortest_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/site/picture"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// slowSandbox takes ten seconds and seven credits for each task. A real sandbox cannot run on the test's fake clock.
type slowSandbox struct{}

func (slowSandbox) Run(ctx context.Context, _ sandbox.Request, _ func(sandbox.Progress)) (sandbox.Outcome, error) {
	select {
	case <-ctx.Done():
		return sandbox.Outcome{}, context.Cause(ctx)
	case <-time.After(10 * time.Second):
		return sandbox.Outcome{Work: 7_000_000}, nil
	}
}

// startAgent runs a client that keeps its tasks when it is stopped.
func startAgent(t *testing.T, c *coordinatortest.Cluster, dir string) (agent *client.Agent, stop func()) {
	rules := plan.Rules{Cores: 1, Memory: 1 << 30}
	rules.AllowAll = true
	agent, err := client.Open(client.Config{
		Dir: dir, URLs: []string{c.LeaderNode().URL}, PlainHTTP: true, Transport: c.Client().Transport,
		Rules: rules, Sandbox: slowSandbox{}, Returns: func() bool { return true },
		Random: rand.New(rand.NewPCG(1, 2)), Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- agent.Run(ctx) }()
	return agent, sync.OnceFunc(func() {
		cancel()
		if err := errors.Join(<-done, agent.Close()); err != nil {
			t.Error(err)
		}
	})
}

func TestAgentShowsPendingCreditJobAndTeam(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p, s, file, dir := c.NewPublisher(1, program(t)), spec(t, 20, 2), picture.Default("another"), t.TempDir()
		p.Do(protocol.PurposeCreateProject, protocol.CreateProject{Name: p.Project, Description: "Counts primes."})
		p.Do(protocol.PurposeSetPicture, protocol.SetPicture{Project: p.Project, Picture: file})
		s.Name, s.Limits.Deadline = "twin primes", 3_600_000
		p.Submit(s)
		expect := func(when string, got client.Status, results uint64) {
			t.Helper()
			if want := (protocol.Tally{PendingResults: results, PendingCredit: 7 * int64(results)}); got.Totals == nil || got.Totals.Host != want || len(got.Tasks) == 0 {
				t.Fatalf("%s: got %+v and %d tasks, want %+v", when, got.Totals, len(got.Tasks), want)
			}
			for _, k := range got.Tasks {
				if k.Title() != s.Name || k.Description != "Counts primes." || k.Picture != task.Sum(file) {
					t.Errorf("%s: a task is shown as %q, %q, with the picture %s", when, k.Title(), k.Description, k.Picture)
				}
			}
		}
		agent, stop := startAgent(t, c, dir)
		defer stop()
		c.WaitFor("the first result", func() bool { return agent.Status().Counts.Acknowledged > 0 })
		expect("at the first acknowledgement", agent.Status(), 1)
		stop()
		agent, stop = startAgent(t, c, dir)
		defer stop()
		time.Sleep(time.Second)
		expect("after a restart", agent.Status(), 1)

		if got, kind, err := agent.Picture(t.Context(), protocol.PicturePath(p.Project)); !bytes.Equal(got, file) || kind != "image/png" {
			t.Errorf("got a picture of type %q and %d bytes (%v)", kind, len(got), err)
		}
		if err := agent.Appear(t.Context(), "Zoë", "?!"); !protocol.HasCode(err, protocol.CodeInvalid) {
			t.Errorf("a team without a letter gives %v", err)
		}
		rules := agent.Rules()
		rules.Paused = true
		if _, err := agent.SetRules(rules); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // it is resting now
		if err := agent.Appear(t.Context(), " Zoë ", "Physics Club"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if got := agent.Status().Totals; got.Name != "Zoë" || got.Team == nil || got.Team.Name != "Physics Club" {
			t.Errorf("a second after choosing a name and a team, got %+v", got)
		}
	})
}
