package loans

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const maxLenders = 100 // in a LendingView, apart from partners

// Lending returns what the public log says was lent and borrowed. It may be a second old.
func (s *Server) Lending(reader task.Key) protocol.LendingView {
	operator := false
	s.Node.View(func(v *state.State) { operator = !reader.IsZero() && v.Cluster().Role(reader) != protocol.RoleNone })
	if operator {
		return s.buildLending(true)
	}
	return s.public.Get(views.FreshFor, func() protocol.LendingView { return s.buildLending(false) })
}

func (s *Server) buildLending(operator bool) protocol.LendingView {
	view := protocol.LendingView{Lent: []protocol.LentView{}, Borrowed: []protocol.BorrowedView{}}
	s.Node.View(func(v *state.State) {
		for _, l := range v.Giving.Loans() {
			if l.Ended == 0 || l.Receipt.Total.Credit > 0 {
				view.Lent = append(view.Lent, protocol.LentView{
					Borrower: l.Borrower, Receipt: l.Receipt, Verified: l.Verified, Ended: l.Ended, Problem: l.Problem, Flagged: l.Flagged,
				})
			}
		}
	})
	var others []protocol.BorrowedView
	views.Scan(s.Views, (*state.Registry).Lenders, func(v *state.State, _ state.LenderID, l *state.Lender) {
		b := protocol.BorrowedView{Lender: l.Key, Total: l.Announced, Entry: l.Entry}
		b.Name, b.Partner = lenderName(v, l)
		if operator {
			b.IntroducedBy = v.Account(l.IntroducedBy).Key
		}
		switch {
		case l.Entry == 0: // not in the log yet
		case b.Partner:
			view.Borrowed = append(view.Borrowed, b)
		default:
			others = append(others, b)
		}
	})
	byCredit := func(a, b protocol.BorrowedView) int { return cmp.Compare(b.Total.Credit, a.Total.Credit) }
	slices.SortStableFunc(view.Borrowed, byCredit)
	slices.SortStableFunc(others, byCredit)
	shown := min(len(others), maxLenders)
	view.Borrowed, view.MoreLenders = append(view.Borrowed, others[:shown]...), len(others)-shown
	return view
}

// lenderName returns the name under which a lender is shown, and whether its key is a partner's. Any other lender has no
// name if it uses the name or ID of this cluster or a partner, or if the account that introduced it is banned.
func lenderName(v *state.State, l *state.Lender) (name string, partner bool) {
	imitates := func(id task.ClusterID, name string) bool {
		return strings.HasPrefix(l.Key, id.String()) || strings.EqualFold(strings.TrimSpace(l.Name), name)
	}
	c := v.Cluster()
	hidden := imitates(c.ID, c.Name()) || v.Account(l.IntroducedBy).Ban.Holds(c.Now)
	for _, p := range c.Partners.Partners {
		if p.Cluster.Key == l.Key {
			return p.Cluster.Label(), true
		}
		hidden = hidden || imitates(p.Cluster.ID, p.Cluster.Label())
	}
	if hidden {
		return "", false
	}
	return l.Name, false
}
