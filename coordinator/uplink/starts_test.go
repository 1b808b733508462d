package uplink

import (
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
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

// A proxy without keep-alive closes each connection before the link has measured it.
func TestShortDownloadsEarnMoreTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(slog.New(slog.DiscardHandler))
		peer, _ := net.Pipe()
		l.dialed[&conn{Conn: peer}] = true
		go l.Run(t.Context())
		began := time.Now()
		var downloads sync.WaitGroup
		for range 200 {
			server, client := net.Pipe()
			downloads.Go(func() { io.Copy(io.Discard, client) })
			downloads.Go(func() {
				c := &conn{Conn: server, link: l, traffic: &l.clients}
				c.Write(make([]byte, bulkWrite))
				c.Close()
			})
		}
		downloads.Wait()
		if took, want := time.Since(began), 4*roundTime; took != want {
			t.Errorf("200 downloads started within %v of virtual time, want %v", took, want)
		}
	})
}

func TestDownloadsWithoutATurnDoNotStartTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStarts()
		s.allow(0)
		var started atomic.Int64
		for range 200 {
			go func() {
				s.wait()
				started.Add(1)
			}()
		}
		for range maxStartWait / roundTime {
			time.Sleep(roundTime)
			synctest.Wait()
			if n := started.Swap(0); n > 20 {
				t.Fatalf("%d downloads started in one round, want at most 20", n)
			}
		}
	})
}
