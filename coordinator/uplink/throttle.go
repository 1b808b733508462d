package uplink

import "time"

// A round is congested if the queueing delay exceeds targetDelay. A line with a shorter queue drops packets instead, so
// a round is also congested if at least lossyFrom transfers together resend more than one byte in lossyPart.
const (
	targetDelay = 15 * time.Millisecond
	lossyFrom   = 8
	lossyPart   = 10
)

// How the budget follows the line.
const (
	engageAfter = 3               // congested rounds in a row before there is a limit: a lost probe or a burst is no reason
	decrease    = 0.88            // factor for a congested round
	increase    = 1.03            // factor for any other round
	giveUpAfter = 3 * time.Second // how long the line may stay congested at half of its rate before it is measured again
	minRate     = 2 * readerRate  // bytes a second that each transfer gets in any case
)

// round is what was measured between two adjustments.
type round struct {
	elapsed time.Duration
	delay   time.Duration // queueing on the way to the peers
	active  int           // transfers that had something to send
	shares  int64         // of the budget that they get together

	sent, resent, acked int64 // bytes of all transfers
	fastest             int64 // the most bytes that one transfer had acknowledged, per share
}

func (r round) congested() bool {
	return r.delay > targetDelay || r.active >= lossyFrom && r.resent*lossyPart > r.sent
}

// throttle decides how fast transfers may send. The zero value does not limit them.
type throttle struct {
	budget float64       // bytes a second for all transfers together; 0: no limit
	floor  float64       // half of what the line carried when the limit began
	stuck  time.Duration // how long the budget has been at the floor

	// The congested rounds in a row while there is no limit:
	rounds  int
	elapsed time.Duration
	acked   int64
}

// adjust takes a round into account, and returns the bytes a second that a transfer may send per share; 0: no limit.
func (t *throttle) adjust(r round) float64 {
	switch {
	case t.budget == 0:
		t.watch(r)
	case r.congested():
		t.budget = max(t.budget*decrease, t.floor)
		if t.budget == t.floor {
			t.stuck += r.elapsed
		}
		if t.stuck >= giveUpAfter { // others fill the queue, or the line has become slower
			*t = throttle{}
		}
	case r.active == 0: // a pause says nothing about the line
	case t.share(r) > 4*float64(r.fastest)/r.elapsed.Seconds(): // the limit holds nobody back
		*t = throttle{}
	default:
		t.budget, t.stuck = t.budget*increase, 0
	}
	if t.budget == 0 {
		return 0
	}
	return max(t.share(r), minRate)
}

// watch sets a limit once the line has been congested for long enough to know its rate.
func (t *throttle) watch(r round) {
	if !r.congested() {
		*t = throttle{}
		return
	}
	if t.rounds > 0 { // the line was full for only a part of the first round
		t.elapsed, t.acked = t.elapsed+r.elapsed, t.acked+r.acked
	}
	t.rounds++
	if t.rounds >= engageAfter {
		rate := float64(t.acked) / t.elapsed.Seconds()
		t.budget, t.floor = rate*decrease, rate/2
	}
}

func (t *throttle) share(r round) float64 { return t.budget / float64(max(r.shares, 1)) }
