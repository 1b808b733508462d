// Package voters defines who has one vote on a task (T2). That is normally an account. In a job that asks for trusted
// sites, it is each machine of such a site.
//
// The package is pure: no I/O, no clock, no randomness.
package voters

import (
	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
)

// Voter is an account, or one of its machines.
type Voter struct {
	Account task.AccountID
	Machine uint64 // protocol.HostFacts.Machine; 0 stands for the whole account
}

// Overlaps reports whether two voters may be the same, and so must not confirm each other.
func (v Voter) Overlaps(other Voter) bool {
	return v.Account == other.Account && (v.Machine == other.Machine || v.Machine == 0 || other.Machine == 0)
}

// Set counts voters. The zero value is empty.
type Set struct {
	accounts pages.Set[task.AccountID]
	sites    pages.Set[task.AccountID] // the accounts in machines
	machines map[Voter]bool
}

// Add adds a voter.
func (s *Set) Add(v Voter) {
	s.accounts.Put(v.Account, true)
	if v.Machine == 0 {
		return
	}
	if s.machines == nil {
		s.machines = map[Voter]bool{}
	}
	s.sites.Put(v.Account, true)
	s.machines[v] = true
}

// Accounts returns the number of accounts.
func (s *Set) Accounts() int { return s.accounts.Len() }

// Votes returns the most votes that the voters can cast on one task.
func (s *Set) Votes() int { return s.accounts.Len() - s.sites.Len() + len(s.machines) }

// Site takes the account of each vote for an accepted result. If too few accounts are among them for the quorum, it
// returns the account with the most votes, or the oldest such account. Otherwise it returns 0.
func Site(votes []task.AccountID, quorum int) (site task.AccountID) {
	counts := map[task.AccountID]int{}
	for _, account := range votes {
		counts[account]++
		if counts[account] > counts[site] || counts[account] == counts[site] && account < site {
			site = account
		}
	}
	if len(counts) >= quorum {
		return 0
	}
	return site
}
