package gateway

import (
	"context"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// accountLimits keep guessing slow, and the leader's processor, memory and log for the cluster's work. The leader counts
// in memory, so a new one begins anew.
type accountLimits struct {
	logins        buckets[struct{}]
	loginsFrom    buckets[netip.Prefix]
	guesses       buckets[state.BoincHash] // wrong passwords for one address
	signUps       buckets[struct{}]
	signUpsFrom   buckets[netip.Prefix]
	weakHosts     buckets[struct{}]
	weakHostsFrom buckets[netip.Prefix]
	changes       buckets[task.Key]
	crossProjects buckets[task.Key] // two clients of an account may disagree for good

	waiting, hashing chan struct{} // places for slow hashes
}

func newAccountLimits() *accountLimits {
	return &accountLimits{
		logins:        buckets[struct{}]{burst: 200, every: 200 * time.Millisecond, what: "logins"},
		loginsFrom:    buckets[netip.Prefix]{burst: 30, every: 10 * time.Second, what: "logins from your network"},
		guesses:       buckets[state.BoincHash]{burst: 10, every: 5 * time.Minute, what: "failed logins for this account"},
		signUps:       buckets[struct{}]{burst: 1000, every: 10 * time.Second, what: "new accounts"},
		signUpsFrom:   buckets[netip.Prefix]{burst: 20, every: 10 * time.Minute, what: "new accounts from your network"},
		weakHosts:     buckets[struct{}]{burst: 10_000, every: time.Second},
		weakHostsFrom: buckets[netip.Prefix]{burst: 250, every: 10 * time.Minute},
		changes:       buckets[task.Key]{burst: 30, every: time.Minute, what: "changes to this account"},
		crossProjects: buckets[task.Key]{burst: 3, every: 8 * time.Hour},
		waiting:       make(chan struct{}, 32),
		hashing:       make(chan struct{}, 1),
	}
}

// takeBoth takes a turn of a network's and one of everybody's, or neither. So a network that has had its share uses up
// nobody else's, and no more networks are remembered than everybody has turns.
func takeBoth(from *buckets[netip.Prefix], network netip.Prefix, all *buckets[struct{}]) error {
	if !network.IsValid() {
		return all.take(struct{}{})
	}
	if err := from.take(network); err != nil {
		return err
	}
	err := all.take(struct{}{})
	if err != nil {
		from.giveBack(network)
	}
	return err
}

// alone runs one slow hash at a time.
func (l *accountLimits) alone(ctx context.Context, hash func()) error {
	select {
	case l.waiting <- struct{}{}:
		defer func() { <-l.waiting }()
	default:
		return tooOften(l.logins.what, time.Second)
	}
	select {
	case l.hashing <- struct{}{}:
		defer func() { <-l.hashing }()
		hash()
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// buckets are token buckets, one for each key.
type buckets[K comparable] struct {
	burst int
	every time.Duration // a token comes back
	what  string        // goes on from "Too many"

	mu    sync.Mutex
	full  map[K]time.Time // when; a bucket that is full needs no entry
	swept int             // entries after the last sweep
}

func (b *buckets[K]) take(key K) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	lacks := max(0, b.full[key].Sub(now)) + b.every
	if wait := lacks - time.Duration(b.burst)*b.every; wait > 0 {
		return tooOften(b.what, wait)
	}
	if b.full == nil {
		b.full = map[K]time.Time{}
	}
	if len(b.full) > 2*b.swept {
		maps.DeleteFunc(b.full, func(_ K, full time.Time) bool { return !full.After(now) })
		b.swept = len(b.full)
	}
	b.full[key] = now.Add(lacks)
	return nil
}

func (b *buckets[K]) giveBack(key K) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if full := b.full[key].Add(-b.every); full.After(time.Now()) {
		b.full[key] = full
	} else {
		delete(b.full, key)
	}
}

func (b *buckets[K]) forget(key K) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.full, key)
}

func tooOften(what string, wait time.Duration) error {
	return deny(errorDown, "Too many %s just now. Try again in %s.", what, quantity.DurationText(wait.Truncate(time.Second)+time.Second))
}
