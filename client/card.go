package client

import (
	"runtime"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
)

// CardStatus is what the graphics card does, and why.
type CardStatus struct {
	offload.Status
	Rests plan.Reason // by the owner's limits; no code: tasks may use it
}

// lendCard holds the card to the owner's limits. Agents on one machine share the card, and decide alike.
func (r *run) lendCard(now time.Time, rules plan.Rules, m plan.Machine) {
	if rules.Left || runtime.GOOS == "js" {
		return // its rules are not the machine's any more, or it is a tab, which has no card
	}
	mode, rests := offload.Off, plan.CardRests(now, rules, m)
	if c := rules.When.Card; c.Always {
		mode = offload.Always
	} else if c.Allowed {
		mode = offload.Hardware
	}
	if r.cfg.Card != nil {
		r.cfg.Card.Allow(mode, rests.Code == "", rules.Memory)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status.Card.Rests = rests
}
