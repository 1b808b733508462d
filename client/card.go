package client

import (
	"context"
	"math"
	"runtime"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// CardStatus is what the graphics card does, and why.
type CardStatus struct {
	offload.Status
	Rests plan.Reason // by the owner's limits; no code: tasks may use it
}

// card is the graphics card as of the latest decision.
type card struct {
	CardStatus
	offer uint64 // bytes for tasks; 0 unless it may be used now

	tooLarge uint64 // a model of so many bytes did not fit
	until    time.Time
}

const (
	cardPatience = 10 * time.Minute // how long a task waits for a card that rests
	fullCardRest = time.Hour        // how long a model that did not fit stays away; other programs may have had the memory
)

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
	r.card.Rests = rests
	if r.cfg.Card != nil {
		r.cfg.Card.Allow(mode, rests.Code == "", rules.Memory)
		r.card.Status = r.cfg.Card.Status()
	}
	offer := r.card.room(now)
	if offer != r.card.offer {
		r.callSoon()
	}
	r.card.offer = offer
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status.Card.Rests = rests
}

func (c *card) room(now time.Time) uint64 {
	switch {
	case c.Err != nil || c.Rests.Code != "":
		return 0
	case now.Before(c.until):
		return min(c.Memory, c.tooLarge-1)
	}
	return c.Memory
}

// away reports whether the card rests or is being tested, and so may soon be back.
func (c *card) away() bool {
	return c.offer == 0 && c.Err == nil && c.Rests.Code != plan.CodeNotAllowed
}

func (c *card) holds(m protocol.Model) bool { return m.OnCard(protocol.Hardware{CardMemory: c.offer}) }

// refuse keeps tasks like one that was handed back away for a while, unless the card was only resting.
func (c *card) refuse(now time.Time, m protocol.Model) {
	if c.holds(m) {
		c.tooLarge = m.Card
		c.until = now.Add(fullCardRest)
	}
}

// lanes returns plan.Attempt.Lanes for an attempt that would start now.
func (c *card) lanes(h *held) int {
	switch m := h.attempt.Model(); {
	case h.cardFull || !c.holds(m):
		return 0
	case m.Tensors <= c.Memory/plan.CardLanes:
		return 1
	}
	return plan.CardLanes
}

func (h *held) slowOnCPU() bool {
	m := h.attempt.Model()
	return m.Work > 0 && m.TooSlow(protocol.Hardware{MatrixSpeed: matrixSpeed()})
}

// placeTasks puts every task on the card that can use it. A task changes places by going back to its checkpoint.
func (r *run) placeTasks(ctx context.Context, now time.Time, rules plan.Rules) error {
	for _, h := range r.queue {
		t, lanes := &h.attempt.Task, r.card.lanes(h)
		fresh := h.cardAt.IsZero() && h.began.IsZero()
		switch {
		case lanes > 0 && (fresh || !h.cardAt.IsZero()):
			h.cardAt = now
		case fresh && r.card.away() && t.Limits.Tensors > 0 && (t.Memory() > rules.Memory || h.slowOnCPU()):
			h.cardAt = now // it came for the card, perhaps before a restart
		}
		if h.stage != plan.StageRunning && h.stage != plan.StageHeld {
			h.lanes = lanes
		}
		if (lanes > 0) == (h.lanes > 0) || h.stopping {
			continue
		}
		move := plan.Action{Kind: plan.Stop, Attempt: h.attempt.ID, Reason: plan.Reason{Text: "The GPU's availability has changed."}}
		if err := r.act(ctx, rules, move); err != nil {
			return err
		}
	}
	return nil
}

// describe adds to an attempt what follows from its place.
func (c *card) describe(h *held, a *plan.Attempt) {
	a.Lanes = h.lanes
	a.Slow = h.lanes == 0 && h.slowOnCPU()
	if h.lanes > 0 && !c.Shared {
		a.Memory -= min(h.attempt.Task.Limits.Tensors, task.MaxTensors)
	}
	a.CardUntil = h.cardAt
	if !h.cardAt.IsZero() && c.away() {
		a.CardUntil = h.cardAt.Add(cardPatience)
	}
}

// paceKey names the tasks that take about as long as this one: those of its program, in the same place.
func (h *held) paceKey() task.Digest {
	if h.lanes > 0 {
		return task.Sum(h.attempt.Task.Program[:])
	}
	return h.attempt.Task.Program
}

// offerCard asks for as many tasks as keep the card busy, and as many again in reserve.
func (r *run) offerCard(x *protocol.Exchange) {
	if r.card.offer == 0 {
		return
	}
	x.CardMemory = r.card.offer
	x.CardShared = r.card.Shared
	x.CardSpeed = uint32(min(math.Ceil(r.card.Speed), math.MaxUint32))
	free := 2 * plan.CardLanes
	for _, h := range r.queue {
		if h.result == nil {
			free -= h.lanes
		}
	}
	x.CardWant = new(uint16(max(free, 0)+plan.CardLanes-1) / plan.CardLanes)
}
