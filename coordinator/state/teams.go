package state

import (
	"cmp"
	"iter"
	"maps"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A team has no record: it consists of the accounts with the same Account.Team. The leader derives that key from the
// typed name, because Unicode tables can differ between the nodes' builds (R3).

// team sums the contributions of a team's members.
type team struct {
	Contribution
	members    int
	volunteers int    // members that have enrolled a host
	named      int    // members with an Account.TeamName
	name       string // which is the same for all of them
}

type teamIndex struct {
	byKey     map[string]*team
	byAccount map[task.AccountID]*team
}

// add counts a change in an account's contribution for its team, if it has one.
func (x *teamIndex) add(account task.AccountID, change Contribution) {
	if t := x.byAccount[account]; t != nil {
		t.Contribution = Contribution{t.Hosts + change.Hosts, t.Valid + change.Valid, t.Credit + change.Credit}
	}
}

func (x *teamIndex) equal(o *teamIndex) bool {
	same := func(a, b *team) bool { return *a == *b }
	return maps.EqualFunc(x.byKey, o.byKey, same) && maps.EqualFunc(x.byAccount, o.byAccount, same)
}

// countInTeam adds an account to the index of its team (sign 1), or removes it (sign -1).
func (s *Registry) countInTeam(id task.AccountID, sign int) {
	a, x := s.accounts.At(id), &s.roster.teams
	if a.Team == "" {
		return
	}
	t := cmp.Or(x.byKey[a.Team], &team{})
	x.byKey[a.Team], x.byAccount[id] = t, t
	t.members += sign
	if c, ok := s.ContributionOf(id); ok {
		t.volunteers += sign
		x.add(id, Contribution{sign * c.Hosts, uint64(sign) * c.Valid, int64(sign) * c.Credit})
	}
	if a.TeamName != "" {
		t.named, t.name = t.named+sign, a.TeamName
	}
	if t.named == 0 {
		t.name = ""
	}
	if sign < 0 {
		delete(x.byAccount, id)
	}
	if t.members == 0 {
		delete(x.byKey, a.Team)
	}
}

// setListing puts an account on the list of volunteers, or takes it off if the name is empty. A team that has other
// members keeps its spelling, even if that is just its key.
func (s *Registry) setListing(id task.AccountID, name, teamKey, teamName string) {
	if was := s.accounts.At(id); was.Team == teamKey {
		teamName = cmp.Or(teamName, was.TeamName)
	}
	s.countInTeam(id, -1)
	if t := s.roster.teams.byKey[teamKey]; t != nil {
		teamName = t.name
	}
	a := s.accounts.Edit(id)
	a.Listed, a.Team, a.TeamName = name, teamKey, teamName
	s.roster.listed.Put(id, name != "")
	s.countInTeam(id, 1)
}

// Team returns the totals of the team with a key, or nil if it has no members.
func (s *Registry) Team(key string) *protocol.ListedTeam {
	t := s.roster.teams.byKey[key]
	if t == nil {
		return nil
	}
	return &protocol.ListedTeam{Team: key, Name: s.TeamName(key), Accounts: t.volunteers, Machines: t.Hosts, Valid: t.Valid, Credit: t.Credit}
}

// TeamKeys yields the keys of the teams that have members, in no particular order. Apply must not use it.
func (s *Registry) TeamKeys() iter.Seq[string] { return maps.Keys(s.roster.teams.byKey) }

// TeamName returns a team's name as its members spell it.
func (s *Registry) TeamName(key string) string {
	if t := s.roster.teams.byKey[key]; t != nil && t.name != "" {
		return t.name
	}
	return key
}
