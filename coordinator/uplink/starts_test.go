package uplink

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// startsByRound has downloads arrive together, and returns how many start at once and after each round.
func startsByRound(t *testing.T, downloads int, rounds ...round) (counts []int64) {
	synctest.Test(t, func(*testing.T) {
		s := newStarts()
		var started atomic.Int64
		for range downloads {
			go func() {
				s.wait()
				started.Add(1)
			}()
		}
		count := func() {
			synctest.Wait()
			counts = append(counts, started.Swap(0))
		}
		count()
		for _, r := range rounds {
			s.adjust(r)
			count()
		}
		time.Sleep(maxStartWait)
		count()
	})
	return counts
}

func TestDownloadsStartInTurns(t *testing.T) {
	free, full := round{elapsed: roundTime}, round{elapsed: giveUpAfter / 3, delay: 2 * targetDelay}
	for name, c := range map[string]struct {
		rounds []round
		want   []int64
	}{
		"a fast line":                 {[]round{free, free, free, free}, []int64{8, 16, 32, 64, 80, 0}},
		"a slow line":                 {[]round{full, full, free, free, full}, []int64{8, 1, 1, 8, 16, 1, 165}},
		"a queue that others fill":    {[]round{full, full, full, full, full}, []int64{8, 1, 1, 8, 16, 32, 134}},
		"no measurement ever arrives": {nil, []int64{8, 192}},
	} {
		if got := startsByRound(t, 200, c.rounds...); !slices.Equal(got, c.want) {
			t.Errorf("%s: downloads started in groups of %v, want %v", name, got, c.want)
		}
	}
}
