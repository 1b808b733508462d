package state

import (
	"iter"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// LoanID is a loan's position in its table.
type LoanID uint32

// Loan is what a current or former partner's log says about this cluster's machines. It belongs to one pair of log keys,
// so a new loan begins when either cluster gets a new key.
type Loan struct {
	Borrower protocol.ClusterRef  `msgpack:"b"`
	Began    task.Millis          `msgpack:"s"`           // the first agreement with a cluster of this ID
	Ended    task.Millis          `msgpack:"e,omitempty"` // 0: the agreement is in force
	OldKey   bool                 `msgpack:"o,omitempty"` // this cluster has since been restored
	Receipt  protocol.Receipt     `msgpack:"r,omitempty"`
	Verified task.Millis          `msgpack:"v,omitempty"` // when Receipt was recorded
	Problem  protocol.LoanProblem `msgpack:"p,omitempty"`
	Flagged  task.Millis          `msgpack:"f,omitempty"` // when Problem was recorded
}

// Loans iterates over all loans, oldest first.
func (s *Giving) Loans() iter.Seq2[LoanID, *Loan] { return s.loans.From(0) }

// followAgreements opens and ends loans so that they match the list of partners.
func (s *Giving) followAgreements(partners []protocol.Partner) {
	for id, l := range s.Loans() {
		listed := slices.ContainsFunc(partners, func(p protocol.Partner) bool { return p.Cluster.Key == l.Borrower.Key })
		if l.Ended == 0 && !listed {
			s.loans.Edit(id).Ended = s.cluster.Now
		}
	}
	for _, p := range partners {
		s.openLoan(p.Cluster)
	}
}

// openLoan resumes the loan to a partner, or begins one.
func (s *Giving) openLoan(borrower protocol.ClusterRef) {
	began := s.cluster.Now
	for id, l := range s.Loans() {
		if l.Borrower.Key == borrower.Key && !l.OldKey {
			resumed := s.loans.Edit(id)
			resumed.Borrower, resumed.Ended = borrower, 0
			return
		}
		if l.Borrower.ID == borrower.ID { // a restored partner keeps its totals
			began = min(began, l.Began)
		}
	}
	pages.Append(&s.loans, Loan{Borrower: borrower, Began: began})
}

// renew replaces the loans after a restore, because partners count from zero for this cluster's new key.
func (s *Giving) renew() {
	for id := range s.loans.Len() {
		l := s.loans.Edit(id)
		l.OldKey = l.Receipt.Lender != ""
		if l.OldKey && l.Ended == 0 {
			l.Ended = s.cluster.Now
			s.openLoan(l.Borrower)
		}
	}
}

// RecordLent records what the leader found in a partner's log: either a verified receipt, or a problem.
type RecordLent struct {
	Loan    LoanID               `msgpack:"l"`
	Receipt protocol.Receipt     `msgpack:"r,omitempty"`
	Problem protocol.LoanProblem `msgpack:"p,omitempty"`
}

// Changes reports whether the command would change a loan. A receipt never lowers the total.
func (c *RecordLent) Changes(l *Loan) bool {
	if c.Problem != "" {
		return c.Problem != l.Problem
	}
	return c.Receipt.Total.Covers(l.Receipt.Total) && (c.Receipt.Total != l.Receipt.Total || l.Problem != "")
}

func (c *RecordLent) apply(s *State) (_ Answer) {
	s.Giving.recordLent(c)
	return
}

func (s *Giving) recordLent(c *RecordLent) {
	if c.Loan >= s.loans.Len() || !c.Changes(s.loans.At(c.Loan)) {
		return
	}
	l := s.loans.Edit(c.Loan)
	l.Problem, l.Flagged = c.Problem, s.cluster.Now
	if c.Problem == "" {
		l.Receipt, l.Verified, l.Flagged = c.Receipt, s.cluster.Now, 0
	}
	s.log.add(&protocol.AnnouncedLent{Borrower: l.Borrower.Key, Receipt: l.Receipt, Problem: l.Problem})
}
