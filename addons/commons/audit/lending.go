package audit

import "github.com/sheafgrid/sheaf/protocol"

// The faults of the entries about lent and borrowed machines.
const (
	FaultLoanLowered    = "lender's total lowered"
	FaultLoanImpossible = "impossible lender's total"
)

// lending holds the latest totals.
type lending struct {
	borrowed map[string]protocol.Given    // by lender
	lent     map[[2]string]protocol.Given // by lender and borrower
	credit   sum                          // of all lenders
	earned   uint64                       // by all machines, according to the latest entry about lenders
}

func newLending() lending {
	return lending{borrowed: map[string]protocol.Given{}, lent: map[[2]string]protocol.Given{}}
}

// borrowed checks that lenders' totals only grow, and are part of the credit that the cluster has paid.
func (a *Audit) borrowed(b *protocol.AnnouncedBorrowed) {
	x := &a.lending
	for _, l := range b.Lenders {
		if _, once := b.Of(l.Lender); !once {
			a.report(FaultLoanImpossible, "lender %.100q is listed twice", l.Lender)
		}
		before := x.borrowed[l.Lender]
		a.lenderTotal(l.Lender, before, l.Given)
		if l.Covers(before) {
			x.credit.add(l.Credit - before.Credit)
			x.borrowed[l.Lender] = l.Given
		}
	}
	if x.credit.high > 0 || x.credit.low > b.Earned {
		a.report(FaultLoanImpossible, "the lenders' totals exceed the %d credits that all machines have earned", b.Earned)
	}
	a.earnedSince(max(x.earned, uint64(max(0, a.days.credit.Earned))), b.Earned)
	x.earned = b.Earned
	a.right(&a.tally.Loans)
}

// lent checks the cluster's copies of a partner's figures. Comparing them with the originals needs the partner's log.
func (a *Audit) lent(l *protocol.AnnouncedLent) {
	pair := [2]string{l.Lender, l.Borrower}
	a.lenderTotal(l.Lender, a.lending.lent[pair], l.Total)
	a.lending.lent[pair] = l.Total
	a.right(&a.tally.Loans)
}

func (a *Audit) lenderTotal(lender string, before, now protocol.Given) {
	if !now.Covers(before) {
		a.report(FaultLoanLowered, "lender %.100q had %d results and %d credits, and now has %d and %d", lender, before.Results, before.Credit, now.Results, now.Credit)
	}
	if now.Results > now.Credit {
		a.report(FaultLoanImpossible, "lender %.100q has %d results but only %d credits, although each result earns at least one", lender, now.Results, now.Credit)
	}
}

// earnedSince checks that daily reports and entries about lenders agree that the total credit only grows.
func (a *Audit) earnedSince(before, now uint64) {
	if now < before {
		a.report(FaultCredit, "the total credit earned by volunteers was %d, and is now %d", before, now)
	}
}
