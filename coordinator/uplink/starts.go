package uplink

import (
	"sync/atomic"
	"time"
)

// TCP sends the first ten packets of a connection at once, whatever its limit. Hundreds of downloads that start together
// would fill a slow line for longer than the leader's lease, before the first measurement. So they start in turns.
const (
	firstStarts = 8    // downloads that may start in a round, while nothing is known about the line
	maxStarts   = 4096 // the most in any round
)

// A download that gets no turn starts anyway, after maxStartWait at the latest. Downloads that arrived together would
// then start together, so their waits differ.
const (
	maxStartWait = 5 * time.Second
	startWaits   = 20 // different lengths, one round apart
)

// starts lets a number of downloads start in each round, in the order in which they came.
type starts struct {
	turns    chan struct{}
	arrivals atomic.Uint32

	// Only Run uses these:
	allowed   int           // in this round
	congested time.Duration // how long the line has been congested without a break
}

func newStarts() *starts {
	s := &starts{turns: make(chan struct{}, maxStarts)}
	s.reset()
	return s
}

// wait returns when a download may start.
func (s *starts) wait() {
	earlier := time.Duration(s.arrivals.Add(1)%startWaits) * roundTime
	select {
	case <-s.turns:
	case <-time.After(maxStartWait - earlier):
	}
}

// taken returns how many turns have been used in this round.
func (s *starts) taken() int { return s.allowed - len(s.turns) }

// adjust begins the next round. Twice as many downloads may start as in the last one, but only one while the line is
// congested. If that does not help, somebody else fills the queue.
func (s *starts) adjust(r round) {
	if r.congested() {
		s.congested += r.elapsed
	} else {
		s.congested = 0
	}
	if r.congested() && s.congested < giveUpAfter {
		s.allow(1)
		return
	}
	s.allow(min(max(2*s.taken(), firstStarts), maxStarts))
}

// reset forgets what is known about the line.
func (s *starts) reset() {
	s.congested = 0
	s.allow(firstStarts)
}

// allow replaces the unused turns with n new ones.
func (s *starts) allow(n int) {
	for len(s.turns) > 0 {
		select {
		case <-s.turns:
		default: // a download has taken it
		}
	}
	s.allowed = n
	for range n {
		s.turns <- struct{}{}
	}
}
