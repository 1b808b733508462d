package state

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Registry are those who take part, with their machines, projects and programs.
type Registry struct {
	cluster  *Cluster
	log      *Log
	shares   *Shares
	giving   *Giving
	accounts pages.Table[task.AccountID, Account]
	hosts    pages.Table[task.HostID, Host]
	projects pages.Table[task.ProjectID, Project]
	apps     pages.Table[task.AppID, App]
	versions pages.Table[task.VersionID, Version]
	folded   pages.Table[uint32, FoldedHost]

	accountOf map[task.Key]task.AccountID
	hostOf    map[task.Key]task.HostID
	projectOf map[string]task.ProjectID
	appOf     map[appKey]task.AppID
	versionOf map[versionKey]task.VersionID
	roster    roster
	holdings  holdings // what accounts and countries have of the fleet

	foldedInto map[task.Key]task.HostID
	folds      map[foldKey]task.HostID
}

type appKey struct {
	project task.ProjectID
	name    string
}

type versionKey struct {
	project task.ProjectID
	program task.Digest
	meter   uint16
}

func (s *Registry) rebuild() {
	s.accountOf, s.hostOf, s.projectOf = map[task.Key]task.AccountID{}, map[task.Key]task.HostID{}, map[string]task.ProjectID{}
	s.appOf, s.versionOf, s.roster = map[appKey]task.AppID{}, map[versionKey]task.VersionID{}, newRoster()
	s.foldedInto, s.folds = map[task.Key]task.HostID{}, map[foldKey]task.HostID{}
	s.roster.earlier = make([]task.HostID, s.hosts.Len())
	s.age()
	for _, f := range s.folded.From(0) {
		s.foldedInto[f.Key] = f.Into
	}
	for i, a := range s.accounts.From(1) {
		s.accountOf[a.Key] = i
		s.roster.listed.Put(i, a.Listed != "")
	}
	for i, h := range s.hosts.From(1) {
		s.indexHost(i, h)
	}
	removed := int(s.folded.Len()) - len(s.folds)
	s.roster.counts.Enrolled += removed
	s.roster.counts.Ended += removed
	for i := range s.accounts.From(1) {
		s.countInTeam(i, 1)
	}
	for i, p := range s.projects.From(1) {
		s.projectOf[p.Name] = i
	}
	for i, a := range s.apps.From(1) {
		s.appOf[appKey{a.Project, a.Name}] = i
	}
	for i, v := range s.versions.From(1) {
		s.versionOf[versionKey{s.apps.At(v.App).Project, v.Program, v.Meter}] = i
	}
}

// Enrol makes a host known, and its account when that is new. The certificate was verified before.
type Enrol struct {
	Request     `msgpack:"q"`
	Account     task.Key           `msgpack:"a"`
	AccountName string             `msgpack:"n"`
	HostName    string             `msgpack:"h"`
	Facts       protocol.HostFacts `msgpack:"f"`
	Referee     string             `msgpack:"r,omitempty"` // the project of the account's whose disputes the host settles

	Lender *Referral `msgpack:"l,omitempty"` // nil: its owner joined directly
}

// apply makes a host known. Enrolling again under the same account renews its name and facts; a key that belongs to one
// account never moves to another. Who names nothing any more has the names erased, that of the account, too.
func (c *Enrol) apply(s *State) Answer {
	project, err := s.Registry.refereeFor(c)
	if err != nil {
		return refusal(err)
	}
	if id, h, ok := s.Registry.Author(c.Request.Key); ok {
		if owner := s.Account(h.Account); owner.Key != c.Account {
			return refuse(hostOfOtherAccount, owner.Key)
		}
		if h.Referee != project {
			return refuse(refereeStatusFixed)
		}
		if !h.Folded {
			s.Registry.enrolAgain(id, c)
			return Answer{Existed: true}
		}
	}
	if _, ok := s.Registry.accountOf[c.Request.Key]; ok || c.Request.Key == c.Account {
		return refuse(hostKeyIsAccount)
	}
	if why := s.Registry.AccountBanned(c.Account, s.cluster.Now); why != nil {
		return refusal(why)
	}
	account := s.Registry.account(c.Account, c.AccountName)
	s.Boinc.adopt(account, s.Registry.addHost(c, account, project))
	s.Work.addHost()
	return Answer{}
}

// addHost records a new host. A referee joins those that its project's disputes wait for.
func (s *Registry) addHost(c *Enrol, account task.AccountID, referee task.ProjectID) task.HostID {
	id := pages.Append(&s.hosts, Host{
		Key: c.Request.Key, Account: account, Name: c.HostName,
		Created: s.cluster.Now, Seen: s.cluster.Now, Leapt: s.leapt(), Facts: c.Facts, Referee: referee,
	})
	if referee != 0 {
		p := s.projects.Edit(referee)
		p.Referees = append(slices.Clone(p.Referees[max(0, len(p.Referees)+1-mostReferees):]), id)
	}
	s.indexHost(id, s.hosts.At(id))
	s.setLender(id, c.Lender)
	return id
}

func (s *Registry) indexHost(id task.HostID, h *Host) {
	if h.Folded {
		s.folds[h.foldKey()] = id
	} else {
		s.hostOf[h.Key] = id
	}
	s.roster.enrol(id, h)
	s.holdings.file(h, s.cluster.today())
}

// enrolAgain renews a known host's name and facts.
func (s *Registry) enrolAgain(id task.HostID, c *Enrol) {
	h := s.hosts.Edit(id)
	h.Name = c.HostName
	s.setLender(id, c.Lender)
	s.setSeen(id, s.cluster.Now)
	if c.HostName == "" && c.AccountName == "" {
		s.eraseHostName(id)
		s.eraseName(h.Account)
	}
	s.setFacts(id, &c.Facts)
}

// recordContact records that a host called, and what it said about itself.
func (s *Registry) recordContact(id task.HostID, c *Exchange) {
	s.setSeen(id, s.cluster.Now)
	s.setClosed(id, c.Closing)
	if c.Facts != nil {
		s.setFacts(id, c.Facts)
		h := s.hosts.Edit(id)
		h.Network, h.Grams = c.Network, c.Grams
	}
}

// account is the account of a key, made when it is new.
func (s *Registry) account(key task.Key, name string) task.AccountID {
	if id, ok := s.accountOf[key]; ok {
		if a := s.accounts.At(id); a.Site != "" && name != "" && a.Name == nameless(key) { // it was trusted before it joined
			s.rename(id, name)
		}
		return id
	}
	id := pages.Append(&s.accounts, Account{Key: key, Name: cmp.Or(name, nameless(key)), Created: s.cluster.Now})
	s.accountOf[key] = id
	return id
}

// nameless is what an account is called that has no name.
func nameless(key task.Key) string { return fmt.Sprintf("account-%x", key[:4]) }

func (s *Registry) rename(id task.AccountID, name string) { s.accounts.Edit(id).Name = name }

// eraseName makes an account anonymous, and takes it off the list of volunteers.
func (s *Registry) eraseName(id task.AccountID) {
	s.rename(id, nameless(s.accounts.At(id).Key))
	s.setListing(id, "", "", "")
}

// eraseHostName replaces a host's name with the start of its key.
func (s *Registry) eraseHostName(id task.HostID) {
	h := s.hosts.Edit(id)
	h.Name = fmt.Sprintf("host-%x", h.Key[:4])
}

// Appear lists the sender among the volunteers, or takes it off the list.
type Appear struct {
	Request `msgpack:"q"`
	Name    string `msgpack:"n,omitempty"` // "": it is not listed any more
	Team    string `msgpack:"t,omitempty"` // its key; that of a new team must be a handle, unless TeamName is set

	TeamName string `msgpack:"T,omitempty"`
}

func (c *Appear) apply(s *State) Answer { return s.Registry.appear(c) }

// appear puts an account among the volunteers, or takes it off the list, its team included. Only an import lists an account
// without being asked.
func (s *Registry) appear(c *Appear) Answer {
	id, ok := s.accountOf[c.Request.Key]
	if !ok {
		return refuse(noAccountToList, c.Request.Key)
	}
	if why := s.AccountBanned(c.Request.Key, s.cluster.Now); why != nil && c.Name != "" {
		return refusal(why)
	}
	a := s.accounts.At(id)
	if c.Team != "" {
		if task.CheckHandle(c.Team) != nil && c.TeamName == "" && s.Team(c.Team) == nil {
			return refusal(badHandle(badTeamName, c.Team))
		}
		if c.Name == "" && (a.Listed != "" || a.Team != c.Team) { // an imported account may stay in its team
			return refuse(teamNeedsName, c.Team)
		}
	}
	if a.Listed == c.Name && a.Team == c.Team && (c.TeamName == "" || a.TeamName == c.TeamName) {
		return Answer{Existed: true}
	}
	s.setListing(id, c.Name, c.Team, c.TeamName)
	return Answer{}
}

// CreateProject makes a project, or describes one anew.
type CreateProject struct {
	Request     `msgpack:"q"`
	Name        string `msgpack:"n"`
	Description string `msgpack:"d"`
	AccountName string `msgpack:"a"`
	Describe    bool   `msgpack:"u,omitempty"` // a project of the sender's that is there gets the description, too
}

func (c *CreateProject) apply(s *State) Answer { return s.Registry.createProject(c) }

// createProject makes a project of the sender's. Making it again changes nothing but the description, where that is asked for;
// a name that is somebody else's is refused.
func (s *Registry) createProject(c *CreateProject) Answer {
	if task.CheckHandle(c.Name) != nil {
		return refusal(badHandle(badProjectName, c.Name))
	}
	if id, ok := s.projectOf[c.Name]; ok {
		p := s.projects.At(id)
		if s.accounts.At(p.Owner).Key != c.Request.Key {
			return refuse(projectNameTaken, c.Name)
		}
		if c.Describe && p.Description != c.Description {
			if _, err := s.ownProject(c.Request.Key, c.Name); err != nil { // who may not publish any more may not write here either
				return refusal(err)
			}
			s.projects.Edit(id).Description = c.Description
		}
		return Answer{Existed: true}
	}
	if why := s.AccountBanned(c.Request.Key, s.cluster.Now); why != nil {
		return refusal(why)
	}
	if !s.MayPublish(c.Request.Key) {
		return refuse(notListedPublisher, c.Request.Key)
	}
	if _, _, host := s.Author(c.Request.Key); host {
		return refuse(ownerIsHost, c.Request.Key)
	}
	owner := s.account(c.Request.Key, c.AccountName)
	id := pages.Append(&s.projects, Project{
		Name: c.Name, Description: c.Description, Owner: owner, Created: s.cluster.Now,
	})
	s.projectOf[c.Name] = id
	s.shares.countClass(id)
	return Answer{}
}

// Publish adds an app version. Its program was checked and its signature verified before.
type Publish struct {
	Request   `msgpack:"q"`
	Project   string      `msgpack:"p"`
	App       string      `msgpack:"a"`
	Program   task.Digest `msgpack:"m"`
	Meter     uint16      `msgpack:"v"`
	Size      uint64      `msgpack:"z"` // of the program, in bytes
	Signature []byte      `msgpack:"g,omitempty"`
	// Image marks a meter that older programs would announce as WebAssembly's.
	Image   bool `msgpack:"i,omitempty"`
	Private bool `msgpack:"P,omitempty" since:"4"`
}

func (c *Publish) apply(s *State) Answer { return s.Registry.publish(c) }

// publish adds a build of an app, and the app when it is new.
func (s *Registry) publish(c *Publish) Answer {
	project, err := s.ownProject(c.Request.Key, c.Project)
	if err != nil {
		return refusal(err)
	}
	if task.CheckHandle(c.App) != nil {
		return refusal(badHandle(badAppName, c.App))
	}
	appKey := appKey{project, c.App}
	app, ok := s.appOf[appKey]
	versionKey := versionKey{project, c.Program, c.Meter}
	if id, known := s.versionOf[versionKey]; known {
		// A job names a program, not an app: it must be clear which one it is.
		if of := s.versions.At(id).App; of != app {
			return refuse(publishedAsOtherApp, c.Program.Short(), s.apps.At(of).Name, c.Project)
		}
		if !c.Private {
			s.makePublic(id)
		}
		return Answer{Existed: true}
	}
	if !ok {
		app = pages.Append(&s.apps, App{Project: project, Name: c.App})
		s.appOf[appKey] = app
	}
	v := Version{App: app, Program: c.Program, Meter: c.Meter, Signature: c.Signature, Published: s.cluster.Now, Private: c.Private}
	if c.Private && s.cluster.Version >= 5 {
		v.Concealed, v.Size = true, c.Size
		s.announce(&v, v.Alias(), 0)
	} else {
		s.announce(&v, v.Program, c.Size)
	}
	s.versionOf[versionKey] = pages.Append(&s.versions, v)
	s.cluster.HasPrivate = s.cluster.HasPrivate || c.Private
	return Answer{}
}

// MaySubmit returns why a key may not submit to a project, or nil. Whether a ban holds, the caller's clock says better.
func (s *Registry) MaySubmit(key task.Key, project string) error {
	if _, why := s.publishesIn(key, project); why != nil {
		return why.Worded()
	}
	return nil
}

// ownProject is a project by name, if it is the key's, and the key may use it now.
func (s *Registry) ownProject(key task.Key, name string) (task.ProjectID, *Refusal) {
	if why := s.AccountBanned(key, s.cluster.Now); why != nil {
		return 0, why
	}
	return s.publishesIn(key, name)
}

func (s *Registry) publishesIn(key task.Key, name string) (task.ProjectID, *Refusal) {
	id, ok := s.projectOf[name]
	if !ok {
		return 0, because(noProjectToPublishIn, name)
	}
	if s.accounts.At(s.projects.At(id).Owner).Key != key {
		return 0, because(notYourProject, name)
	}
	if !s.MayPublish(key) {
		return 0, because(noLongerPublisher, key)
	}
	return id, nil
}
