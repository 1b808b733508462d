package httpapi

import (
	"context"
	"sync"

	"github.com/sheafgrid/sheaf/task"
)

// Programs and inputs are read from end to end before a job may name them, a few at a time. Whoever has little to be
// read does not wait for those who have much, and whom somebody vouched for does not wait for guests, however many
// accounts they have. Within a lane guests take turns.

// little is how many bytes are read in a moment.
const little = 8 << 20

// sender is for whom something is read.
type sender struct {
	key   task.Key
	guest bool // nobody has vouched for the account
}

func (s *Server) senderOf(key task.Key) sender {
	by := sender{key: key, guest: true}
	s.view(func(v view) { by.guest = v.Registry.Guest(key) })
	return by
}

// lanes are the four of them.
type lanes struct{ little, much, guestsLittle, guestsMuch *lane }

func lanesForFiles() lanes {
	return lanes{little: newLane(8, 8), much: newLane(4, 4), guestsLittle: newLane(32, 2), guestsMuch: newLane(1, 1)}
}

// lanesForPrograms are narrower: looking through a program takes many times its size in memory.
func lanesForPrograms() lanes {
	return lanes{little: newLane(1, 1), much: newLane(1, 1), guestsLittle: newLane(1, 1), guestsMuch: newLane(1, 1)}
}

// take waits until so many bytes may be read. done must be called when they are.
func (t *lanes) take(ctx context.Context, by sender, bytes int64) (done func(), err error) {
	switch {
	case by.guest && bytes > little:
		return t.guestsMuch.enter(ctx, by.key)
	case by.guest:
		return t.guestsLittle.enter(ctx, by.key)
	case bytes > little:
		return t.much.enter(ctx, by.key)
	}
	return t.little.enter(ctx, by.key)
}

// lane lets a few in at a time, in the order in which they came. An account's further requests wait before they join
// that order.
type lane struct {
	inside chan struct{} // holds one for each
	each   int           // requests of one account that are inside, or in the order

	mu       sync.Mutex
	accounts map[task.Key]*queue // that have requests here
}

type queue struct {
	ahead    chan struct{} // holds one for each of lane.each
	requests int
}

func newLane(all, each int) *lane {
	return &lane{inside: make(chan struct{}, all), each: each, accounts: map[task.Key]*queue{}}
}

func (l *lane) enter(ctx context.Context, account task.Key) (leave func(), err error) {
	q := l.count(account, 1)
	if err = acquire(ctx, q.ahead); err == nil {
		if err = acquire(ctx, l.inside); err == nil {
			return func() { <-l.inside; <-q.ahead; l.count(account, -1) }, nil
		}
		<-q.ahead
	}
	l.count(account, -1)
	return nil, err
}

// count counts a request of an account in, or out.
func (l *lane) count(account task.Key, n int) *queue {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.accounts[account]
	if q == nil {
		q = &queue{ahead: make(chan struct{}, l.each)}
		l.accounts[account] = q
	}
	if q.requests += n; q.requests == 0 {
		delete(l.accounts, account)
	}
	return q
}

func acquire(ctx context.Context, places chan<- struct{}) error {
	select {
	case places <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
