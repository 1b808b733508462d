package volunteers

import "time"

// dice are random numbers that are the same for the same seed, everywhere (splitmix64).
type dice uint64

func (d *dice) next() uint64 {
	*d += 0x9e3779b97f4a7c15
	x := uint64(*d)
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// below is a number from 0 to n-1.
func (d *dice) below(n int) int { return int(d.next() % uint64(max(n, 1))) }

// chance is true in so many of a hundred cases.
func (d *dice) chance(percent int) bool { return d.below(100) < percent }

// between is a time from a to b.
func (d *dice) between(a, b time.Duration) time.Duration {
	return a + time.Duration(d.next()%uint64(max(b-a, 1)))
}

// about is a time between half and one and a half of d.
func (d *dice) about(t time.Duration) time.Duration { return d.between(t/2, t+t/2) }

// rarely is when something happens next that does so about each so often.
func (d *dice) rarely(now time.Time, every time.Duration) time.Time {
	return now.Add(d.between(0, 2*every))
}
