package voters

import (
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

func TestUnknownMachineAddsNoVoteToASite(t *testing.T) {
	var s Set
	for _, v := range []Voter{{1, 0}, {1, 7}, {1, 7}, {1, 8}, {2, 0}, {3, 7}} {
		s.Add(v)
	}
	if s.Accounts() != 3 || s.Votes() != 4 {
		t.Errorf("got %d accounts and %d votes, want 3 and 4", s.Accounts(), s.Votes())
	}
}

func TestSite(t *testing.T) {
	for _, c := range []struct {
		votes  []task.AccountID
		quorum int
		want   task.AccountID
	}{
		{nil, 2, 0},
		{[]task.AccountID{5, 5}, 2, 5},
		{[]task.AccountID{5, 5, 1}, 2, 0},
		{[]task.AccountID{1, 5, 5}, 3, 5},
		{[]task.AccountID{5, 5, 4, 4}, 4, 4},
		{[]task.AccountID{4, 4, 5, 5}, 4, 4},
	} {
		if got := Site(c.votes, c.quorum); got != c.want {
			t.Errorf("Site(%v, %d) = %d, want %d", c.votes, c.quorum, got, c.want)
		}
	}
}
