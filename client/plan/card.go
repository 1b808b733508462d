package plan

import (
	"cmp"
	"fmt"
	"time"
)

// CardRules are when tasks may use a graphics card. The zero value never lets them, and has careful limits for the day
// that it does.
type CardRules struct {
	Allowed   bool
	Always    bool // also a card that the processor emulates
	InUse     bool // also while somebody uses the machine
	OnBattery bool
	Heat      int // degrees Celsius that a card may reach; 0: UsualCardHeat; AnyHeat: any
}

// Special values of CardRules.Heat.
const (
	UsualCardHeat = 80
	AnyHeat       = -1
)

func (c *CardRules) validate() error {
	if c.Heat != 0 && c.Heat != AnyHeat && (c.Heat < 30 || c.Heat > 120) {
		return fmt.Errorf("GPU temperature limit of %d °C is out of range; expected 30 to 120, or any", c.Heat)
	}
	return nil
}

// Needs are the senses that the card's limits depend on, beside its heat. Tasks run without them, on the processor.
func (c *CardRules) Needs() (s Sense) {
	if c.Allowed && !c.InUse {
		s |= SenseUser
	}
	if c.Allowed && !c.OnBattery {
		s |= SensePower
	}
	return s
}

// NeedsHeat reports whether they depend on Senses.CardHeat.
func (c *CardRules) NeedsHeat() bool { return c.Allowed && c.Heat != AnyHeat }

// CardRests says why tasks must not use a graphics card now, and what would change that. No code: they may. What is not
// known is a no.
func CardRests(now time.Time, r Rules, m Machine) Reason {
	c, s := &r.When.Card, &m.Senses
	unknown := c.Needs() &^ s.Known
	grace, heat := cmp.Or(r.When.Grace, UsualGrace), cmp.Or(c.Heat, UsualCardHeat)
	rests := func(code Code, change, why string, args ...any) Reason {
		return because(code, "Idle, because %s. To use the GPU anyway: sheaf client set %s", fmt.Sprintf(why, args...), change)
	}
	m.Trouble = "" // that is one cluster's, and the card is the machine's
	switch {
	case !c.Allowed:
		return because(CodeNotAllowed, "Disabled. To allow it: sheaf client set gpu=yes")
	case Allowed(now, r, m) == 0:
		return because(CodePaused, "Idle, because tasks are not allowed to run now.")
	case unknown&SenseUser != 0:
		return rests(CodeUnknown, "gpu_in_use=yes", "this machine cannot tell %s", SenseUser)
	case !c.InUse && !s.UsedAt.IsZero() && now.Before(s.UsedAt.Add(grace)):
		return rests(CodeInUse, "gpu_in_use=yes", "the machine was in use less than %s ago", span(grace))
	case unknown&SensePower != 0:
		return rests(CodeUnknown, "gpu_on_battery=yes", "this machine cannot tell %s", SensePower)
	case !c.OnBattery && s.Battery:
		return rests(CodeBattery, "gpu_on_battery=yes", "the machine is running on battery")
	case c.NeedsHeat() && s.CardHeat == 0:
		return rests(CodeUnknown, "gpu_celsius=any", "this machine cannot read the GPU temperature")
	case c.NeedsHeat() && s.CardHeat >= heat:
		return because(CodeHeat, "Idle, because it reached %d °C within the last minute. Your limit is %d °C (gpu_celsius).", s.CardHeat, heat)
	}
	return Reason{}
}

// CardLanes is how many tasks use a card at once, if they fit: one can prepare its next list while the other's runs.
const CardLanes = 2

const cardGain = 1000 // how many times as fast as a core a card may be

// rank orders attempts for cores. Those on the card go first, because it would stand idle without them.
func (a *Attempt) rank() time.Time {
	if a.Lanes > 0 {
		return time.Time{}
	}
	return a.Deadline
}

// queueForCard sets aside the tasks for which the card has no room yet, so that others get the cores.
func (p *planner) queueForCard() {
	free := CardLanes
	for i := range p.queue.Attempts {
		if a := &p.queue.Attempts[i]; a.started() {
			free -= a.Lanes
		}
	}
	p.each(StageReady, func(i int, a *Attempt) {
		free -= a.Lanes
		if a.Lanes > 0 && free < 0 {
			p.parked[i] = true
			p.why[i] = because(CodeWaiting, "Ready; waiting for other tasks to leave the GPU.")
		}
	})
}
