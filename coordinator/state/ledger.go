package state

import (
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// The ledger is double-entry: whatever a host gains, the project that asked for the work owes. Every change to a
// balance is one of the functions here, or Registry.importAccount, so that all balances together are zero at every index (C1).

// grant credits an attempt at its verdict. The credit is pending until the task's release.
func (s *Work) grant(a *Attempt) {
	j := s.editJobOf(a.Stage)
	j.Credit += a.Credit()
	s.registry.addPending(a.Host, j.Project, a.Credit())
	s.trust.succeed(a.Stage, a.Host)
	if j.countsAccepted() {
		j.Counted++
		j.Used += s.shares.use(a, j.Project)
	}
}

// revoke takes back the credit of an attempt whose verdict no longer stands.
func (s *Work) revoke(a *Attempt) {
	j := s.editJobOf(a.Stage)
	j.Credit -= a.Credit()
	s.registry.addPending(a.Host, j.Project, -a.Credit())
	if j.countsAccepted() {
		s.uncountUse(a)
	}
}

// uncountUse takes a result out of what its job and project have used.
func (s *Work) uncountUse(a *Attempt) {
	j := s.editJobOf(a.Stage)
	j.Counted--
	j.Used -= min(j.Used, s.shares.usage(a))
	s.shares.unuse(a, j.Project)
}

// addPending moves pending credit from a project to a host, or back if the amount is negative.
func (s *Registry) addPending(host task.HostID, project task.ProjectID, credit int64) {
	s.hosts.Edit(host).Pending += credit
	s.projects.Edit(project).Pending -= credit
}

// earn makes the credit of an attempt final, and counts the given number of results with it.
func (s *Registry) earn(a *Attempt, project task.ProjectID, results uint64) {
	h, credit := s.hosts.Edit(a.Host), a.Credit()
	s.addPending(a.Host, project, -credit)
	h.Earned += credit
	s.projects.Edit(project).Spent -= credit
	s.contribute(h, project, Contribution{Valid: results, Credit: credit})
}

// contribute counts a host's final results and credit for its account, country, team and lender.
func (s *Registry) contribute(h *Host, project task.ProjectID, c Contribution) {
	if h.Referee == 0 {
		s.holdings.add(h, heldCredit, uint64(c.Credit))
		s.holdings.add(h, heldDecisions, c.Valid)
		s.roster.teams.add(h.Account, c)
		s.giving.count(h, project, protocol.Given{Results: c.Valid, Credit: uint64(c.Credit)})
	}
}

// countReleased counts a released result for or against its host, and pays for it if it is valid.
func (s *Registry) countReleased(a *Attempt, project task.ProjectID) {
	h := s.hosts.Edit(a.Host)
	if a.State != AttemptValid {
		h.Wrong++
		return
	}
	h.Valid++
	s.earn(a, project, 1)
}
