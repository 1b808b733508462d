package trust

import (
	"math"

	"github.com/sheafgrid/sheaf/lab/virtual"
)

// random is a generator of random numbers (splitmix64): small, fast, and the same
// on every machine.
type random struct{ state uint64 }

func (r *random) next() uint64 {
	r.state += 0x9e3779b97f4a7c15
	return virtual.Mix(r.state)
}

// below is a number from 0 to n-1.
func (r *random) below(n uint64) uint64 { return scale(r.next(), n) }

// unit is a number from 0 up to but not including 1.
func (r *random) unit() float64 { return virtual.Unit(r.next()) }

// chance is true with a probability.
func (r *random) chance(p float64) bool { return p > 0 && (p >= 1 || r.unit() < p) }

// shuffle puts numbers into a random order.
func (r *random) shuffle(numbers []int) {
	for k := len(numbers) - 1; k > 0; k-- {
		other := r.below(uint64(k + 1))
		numbers[k], numbers[other] = numbers[other], numbers[k]
	}
}

// geometric is a number from 1 on with a mean of at least 1.
func (r *random) geometric(mean float64) int {
	if mean <= 1 {
		return 1
	}
	return 1 + int(math.Log(1-r.unit())/math.Log(1-1/mean))
}

// hash is what everybody who knows the salt finds for a task.
func hash(salt, i uint64) uint64 {
	return virtual.Mix(virtual.Mix(salt+0x9e3779b97f4a7c15) ^ (i+1)*0xd1b54a32d192ed03)
}

// scale brings a random number below n, which is below 2³² here.
func scale(x, n uint64) uint64 { return x >> 32 * n >> 32 }
