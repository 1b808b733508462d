package gpu

import (
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
)

// LendWhereFaster is Lend in the mode Faster, for which no card that tests have would be chosen.
func (h Helper) LendWhereFaster(card Card) *Lender {
	l := h.Lend(card)
	l.mode = offload.Faster
	return l
}
