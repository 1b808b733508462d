package client

import (
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/lab/gputest"
)

// Coordinators hear of a card only while tasks may use it.
func TestCardSpeed(t *testing.T) {
	if speed := new(Agent).cardSpeed(); speed != 0 {
		t.Errorf("without a card: %d GOP/s", speed)
	}
	r := &run{Agent: &Agent{cfg: Config{Card: gputest.Played(gputest.None).Lend(gputest.PlayedCard())}}}
	rules := plan.Rules{Cores: 1, Memory: 1 << 30, When: plan.Conditions{Card: plan.CardRules{Allowed: true, Always: true}}}
	for _, c := range []struct {
		heat int
		want uint32
	}{{60, 1000}, {85, 0}, {70, 1000}} {
		r.lendCard(time.Now(), rules, plan.Machine{Cores: 1, Senses: plan.Senses{Known: plan.AllSenses, CardHeat: c.heat}})
		if got := r.cardSpeed(); got != c.want {
			t.Errorf("at %d °C: %d GOP/s, want %d", c.heat, got, c.want)
		}
	}
}
