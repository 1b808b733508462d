package uplink

import (
	"math/rand/v2"
	"testing"
	"time"
)

// model is a bottleneck with a queue. Its transfers send what the throttle allows, or else all that they can.
type model struct {
	throttle
	rate      float64       // bytes a second
	depth     time.Duration // of the queue
	transfers int
	noise     func() time.Duration // delay that others cause

	each, queued float64
}

// run returns the share of the line that was used, and the share of rounds in which packets were dropped.
func (m *model) run(d time.Duration) (used, dropping float64) {
	const dt = float64(roundTime) / float64(time.Second)
	rounds := float64(d / roundTime)
	for range d / roundTime {
		offered := 1.5 * m.rate * dt
		if m.each > 0 {
			offered = min(offered, m.each*float64(m.transfers)*dt)
		}
		acked := min(m.queued+offered, m.rate*dt)
		dropped := max(0, m.queued+offered-acked-m.rate*m.depth.Seconds())
		m.queued += offered - acked - dropped
		r := round{
			elapsed: roundTime, delay: time.Duration(m.queued / m.rate * float64(time.Second)), active: m.transfers, shares: int64(m.transfers),
			sent: int64(offered), resent: int64(dropped), acked: int64(acked), fastest: int64(acked) / int64(m.transfers),
		}
		if m.noise != nil {
			r.delay += m.noise()
		}
		m.each = m.adjust(r)
		if used += acked / (m.rate * dt) / rounds; dropped > 0 {
			dropping += 1 / rounds
		}
	}
	return used, dropping
}

func TestThrottleFollowsTheLine(t *testing.T) {
	m := &model{depth: 50 * time.Millisecond}
	for _, step := range []struct {
		name      string
		rate      float64
		transfers int
	}{
		{"one transfer", 2.5e6, 1},
		{"a crowd arrives", 2.5e6, 200},
		{"the line becomes faster", 125e6, 200},
		{"the line becomes slower", 1e6, 200},
		{"the crowd leaves", 1e6, 2},
	} {
		m.rate, m.transfers, m.queued = step.rate, step.transfers, 0
		m.run(10 * time.Second)
		if used, dropping := m.run(time.Minute); used < 0.85 || dropping > 0.02 {
			t.Errorf("%s: %.2f of the line is used, with drops in %.2f of the rounds", step.name, used, dropping)
		}
	}
}

func TestThrottleSeesLossWhereTheQueueIsShort(t *testing.T) {
	r := round{elapsed: roundTime, active: 200, sent: 1e6, resent: 3e5, acked: 7e5}
	var full, lossy throttle
	for range engageAfter {
		full.adjust(r)
		lossy.adjust(round{elapsed: roundTime, active: 200, sent: 1e6, resent: 3e4, acked: 97e4})
	}
	if full.budget == 0 || lossy.budget != 0 {
		t.Errorf("the limit is %.0f at 30 %% loss and %.0f at 3 %%; want one only at 30 %%", full.budget, lossy.budget)
	}
}

func TestQueueOfOthersCostsAtMostHalf(t *testing.T) {
	m := &model{rate: 2.5e6, depth: 50 * time.Millisecond, transfers: 20, noise: func() time.Duration { return 100 * time.Millisecond }}
	if used, _ := m.run(10 * time.Minute); used < 0.5 {
		t.Errorf("%.2f of the line is used", used)
	}
}

func TestLostProbesSetNoLimit(t *testing.T) {
	const seed = 1
	rnd := rand.New(rand.NewPCG(seed, seed))
	var th throttle
	for i := range 3000 {
		r := round{elapsed: roundTime, active: 2, sent: 40_000, resent: 400, acked: 39_600, fastest: 20_000}
		if rnd.Float64() < 0.02 {
			r.delay = lostAfter
		}
		if each := th.adjust(r); each != 0 {
			t.Fatalf("seed %d, round %d: a limit of %.0f", seed, i, each)
		}
	}
}

func TestEveryTransferOutpacesTheSlowReaderRule(t *testing.T) {
	m := &model{rate: 1e6, depth: 50 * time.Millisecond, transfers: 5000}
	for range 600 {
		if m.run(roundTime); m.each != 0 && m.each < 2*readerRate {
			t.Fatalf("each transfer gets %.0f bytes a second", m.each)
		}
	}
}
