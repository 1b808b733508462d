package gpu

// LendWhereFaster is Lend in the mode Faster, for which no card that tests have would be chosen.
func (h Helper) LendWhereFaster(card Card) *Lender {
	l := h.Lend(card)
	l.mode = Faster
	return l
}
