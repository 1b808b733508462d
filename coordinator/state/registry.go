package state

import (
	"fmt"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Registry are those who take part, with their machines, projects and programs.
type Registry struct {
	cluster  *Cluster
	log      *Log
	shares   *Shares
	accounts pages.Table[task.AccountID, Account]
	hosts    pages.Table[task.HostID, Host]
	projects pages.Table[task.ProjectID, Project]
	apps     pages.Table[task.AppID, App]
	versions pages.Table[task.VersionID, Version]

	accountOf map[task.Key]task.AccountID
	hostOf    map[task.Key]task.HostID
	projectOf map[string]task.ProjectID
	appOf     map[appKey]task.AppID
	versionOf map[versionKey]task.VersionID
	roster    roster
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

func newRegistry(c *Cluster, l *Log, s *Shares) Registry {
	return Registry{
		cluster: c, log: l, shares: s, accountOf: map[task.Key]task.AccountID{}, hostOf: map[task.Key]task.HostID{},
		projectOf: map[string]task.ProjectID{}, appOf: map[appKey]task.AppID{}, versionOf: map[versionKey]task.VersionID{}, roster: newRoster(),
	}
}

func (s *Registry) rebuild() {
	s.age()
	for i, a := range s.accounts.From(1) {
		s.accountOf[a.Key] = i
		s.roster.listed.Put(i, a.Listed != "")
	}
	for i, h := range s.hosts.From(1) {
		s.hostOf[h.Key] = i
		s.roster.enrol(i, h)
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
}

// apply makes a host known. Enrolling again under the same account renews its name and facts; a key that belongs to one
// account never moves to another. Who names nothing any more has the names erased, that of the account, too.
func (c *Enrol) apply(s *State) Answer {
	project, err := s.Registry.refereeFor(c)
	if err != nil {
		return refusal(err)
	}
	if id, ok := s.Registry.hostOf[c.Request.Key]; ok {
		h := s.Registry.hosts.Edit(id)
		if owner := s.Registry.accounts.At(h.Account); owner.Key != c.Account {
			return refusal(protocol.Refuse(protocol.CodeConflict, "this host is enrolled under another account (%s); use a new data folder for this one", owner.Key))
		}
		if h.Referee != project {
			return refusal(protocol.Refuse(protocol.CodeConflict, "this host is enrolled already, and a referee is one from the beginning, and for one project; use a new data folder for this one"))
		}
		h.Name = c.HostName
		s.Registry.setSeen(id, s.cluster.Now)
		if c.HostName == "" && c.AccountName == "" {
			h.Name = namelessHost(h.Key)
			s.Registry.accounts.Edit(h.Account).Name = nameless(c.Account)
			s.Registry.setListing(h.Account, "", "")
		}
		s.Registry.setFacts(id, &c.Facts)
		return Answer{Existed: true}
	}
	if _, ok := s.Registry.accountOf[c.Request.Key]; ok || c.Request.Key == c.Account {
		return refusal(protocol.Refuse(protocol.CodeConflict, "a host needs a key of its own, this one is an account's"))
	}
	if why := s.Registry.AccountBanned(c.Account, s.cluster.Now); why != nil {
		return refusal(why)
	}
	account := s.Registry.account(c.Account, c.AccountName)
	id := s.Registry.hosts.Append(Host{
		Key: c.Request.Key, Account: account, Name: c.HostName,
		Created: s.cluster.Now, Seen: s.cluster.Now, Leapt: s.Registry.leapt(), Facts: c.Facts, Referee: project,
	})
	if project != 0 {
		s.Registry.addReferee(project, id)
	}
	s.Registry.hostOf[c.Request.Key] = id
	s.Registry.roster.enrol(id, s.Registry.hosts.At(id))
	s.Boinc.adopt(account, id)
	s.Work.held = append(s.Work.held, nil)
	s.Shares.holdings.file(s.Registry.hosts.At(id), s.Shares.today())
	return Answer{}
}

// account is the account of a key, made when it is new.
func (s *Registry) account(key task.Key, name string) task.AccountID {
	if id, ok := s.accountOf[key]; ok {
		return id
	}
	return s.newAccount(key, name)
}

// nameless is what an account is called that has no name.
func nameless(key task.Key) string { return fmt.Sprintf("account-%x", key[:4]) }

func namelessHost(key task.Key) string { return fmt.Sprintf("host-%x", key[:4]) }

func (s *Registry) newAccount(key task.Key, name string) task.AccountID {
	if name == "" {
		name = nameless(key)
	}
	id := s.accounts.Append(Account{Key: key, Name: name, Created: s.cluster.Now})
	s.accountOf[key] = id
	return id
}

// Appear lists the sender among the volunteers, or takes it off the list.
type Appear struct {
	Request `msgpack:"q"`
	Name    string `msgpack:"n,omitempty"` // "": it is not listed any more
	Team    string `msgpack:"t,omitempty"`
}

// apply puts an account among the volunteers, or takes it off the list, its team included. Nobody is listed who did not
// ask for it.
func (c *Appear) apply(s *State) Answer {
	id, ok := s.Registry.accountOf[c.Request.Key]
	if !ok {
		return refusal(protocol.Refuse(protocol.CodeUnknownKey, "account %s is not known here; it is once it has a machine or a project", c.Request.Key))
	}
	if why := s.Registry.AccountBanned(c.Request.Key, s.cluster.Now); why != nil && c.Name != "" {
		return refusal(why)
	}
	if c.Team != "" {
		if err := task.CheckHandle(c.Team); err != nil {
			return refusal(protocol.Refuse(protocol.CodeInvalid, "team: %v", err))
		}
		if c.Name == "" {
			return refusal(protocol.Refuse(protocol.CodeInvalid, "the team %s cannot list an account without a name", c.Team))
		}
	}
	if a := s.Registry.accounts.At(id); a.Listed == c.Name && a.Team == c.Team {
		return Answer{Existed: true}
	}
	s.Registry.setListing(id, c.Name, c.Team)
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

// apply makes a project of the sender's. Making it again changes nothing but the description, where that is asked for;
// a name that is somebody else's is refused.
func (c *CreateProject) apply(s *State) Answer {
	if err := task.CheckHandle(c.Name); err != nil {
		return refusal(protocol.Refuse(protocol.CodeInvalid, "project: %v", err))
	}
	if id, ok := s.Registry.projectOf[c.Name]; ok {
		p := s.Registry.projects.At(id)
		if s.Registry.accounts.At(p.Owner).Key != c.Request.Key {
			return refusal(protocol.Refuse(protocol.CodeConflict, "the project %q belongs to another account; choose another name", c.Name))
		}
		if c.Describe && p.Description != c.Description {
			if _, err := s.Registry.ownProject(c.Request.Key, c.Name); err != nil { // who may not publish any more may not write here either
				return refusal(err)
			}
			s.Registry.projects.Edit(id).Description = c.Description
		}
		return Answer{Existed: true}
	}
	if why := s.Registry.AccountBanned(c.Request.Key, s.cluster.Now); why != nil {
		return refusal(why)
	}
	if !s.Registry.mayPublish(c.Request.Key) {
		return refusal(protocol.Refuse(protocol.CodeNotAllowed, "this cluster lists who may publish, and account %s is not on the list; ask its operator", c.Request.Key))
	}
	if _, host := s.Registry.hostOf[c.Request.Key]; host {
		return refusal(protocol.Refuse(protocol.CodeConflict, "key %s is a host's; a project belongs to an account, which has a key of its own", c.Request.Key))
	}
	owner := s.Registry.account(c.Request.Key, c.AccountName)
	id := s.Registry.projects.Append(Project{
		Name: c.Name, Description: c.Description, Owner: owner, Created: s.cluster.Now,
	})
	s.Registry.projectOf[c.Name] = id
	s.Work.projectOpen = append(s.Work.projectOpen, 0)
	s.Shares.countClass(id)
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
	Image bool `msgpack:"i,omitempty" since:"2"`
}

// apply adds a build of an app, and the app when it is new.
func (c *Publish) apply(s *State) Answer {
	project, err := s.Registry.ownProject(c.Request.Key, c.Project)
	if err != nil {
		return refusal(err)
	}
	if err := task.CheckHandle(c.App); err != nil {
		return refusal(protocol.Refuse(protocol.CodeInvalid, "app: %v", err))
	}
	appKey := appKey{project, c.App}
	app, ok := s.Registry.appOf[appKey]
	versionKey := versionKey{project, c.Program, c.Meter}
	if id, known := s.Registry.versionOf[versionKey]; known {
		// A job names a program, not an app: it must be clear which one it is.
		if of := s.Registry.versions.At(id).App; of != app {
			return refusal(protocol.Refuse(protocol.CodeConflict, "the program %s is published as app %q of project %q already; publish it under that name", c.Program.Short(), s.Registry.apps.At(of).Name, c.Project))
		}
		return Answer{Existed: true}
	}
	if !ok {
		app = s.Registry.apps.Append(App{Project: project, Name: c.App})
		s.Registry.appOf[appKey] = app
	}
	s.Registry.versionOf[versionKey] = s.Registry.versions.Append(Version{
		App: app, Program: c.Program, Meter: c.Meter, Signature: c.Signature, Published: s.cluster.Now,
	})
	s.Registry.announceVersion(c)
	return Answer{}
}

// MaySubmit returns why a key may not submit to a project, or nil. Whether a ban holds, the caller's clock says better.
func (s *Registry) MaySubmit(key task.Key, project string) error {
	if _, refuse := s.publishesIn(key, project); refuse != nil {
		return refuse
	}
	return nil
}

// ownProject is a project by name, if it is the key's, and the key may use it now.
func (s *Registry) ownProject(key task.Key, name string) (task.ProjectID, *protocol.Error) {
	if why := s.AccountBanned(key, s.cluster.Now); why != nil {
		return 0, why
	}
	return s.publishesIn(key, name)
}

func (s *Registry) publishesIn(key task.Key, name string) (task.ProjectID, *protocol.Error) {
	id, ok := s.projectOf[name]
	if !ok {
		return 0, protocol.Refuse(protocol.CodeNotFound, "there is no project %q; create it first", name)
	}
	if s.accounts.At(s.projects.At(id).Owner).Key != key {
		return 0, protocol.Refuse(protocol.CodeNotAllowed, "the project %q belongs to another account", name)
	}
	if !s.mayPublish(key) {
		return 0, protocol.Refuse(protocol.CodeNotAllowed, "account %s may no longer publish in this cluster; ask its operator", key)
	}
	return id, nil
}
