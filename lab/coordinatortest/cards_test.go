package coordinatortest_test

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
)

// playedCard is a card and a sandbox, which need processes that a bubble cannot have.
type playedCard struct {
	offload.Info
	runs [sandbox.OnCard + 1]atomic.Int32 // by place
}

func (*playedCard) Allow(offload.Mode, bool, uint64) {}

func (p *playedCard) Status() offload.Status { return offload.Status{Info: p.Info} }

func (*playedCard) Borrow(context.Context, offload.Task) (offload.Loan, error) {
	return nil, offload.ErrLost
}

func (p *playedCard) Run(_ context.Context, q sandbox.Request, _ func(sandbox.Progress)) (sandbox.Outcome, error) {
	p.runs[q.Place].Add(1)
	time.Sleep(10 * time.Second)
	return sandbox.Outcome{Work: 7_000_000}, nil
}

func TestClientsAndCoordinatorsAgreeWhereAModelRuns(t *testing.T) {
	for name, k := range map[string]struct {
		memory, card  uint64
		shared        bool
		onCPU, onCard int32
	}{
		"a card that needs the weights as stored": {1 << 30, 3 << 30, false, 0, 4},
		"a card that is just too small":           {8 << 30, 3<<30 - 1, false, 4, 0},
		"an integrated card with enough memory":   {8 << 30, 8 << 30, true, 0, 4},
		"an integrated card with too little":      {4 << 30, 4 << 30, true, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := coordinatortest.New(t, 1)
				defer c.Stop()
				submitModel(t, c, 1e11)
				card := &playedCard{Info: offload.Info{Name: "card", Memory: k.card, Shared: k.shared, Speed: 50_000}}
				rules := plan.Rules{Cores: 2, Memory: k.memory}
				rules.AllowAll = true
				rules.When.Card = plan.CardRules{Allowed: true, InUse: true, OnBattery: true, Heat: plan.AnyHeat}
				var dropped atomic.Int32
				agent, err := client.Open(client.Config{
					Dir: t.TempDir(), URLs: c.URLs(), PlainHTTP: true, Transport: c.Client().Transport, Rules: rules, Sandbox: card, Card: card,
					Random: rand.New(rand.NewPCG(1, 2)), Logger: slog.New(slog.DiscardHandler),
					Observe: func(e client.Event) {
						if e.Kind == client.EventForgotten || e.Kind == client.EventFailed {
							dropped.Add(1)
						}
					},
				})
				if err != nil {
					t.Fatal(err)
				}
				ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
				defer cancel()
				if err := errors.Join(agent.Run(ctx), agent.Close()); err != nil {
					t.Error(err)
				}
				onCPU, onCard := card.runs[sandbox.OnCPU].Load(), card.runs[sandbox.OnCard].Load()
				if onCPU != k.onCPU || onCard != k.onCard || dropped.Load() > 0 {
					t.Errorf("%d runs on the CPU, %d on the card, and %d tasks dropped", onCPU, onCard, dropped.Load())
				}
			})
		})
	}
}
