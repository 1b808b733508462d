package client

import (
	"fmt"
	"math"
	"runtime"
	"time"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/client/plan"
)

// CardStatus is what the graphics card does, and why.
type CardStatus struct {
	gpu.Status
	Rests plan.Reason // by the owner's limits; no code: tasks may use it
}

// recently is for how long after a block a card counts as in use.
const recently = 5 * time.Second

// InUse reports whether tasks compute on the card.
func (s *CardStatus) InUse(now time.Time) bool {
	return s.Rests.Code == "" && s.Err == nil && now.Sub(s.UsedAt) < recently
}

// Text says so in sentences.
func (s *CardStatus) Text(now time.Time) string {
	switch {
	case s.Err != nil:
		return fmt.Sprintf("Not in use: %v.", s.Err)
	case s.Rests.Code != "":
		return s.Rests.Text
	case s.Card == "":
		return "Being tested and benchmarked."
	case s.InUse(now):
		return "In use."
	}
	return "Ready for tasks that multiply large matrices."
}

// CardEvent tells the owner why tasks go on without a card (gpu.NewLender).
func CardEvent(why error) Event {
	return Event{Kind: EventCard, Text: fmt.Sprintf("The GPU is not being used: %v. Tasks continue on the CPU. To learn more: sheaf client doctor", why)}
}

// lendCard holds the card to the owner's limits. Agents on one machine share the card, and decide alike.
func (r *run) lendCard(now time.Time, rules plan.Rules, m plan.Machine) {
	if rules.Left || runtime.GOOS == "js" {
		return // its rules are not the machine's any more, or it is a tab, which has no card
	}
	mode, rests := gpu.Off, plan.CardRests(now, rules, m)
	if c := rules.When.Card; c.Always {
		mode = gpu.Always
	} else if c.Allowed {
		mode = gpu.Faster
	}
	r.cfg.Card.Allow(mode, rests.Code == "")
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status.Card.Rests = rests
}

// cardSpeed is that of the card that tasks may use now, in 10⁹ operations of int8 a second; 0: there is none.
func (a *Agent) cardSpeed() uint32 {
	a.mu.Lock()
	rests := a.status.Card.Rests
	a.mu.Unlock()
	if rests.Code != "" {
		return 0
	}
	return uint32(math.Ceil(a.cfg.Card.Status().Speed))
}
