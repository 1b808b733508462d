package state

import (
	"maps"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// MaxImportedCredit bounds a project's imported credit, and leaves room for what its volunteers earn afterwards.
const MaxImportedCredit = 1 << 62

// BoincOrigin describes the BOINC project whose server the cluster has replaced. A record never changes.
type BoincOrigin struct {
	Digest     task.Digest `msgpack:"d"` // of all imported records, so that only the same data can continue an import
	Project    string      `msgpack:"p"` // the cluster's project that the accounts allow, and that owes their credit
	Name       string      `msgpack:"n,omitempty"`
	Host       string      `msgpack:"o"`           // of the master URL
	Path       string      `msgpack:"u"`           // likewise, ending with a slash
	Upload     string      `msgpack:"l,omitempty"` // the path to which clients may still try to upload old results
	Schedulers []string    `msgpack:"s,omitempty"` // the paths that attached clients call
	CodeKey    string      `msgpack:"k"`           // the public code-signing key that they trust
	At         task.Millis `msgpack:"t"`           // the time for which Imported.Recent holds
	// The highest IDs on the old server. Newer accounts and hosts get IDs above these.
	LastAccount uint32 `msgpack:"a,omitempty"`
	LastHost    uint32 `msgpack:"h,omitempty"`
	Complete    bool   `msgpack:"c,omitempty"` // the last part has arrived
}

// Imported is the ID and the credit that an account, a team or a host had on the old server. Only an account's Total
// is a balance in the ledger (C1); teams and hosts just show theirs.
type Imported struct {
	ID     uint32 `msgpack:"i,omitempty"` // 0 if nothing was imported
	Total  int64  `msgpack:"t,omitempty"`
	Recent int64  `msgpack:"r,omitempty"` // per day
}

func (i Imported) valid() bool {
	return i.ID != 0 && min(i.Total, i.Recent) >= 0 && max(i.Total, i.Recent) <= MaxImportedCredit
}

// ImportedTeam is a team of the old server. In BOINC, a team keeps the credit of members who have left.
type ImportedTeam struct {
	Imported Imported    `msgpack:"i" since:"4"`
	Key      string      `msgpack:"k" since:"4"` // see Account.Team
	Name     string      `msgpack:"n" since:"4"`
	Created  task.Millis `msgpack:"c" since:"4"`
}

// ImportedHost is a host of the old server. It enrols with this key when it first calls.
type ImportedHost struct {
	Imported Imported `msgpack:"i" since:"4"`
	Key      task.Key `msgpack:"k" since:"4"`
}

// ImportedAccount is an account of the old server. It holds none of the account's secrets.
type ImportedAccount struct {
	Imported     Imported    `msgpack:"i"`
	Key          task.Key    `msgpack:"k"`
	Name         string      `msgpack:"n"`
	Created      task.Millis `msgpack:"c"`
	Login        BoincLogin  `msgpack:"l"`
	CrossProject BoincHash   `msgpack:"x"`
	Public       BoincHash   `msgpack:"e"`
	Team         uint32      `msgpack:"t,omitempty"` // its ID on the old server
	Listed       bool        `msgpack:"v,omitempty"`
	HidesHosts   bool        `msgpack:"h,omitempty"`
}

// BoincPart is a part of a BOINC project's data. A team must not come later than its members.
type BoincPart struct {
	Origin   BoincOrigin       `msgpack:"o"`
	Teams    []ImportedTeam    `msgpack:"t,omitempty"`
	Accounts []ImportedAccount `msgpack:"a,omitempty"`
	Hosts    []ImportedHost    `msgpack:"h,omitempty"`
}

// valid reports whether all amounts are in range, and the credit of the unknown accounts fits in room.
func (p *BoincPart) valid(room int64, known func(task.Key) bool) bool {
	for _, a := range p.Accounts {
		if !known(a.Key) {
			room -= a.Imported.Total
		}
		if !a.Imported.valid() || room < 0 {
			return false
		}
	}
	return !slices.ContainsFunc(p.Teams, func(t ImportedTeam) bool { return !t.Imported.valid() || t.Key == "" }) &&
		!slices.ContainsFunc(p.Hosts, func(h ImportedHost) bool { return !h.Imported.valid() })
}

// ImportBoinc adds a part of a BOINC project. It skips the records that exist, so an import can be repeated.
type ImportBoinc struct {
	Request `msgpack:"q"`
	Part    BoincPart `msgpack:"p"`
}

func (c *ImportBoinc) apply(s *State) Answer { return s.Boinc.importPart(c) }

func (s *Boinc) importPart(c *ImportBoinc) Answer {
	if why := s.cluster.permit(c.Request.Key, protocol.RoleAdmin, toMoveBoinc); why != nil {
		return refusal(why)
	}
	was, origin := s.cluster.BoincOrigin, c.Part.Origin
	project, ok := s.registry.projectOf[origin.Project]
	switch {
	case was == nil && s.accounts.Len() > 0:
		return refuse(boincInUse)
	case was != nil && (was.Digest != origin.Digest || was.Project != origin.Project):
		return refuse(otherBoincImport, was.Project)
	case was != nil && was.Complete:
		return Answer{Existed: true}
	case !ok:
		return refuse(noProjectToPublishIn, origin.Project)
	case !c.Part.valid(MaxImportedCredit+s.registry.projects.At(project).Imported, s.registry.knows):
		return refuse(invalidRequest)
	}
	s.cluster.BoincOrigin = &origin
	for _, t := range c.Part.Teams {
		if s.ImportedTeam(t.Key) == nil && s.TeamByOldID(t.Imported.ID) == nil {
			s.old.addTeam(pages.Append(&s.oldTeams, t), &t)
		}
	}
	for i := range c.Part.Accounts {
		s.importAccount(&c.Part.Accounts[i], project)
	}
	for _, h := range c.Part.Hosts {
		if s.ImportedHost(h.Key).ID == 0 && s.HostByOldID(h.Imported.ID).IsZero() {
			s.old.addHost(pages.Append(&s.oldHosts, h), &h)
		}
	}
	return Answer{}
}

func (s *Boinc) importAccount(a *ImportedAccount, project task.ProjectID) {
	_, addressTaken := s.byEmail[a.Login.Email]
	if addressTaken || s.old.accounts[a.Imported.ID] != 0 || s.registry.knows(a.Key) {
		return
	}
	id := s.registry.importAccount(a, project, s.TeamByOldID(a.Team))
	place := pages.Append(&s.accounts, BoincAccount{
		Account: id, Login: a.Login, Allow: []task.ProjectID{project}, Asked: project, Trusted: []task.ProjectID{project},
		CrossProject: a.CrossProject, Public: a.Public, Imported: a.Imported, HidesHosts: a.HidesHosts,
	})
	s.placeOf[id], s.byEmail[a.Login.Email], s.old.accounts[a.Imported.ID] = place, place, id
}

// importAccount creates an account, and charges its credit to a project. It joins its team even if it is not listed.
func (s *Registry) importAccount(a *ImportedAccount, project task.ProjectID, team *ImportedTeam) task.AccountID {
	id := s.account(a.Key, a.Name)
	s.accounts.Edit(id).Created = min(a.Created, s.cluster.Now)
	s.projects.Edit(project).Imported -= a.Imported.Total
	var listed, teamKey, teamName string
	if a.Listed {
		listed = a.Name
	}
	if team != nil {
		teamKey, teamName = team.Key, team.Name
	}
	s.setListing(id, listed, teamKey, teamName)
	return id
}

// importIndex finds imported records by their old IDs and by their keys.
type importIndex struct {
	accounts     map[uint32]task.AccountID
	teams, hosts map[uint32]uint32 // places in Boinc.oldTeams and Boinc.oldHosts
	teamByKey    map[string]uint32
	hostByKey    map[task.Key]uint32
}

func (s *Boinc) indexImports() {
	s.old = importIndex{
		accounts: map[uint32]task.AccountID{}, teams: map[uint32]uint32{}, hosts: map[uint32]uint32{},
		teamByKey: map[string]uint32{}, hostByKey: map[task.Key]uint32{},
	}
	for _, b := range s.accounts.From(0) {
		if b.Imported.ID != 0 {
			s.old.accounts[b.Imported.ID] = b.Account
		}
	}
	for i, t := range s.oldTeams.From(0) {
		s.old.addTeam(i, t)
	}
	for i, h := range s.oldHosts.From(0) {
		s.old.addHost(i, h)
	}
}

func (x *importIndex) addTeam(place uint32, t *ImportedTeam) {
	x.teams[t.Imported.ID], x.teamByKey[t.Key] = place, place
}

func (x *importIndex) addHost(place uint32, h *ImportedHost) {
	x.hosts[h.Imported.ID], x.hostByKey[h.Key] = place, place
}

func (x *importIndex) equal(o *importIndex) bool {
	return maps.Equal(x.accounts, o.accounts) && maps.Equal(x.teams, o.teams) && maps.Equal(x.hosts, o.hosts) &&
		maps.Equal(x.teamByKey, o.teamByKey) && maps.Equal(x.hostByKey, o.hostByKey)
}

// Origin returns the project whose server the cluster has replaced, or the zero value.
func (s *Boinc) Origin() BoincOrigin {
	if s.cluster.BoincOrigin == nil {
		return BoincOrigin{}
	}
	return *s.cluster.BoincOrigin
}

// ByOldID returns the account that had an ID on the old server, unless it was closed.
func (s *Boinc) ByOldID(id uint32) (*BoincAccount, bool) { return s.ByID(s.old.accounts[id]) }

// ImportedTeams yields the teams of the old server.
func (s *Boinc) ImportedTeams(yield func(uint32, *ImportedTeam) bool) { s.oldTeams.From(0)(yield) }

// ImportedTeam returns the old server's team with a key, or nil.
func (s *Boinc) ImportedTeam(key string) *ImportedTeam {
	if i, ok := s.old.teamByKey[key]; ok {
		return s.oldTeams.At(i)
	}
	return nil
}

// TeamByOldID returns the team that had an ID on the old server, or nil.
func (s *Boinc) TeamByOldID(id uint32) *ImportedTeam {
	if i, ok := s.old.teams[id]; ok {
		return s.oldTeams.At(i)
	}
	return nil
}

// ImportedHost returns what the host with a key had on the old server, or the zero value.
func (s *Boinc) ImportedHost(key task.Key) Imported {
	if i, ok := s.old.hostByKey[key]; ok {
		return s.oldHosts.At(i).Imported
	}
	return Imported{}
}

// HostByOldID returns the key of the host that had an ID on the old server, or the zero key.
func (s *Boinc) HostByOldID(id uint32) task.Key {
	if i, ok := s.old.hosts[id]; ok {
		return s.oldHosts.At(i).Key
	}
	return task.Key{}
}
