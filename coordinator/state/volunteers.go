package state

import (
	"slices"

	"github.com/sheafgrid/sheaf/task"
)

const (
	// enough accounts are those of two results that are compared, and two others.
	enough = 4
	// lookedAt is how many hosts are looked at to find them.
	lookedAt = 4096
)

// few reports whether volunteers of too few accounts were there lately for somebody else to check each result.
func (s *Registry) few() bool {
	_, n := s.volunteers()
	return n < enough
}

// dispensable reports whether results can be checked without an account: enough volunteers are there, or at least two,
// and it is none of them.
func (s *Registry) dispensable(account task.AccountID) bool {
	accounts, n := s.volunteers()
	return n == enough || n >= 2 && !slices.Contains(accounts[:n], account)
}

// volunteers are the first n accounts, up to enough, whose machines were there lately.
func (s *Registry) volunteers() (accounts [enough]task.AccountID, n int) {
	for _, h := range s.sampleOnline {
		if slices.Contains(accounts[:n], h.Account) {
			continue
		}
		accounts[n] = h.Account
		n++
		if n == enough {
			break
		}
	}
	return accounts, n
}

// sampleOnline yields up to lookedAt volunteers' hosts that called lately. Before version 3 they had to be among the
// newest hosts, so enough dead newcomers hid all others.
func (s *Registry) sampleOnline(yield func(task.HostID, *Host) bool) {
	there := func(h *Host) bool { return h.Referee == 0 && s.cluster.Now-h.Seen < away }
	if s.cluster.Version < 3 {
		for id := s.hosts.Len() - 1; id > 0 && id+lookedAt >= s.hosts.Len(); id-- {
			if h := s.hosts.At(id); there(h) && !yield(id, h) {
				return
			}
		}
		return
	}
	n := 0
	for id, h := range s.OnlineHosts() {
		if !there(h) {
			continue
		}
		n++
		if n > lookedAt || !yield(id, h) {
			return
		}
	}
}
