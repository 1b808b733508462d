package protocol

import "github.com/sheafgrid/sheaf/task"

// The routes of the accounts of what was given. The statements accept from=YYYY-MM and to=YYYY-MM.
const (
	PathLending          = "/v1/lending"              // GET: LendingView
	PathLatestBorrowed   = "/v1/lending/latest"       // GET ?lender=KEY: LatestBorrowed
	PathAccountStatement = "/v1/statements/accounts/" // GET + an account's key: a signed statement
	PathLenderStatement  = "/v1/statements/lender"    // GET ?lender=KEY: a signed statement
)

// Given is an amount of donated work: valid results that are final, and the credit that they earned.
type Given struct {
	Results uint64 `json:"results" msgpack:"r,omitempty"`
	Credit  uint64 `json:"credit" msgpack:"c,omitempty"`
}

// Plus returns the sum of two amounts.
func (g Given) Plus(o Given) Given { return Given{g.Results + o.Results, g.Credit + o.Credit} }

// Covers reports whether both of g's counts are at least those of o.
func (g Given) Covers(o Given) bool { return g.Results >= o.Results && g.Credit >= o.Credit }

// AnnouncedBorrowed gives the cumulative totals of lenders whose machines have earned more credit in this cluster.
type AnnouncedBorrowed struct {
	Lenders []LenderTotal `json:"lenders"`
	Earned  uint64        `json:"earned"` // the credit of all machines, lent or not, since the cluster began
}

// LenderTotal is everything that one lender's machines have given.
type LenderTotal struct {
	Lender string `json:"lender"` // the key of its log
	Given
}

// Of returns a lender's total, and whether the entry lists that lender exactly once.
func (b *AnnouncedBorrowed) Of(lender string) (total Given, ok bool) {
	listed := 0
	for _, l := range b.Lenders {
		if l.Lender == lender {
			total = l.Given
			listed++
		}
	}
	return total, listed == 1
}

// AnnouncedLent repeats what a partner's log says about this cluster's machines, or reports a problem with that log.
type AnnouncedLent struct {
	Borrower string `json:"borrower"` // the key of the partner's log
	Receipt
	Problem LoanProblem `json:"problem,omitempty"` // if set, the receipt is the last one that was verified
}

// Receipt is a lender's total, with its place in the borrower's log. The total is zero if that log has none yet.
type Receipt struct {
	Lender     string `json:"lender,omitempty" msgpack:"l,omitempty"` // the key of the lender's log
	Total      Given  `json:"total" msgpack:"t,omitempty"`
	Entry      uint64 `json:"entry,omitempty" msgpack:"e,omitempty"`      // an AnnouncedBorrowed
	Checkpoint string `json:"checkpoint,omitempty" msgpack:"c,omitempty"` // signed by the borrower; covers Entry
}

func (*AnnouncedBorrowed) announces() string { return "borrowed" }
func (*AnnouncedLent) announces() string     { return "lent" }

// LoanProblem is the reason why a lender does not accept a partner's current figures.
type LoanProblem string

// The problems that a lender can detect.
const (
	LoanUnreachable LoanProblem = "unreachable"
	LoanKeyChanged  LoanProblem = "key-changed"
	LoanForked      LoanProblem = "forked"
	LoanLowered     LoanProblem = "lowered"
	LoanImpossible  LoanProblem = "impossible"
	LoanUnproven    LoanProblem = "unproven"
)

// Text describes the problem, as a clause about the partner.
func (p LoanProblem) Text() string {
	switch p {
	case LoanUnreachable:
		return "its log cannot be reached"
	case LoanKeyChanged:
		return "its log is no longer signed with the agreed key"
	case LoanForked:
		return "its log contradicts a checkpoint that it signed earlier"
	case LoanLowered:
		return "it reports less than it did before"
	case LoanImpossible:
		return "it reports an impossible amount"
	case LoanUnproven:
		return "its log does not prove what it reports"
	}
	return string(p)
}

// LatestBorrowed tells a lender where to look in the borrower's log. It is an unsigned hint.
type LatestBorrowed struct {
	Key   string `json:"key"`             // of the borrower's log
	Entry uint64 `json:"entry,omitempty"` // the latest AnnouncedBorrowed that lists the lender; 0: there is none
}

// LendingView is what a cluster has lent and borrowed.
type LendingView struct {
	Lent        []LentView     `json:"lent"`
	Borrowed    []BorrowedView `json:"borrowed"`               // partners first, then by credit
	MoreLenders int            `json:"more_lenders,omitempty"` // left out of Borrowed
}

// LentView is what this cluster's machines gave to a current or former partner, according to that partner's log.
type LentView struct {
	Borrower ClusterRef `json:"borrower"`
	Receipt
	Verified task.Millis `json:"verified_ms,omitempty"` // when the receipt was recorded
	Ended    task.Millis `json:"ended_ms,omitempty"`    // when the agreement ended
	Problem  LoanProblem `json:"problem,omitempty"`
	Flagged  task.Millis `json:"flagged_ms,omitempty"` // when the problem was recorded
}

// BorrowedView is what a lender's machines gave to this cluster, according to this cluster's log.
type BorrowedView struct {
	Lender  string `json:"lender"`         // the key of its log
	Name    string `json:"name,omitempty"` // chosen by the lender, and unconfirmed unless Partner is set
	Partner bool   `json:"partner"`        // this cluster's own partner list has the same key
	Total   Given  `json:"total"`
	Entry   uint64 `json:"entry"`

	// IntroducedBy is the first account that earned credit for the lender. Only operators see it.
	IntroducedBy task.Key `json:"introduced_by,omitzero"`
}
