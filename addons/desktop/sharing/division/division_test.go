package division

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

func TestDivide(t *testing.T) {
	const many = 100
	for name, c := range map[string]struct {
		cores  int
		claims []Claim
		want   []int
	}{
		"nobody":                          {4, nil, []int{}},
		"alone":                           {4, []Claim{{Weight: 1, Wants: many}}, []int{4}},
		"by weight":                       {4, []Claim{{Weight: 3, Wants: many}, {Weight: 1, Wants: many}}, []int{3, 1}},
		"no cores":                        {0, []Claim{{Weight: 3, Wants: many, Runs: 3}, {Weight: 1, Wants: many, Runs: 1}}, []int{0, 0}},
		"one without work lends":          {4, []Claim{{Weight: 3}, {Weight: 1, Wants: many}}, []int{0, 4}},
		"one with little work lends":      {8, []Claim{{Weight: 3, Wants: 1}, {Weight: 1, Wants: many}, {Weight: 1, Wants: 2}}, []int{1, 5, 2}},
		"it has them back at once":        {4, []Claim{{Weight: 3, Wants: many}, {Weight: 1, Wants: many, Runs: 4}}, []int{3, 1}},
		"more than anybody wants":         {8, []Claim{{Weight: 3, Wants: 1}, {Weight: 1, Wants: 2}}, []int{1, 2}},
		"without weight":                  {2, []Claim{{Wants: many}, {Weight: 1, Wants: many}}, []int{0, 2}},
		"the heavier one begins":          {1, []Claim{{Weight: 1, Wants: many}, {Weight: 3, Wants: many}}, []int{0, 1}},
		"who is owed most is next":        {1, []Claim{{Weight: 1, Wants: 1, Owed: time.Second}, {Weight: 3, Wants: 1}}, []int{1, 0}},
		"what runs goes on":               {1, []Claim{{Weight: 1, Wants: 1, Owed: aTurn / 2}, {Weight: 3, Wants: 1, Runs: 1}}, []int{0, 1}},
		"but not for ever":                {1, []Claim{{Weight: 1, Wants: 1, Owed: aTurn + 1}, {Weight: 3, Wants: 1, Runs: 1}}, []int{1, 0}},
		"what is urgent interrupts":       {1, []Claim{{Weight: 1, Wants: 1, Urgent: true}, {Weight: 3, Wants: 1, Runs: 1}}, []int{1, 0}},
		"but not again and again":         {1, []Claim{{Weight: 1, Wants: 1, Urgent: true, Owed: -aTurn}, {Weight: 3, Wants: 1, Runs: 1}}, []int{0, 1}},
		"a whole core is not taken turns": {2, []Claim{{Weight: 2, Wants: many}, {Weight: 1, Wants: many}, {Weight: 1, Wants: many, Owed: -time.Minute}}, []int{1, 1, 0}},
	} {
		if got := Divide(c.cores, c.claims); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

// However the claims are: no core is given twice, none stands still that somebody wants, and a
// cluster has at least the whole cores that are its due.
func TestDivideAnything(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		cores, claims, wanted := random.IntN(9), make([]Claim, random.IntN(5)), 0
		for i := range claims {
			claims[i] = Claim{
				Weight: 1 + random.IntN(5), Wants: random.IntN(6), Runs: random.IntN(4), Urgent: random.IntN(4) == 0,
				Owed: time.Duration(random.Int64N(int64(4*aTurn))) - 2*aTurn,
			}
			wanted += claims[i].Wants
		}
		due, may, sum := Due(cores, claims), Divide(cores, claims), 0
		for i := range claims {
			if sum += may[i]; may[i] > claims[i].Wants || may[i] < due[i]/core {
				t.Fatalf("%d cores, %+v: %v, due are %v", cores, claims, may, due)
			}
		}
		if sum != min(cores, wanted) {
			t.Fatalf("%d cores, %+v: %v", cores, claims, may)
		}
	}
}

// week is a cluster in a simulated week: it always has two tasks ready for each core, but on the
// days on which it has none.
type week struct {
	weight int
	task   time.Duration // that each takes
	idle   int           // days at the beginning without work

	left        []time.Duration // of each task that was begun, those that run first
	had         time.Duration
	interrupted int
}

// TestWeekOfShares: over a week each cluster has what its weight says, whatever its tasks take and
// however few cores there are, and few tasks are interrupted for that.
func TestWeekOfShares(t *testing.T) {
	const tick = time.Minute
	for name, c := range map[string]struct {
		cores       int
		clusters    []week
		want        []int // percent of what was computed
		interrupted int   // at most, in the week
	}{
		"four cores":           {4, []week{{weight: 3, task: time.Hour}, {weight: 1, task: 20 * time.Hour}}, []int{75, 25}, 0},
		"one core":             {1, []week{{weight: 3, task: 10 * time.Minute}, {weight: 1, task: 10 * time.Minute}}, []int{75, 25}, 0},
		"one core, long tasks": {1, []week{{weight: 3, task: 30 * time.Hour}, {weight: 1, task: 20 * time.Hour}}, []int{75, 25}, 70},
		"one core, both kinds": {1, []week{{weight: 1, task: time.Minute}, {weight: 1, task: 50 * time.Hour}}, []int{50, 50}, 90},
		"three on two cores":   {2, []week{{weight: 1, task: time.Hour}, {weight: 1, task: 5 * time.Hour}, {weight: 1, task: 9 * time.Hour}}, []int{33, 33, 33}, 90},
		// Four days alone, and then half of three: nobody pays back what was lent to him.
		"one comes later": {1, []week{{weight: 1, task: time.Hour}, {weight: 1, task: time.Hour, idle: 4}}, []int{79, 21}, 0},
	} {
		claims := make([]Claim, len(c.clusters))
		for now := time.Duration(0); now < 7*24*time.Hour; now += tick {
			for i := range c.clusters {
				claims[i].Weight, claims[i].Wants = c.clusters[i].weight, 2*c.cores
				if now < time.Duration(c.clusters[i].idle)*24*time.Hour {
					claims[i].Wants = 0
				}
			}
			for i, may := range Divide(c.cores, claims) {
				c.clusters[i].run(may, claims[i].Runs, tick)
				claims[i].Runs = may
			}
			Pass(tick, c.cores, claims)
			for i := range claims {
				claims[i].Runs -= c.clusters[i].end()
			}
		}
		total, interrupted, text := time.Duration(0), 0, ""
		for _, w := range c.clusters {
			total += w.had
			interrupted += w.interrupted
		}
		for i, w := range c.clusters {
			percent := int((100*w.had + total/2) / total)
			text += fmt.Sprintf(" %d %%", percent)
			if percent < c.want[i]-1 || percent > c.want[i]+1 {
				t.Errorf("%s: cluster %d had %d %%, want %d", name, i, percent, c.want[i])
			}
		}
		if total != time.Duration(c.cores)*7*24*time.Hour || interrupted > c.interrupted {
			t.Errorf("%s: %s computed, %d tasks interrupted, at most %d", name, total, interrupted, c.interrupted)
		}
		t.Logf("%s:%s, %d interrupted", name, text, interrupted)
	}
}

// run has so many tasks go on, where before others did.
func (w *week) run(may, before int, d time.Duration) {
	w.interrupted += max(before-may, 0)
	for len(w.left) < may {
		w.left = append(w.left, w.task)
	}
	for i := range may {
		w.left[i] -= d
		w.had += d
	}
}

// end takes out the tasks that are done.
func (w *week) end() int {
	n := len(w.left)
	w.left = slices.DeleteFunc(w.left, func(left time.Duration) bool { return left <= 0 })
	return n - len(w.left)
}
