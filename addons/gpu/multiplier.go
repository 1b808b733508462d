package gpu

import (
	"math/rand/v2"
	"time"

	"github.com/sheafgrid/sheaf/internal/matrix"
)

// Link leads from a Multiplier to a card: a Loan, or a way to one in another process.
type Link interface {
	// Offer is what the card takes now.
	Offer() Offer
	// Compute reports whether the card computed a block that lies in the shared memory.
	Compute(Block) bool
	// Refute says that the block which was computed last is wrong.
	Refute()
}

// offerLasts is how long a Multiplier goes by an offer. An owner's no holds at once all the same: Compute refuses.
const offerLasts = time.Second

// Multiplier computes products on a card where it can, and otherwise on the processor. One goroutine may use it.
type Multiplier struct {
	link    Link
	memory  []byte // shared with a helper, which may write to it at any time
	checker checker

	offer   Offer
	offered time.Time
	refuted bool
}

// NewMultiplier works in a shared memory of MemorySize bytes. The helper must not be able to guess random.
func NewMultiplier(link Link, memory []byte, processor func(matrix.Product), random *rand.Rand) *Multiplier {
	return &Multiplier{link: link, memory: memory, checker: checker{multiply: processor, random: random}}
}

// Multiply computes a product, with the bytes of matrix.Reference.
func (m *Multiplier) Multiply(p matrix.Product) {
	if !m.refuted && time.Since(m.offered) > offerLasts {
		m.offer, m.offered = m.link.Offer(), time.Now()
	}
	r := m.offer[p.Type]
	if !r.takes(p) {
		m.checker.multiply(p)
		return
	}
	height, width, depth := evenly(p.M, r.Side), evenly(p.N, r.Side), evenly(p.K, r.Side)
	for i := 0; i < p.M; i += height {
		for j := 0; j < p.N; j += width {
			for l := 0; l < p.K; l += depth {
				part := p.Part(i, j, l, min(height, p.M-i), min(width, p.N-j), min(depth, p.K-l))
				if last := i+height >= p.M && j+width >= p.N && l+depth >= p.K; !m.onCard(part, last) {
					m.offer = Offer{}
					m.checker.multiply(part)
				}
			}
		}
	}
}

// evenly is the size of the fewest equal parts of n that are no larger than most. No block is a sliver then.
func evenly(n, most int) int {
	parts := (n + most - 1) / most
	return (n + parts - 1) / parts
}

// onCard has the card compute a block. Where it returns false, C is as it was.
func (m *Multiplier) onCard(p matrix.Product, last bool) bool {
	if m.offer[p.Type].From == 0 {
		return false
	}
	b := Pack(m.memory, p)
	b.Last = last
	if !m.link.Compute(b) {
		return false
	}
	if m.refuted = !m.checker.accept(p, b.In(m.memory).C); m.refuted {
		m.link.Refute()
	}
	return !m.refuted
}
