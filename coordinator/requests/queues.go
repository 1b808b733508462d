package requests

import (
	"context"
	"sync"

	"github.com/sheafgrid/sheaf/task"
)

// Programs and inputs are read in full before a job may use them, a few at a time. Small submissions never wait for
// large ones, and vouched accounts never wait for guests, however many accounts those create. Within a queue, accounts
// take turns.

const small = 8 << 20 // the most bytes that a small submission has

// sender is the account whose files are read.
type sender struct {
	key   task.Key
	guest bool // nobody has vouched for the account
}

// queues has a queue for each size of submission and kind of sender.
type queues struct{ small, large, guestsSmall, guestsLarge *fairQueue }

func queuesForFiles() *queues {
	return &queues{small: newFairQueue(8, 8), large: newFairQueue(4, 4), guestsSmall: newFairQueue(32, 2), guestsLarge: newFairQueue(1, 1)}
}

// take waits for the sender's turn to read the given number of bytes. The caller must call done afterwards.
func (t *queues) take(ctx context.Context, by sender, bytes int64) (done func(), err error) {
	l := t.small
	switch {
	case by.guest && bytes > small:
		l = t.guestsLarge
	case by.guest:
		l = t.guestsSmall
	case bytes > small:
		l = t.large
	}
	q := l.count(by.key, 1)
	if acquire(ctx, q.ahead) {
		if acquire(ctx, l.inside) {
			return func() { <-l.inside; <-q.ahead; l.count(by.key, -1) }, nil
		}
		<-q.ahead
	}
	l.count(by.key, -1)
	return nil, ctx.Err()
}

// fairQueue admits a few requests at a time, in order of arrival. An account's excess requests wait outside the queue.
type fairQueue struct {
	inside chan struct{} // semaphore for admitted requests
	each   int           // how many requests of one account may be admitted or queued

	mu       sync.Mutex
	accounts map[task.Key]*accountQueue // only accounts with pending requests
}

type accountQueue struct {
	ahead    chan struct{} // semaphore of size fairQueue.each
	requests int
}

func newFairQueue(all, each int) *fairQueue {
	return &fairQueue{inside: make(chan struct{}, all), each: each, accounts: map[task.Key]*accountQueue{}}
}

// count adds n to an account's pending requests, and returns the account's queue.
func (l *fairQueue) count(account task.Key, n int) *accountQueue {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := l.accounts[account]
	if q == nil {
		q = &accountQueue{ahead: make(chan struct{}, l.each)}
		l.accounts[account] = q
	}
	q.requests += n
	if q.requests == 0 {
		delete(l.accounts, account)
	}
	return q
}

// acquire takes a slot of a semaphore. It returns false if ctx ends first.
func acquire(ctx context.Context, slots chan<- struct{}) bool {
	select {
	case slots <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}
