package division

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/lab/slow"
)

const (
	monthTick  = time.Minute
	monthTicks = 30 * 24 * 60
)

// hub is a cluster in the simulated month.
type hub struct {
	busy       []bool // at each tick
	task       time.Duration
	agreements []*agreement
}

// agreement counts core-minutes while both sides have work. At other times, a share promises nothing.
type agreement struct {
	to                 *hub
	share              int
	offered, delivered int
}

// spells returns alternating spells of true and false, with random lengths around the given means in hours.
func spells(random *rand.Rand, on, off float64) (ticks []bool) {
	for state := random.Float64() < on/(on+off); len(ticks) < monthTicks; state = !state {
		mean := off
		if state {
			mean = on
		}
		ticks = append(ticks, slices.Repeat([]bool{state}, 1+int(60*mean*random.ExpFloat64()))...)
	}
	return ticks
}

// volunteer simulates one of the hub's machines, and returns the longest time that new work at home waited for a core.
func (h *hub) volunteer(t *testing.T, random *rand.Rand, cores int) (longest time.Duration) {
	hubs, claims := []*hub{h}, []Claim{{Weight: 1, Workless: returnsAfter}}
	for _, a := range h.agreements {
		c := Claim{Partner: true}
		if a.share > 0 {
			c.Loans = []Loan{{0, a.share}}
		}
		hubs, claims = append(hubs, a.to), append(claims, c)
	}
	queues, waited, started := make([]week, len(hubs)), time.Duration(0), false
	for tick, on := range spells(random, 4+20*random.Float64(), 12*random.Float64())[:monthTicks] {
		wanted := 0
		for i := range claims {
			c := &claims[i]
			c.Wants = len(queues[i].left)
			if hubs[i].busy[tick] {
				c.Wants = 2 * cores
			}
			if !on {
				c.Runs, c.IdleOwed = 0, 0 // only Owed is saved
			}
			wanted += c.Wants
		}
		if !on {
			continue
		}
		may, used := Divide(cores, claims), 0
		for i := range claims {
			queues[i].task = time.Duration(float64(hubs[i].task) * (0.25 + 1.5*random.Float64()))
			queues[i].run(may[i], claims[i].Runs, monthTick)
			claims[i].Runs = may[i]
			used += may[i]
		}
		if used != min(wanted, cores) {
			t.Fatalf("%d of %d cores are used: %+v", used, cores, claims)
		}
		Pass(monthTick, cores, claims)
		for i := range claims {
			claims[i].Runs -= queues[i].end()
		}
		for i, a := range h.agreements {
			if h.busy[tick] && a.to.busy[tick] {
				a.offered, a.delivered = a.offered+cores, a.delivered+may[i+1]
			}
		}
		started = may[0] > 0 || started && claims[0].Wants > 0
		waited += monthTick
		if started || claims[0].Wants == 0 {
			waited = 0
		}
		longest = max(longest, waited)
	}
	return longest
}

// Ten clusters lend to three others each. They have work from a fifth to nearly all of the time, in tasks of a minute to
// about ten hours, and their machines have 1 to 16 cores and are switched on and off.
func TestMonthOfAgreedShares(t *testing.T) {
	slow.Test(t)
	for seed := range uint64(3) {
		random, hubs := rand.New(rand.NewPCG(48, seed)), make([]hub, 10)
		worst, wait := 0.0, time.Duration(0)
		for i, rank := range random.Perm(len(hubs)) {
			hubs[i].busy, hubs[i].task = spells(random, float64(8+4*i), float64(30-3*i)), time.Minute<<rank
			for k, shares := range [][]int{{0, 1, 5}, {10, 15, 25}, {20, 33, 50}} {
				hubs[i].agreements = append(hubs[i].agreements, &agreement{to: &hubs[(i+1+3*k)%len(hubs)], share: shares[random.IntN(3)]})
			}
		}
		for i := range hubs {
			for _, cores := range []int{1, 1, 2, 4, 1 + random.IntN(16)} {
				wait = max(wait, hubs[i].volunteer(t, random, cores))
			}
			for _, a := range hubs[i].agreements {
				delivered := 100 * float64(a.delivered) / float64(a.offered)
				deviation := math.Abs(delivered - float64(a.share))
				worst = max(worst, deviation)
				if a.offered == 0 || deviation > 2 || a.share == 0 && a.delivered > 0 {
					t.Errorf("seed %d: cluster %d agreed to %d%%, and delivered %.2f%%", seed, i, a.share, delivered)
				}
			}
		}
		if wait > 0 {
			t.Errorf("seed %d: new work at home waited %s for a core", seed, wait)
		}
		t.Logf("seed %d: the worst deviation among 30 agreements is %.2f points", seed, worst)
	}
}
