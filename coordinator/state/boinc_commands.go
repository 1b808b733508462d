package state

import (
	"cmp"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
)

// These commands are not numbered: BOINC's requests have no sessions. Each says what is to be, so it does no harm
// twice. The coordinator that proposes one has seen the account's authenticator, and checked the names.

// MaxBoincAllowed is how many projects an account may allow: as many as an exchange may name.
const MaxBoincAllowed = 1024

// BoincConsent is a choice among the projects.
type BoincConsent struct {
	Allow []task.ProjectID `msgpack:"p,omitempty"` // rising
	Asked task.ProjectID   `msgpack:"q,omitempty"` // the last one that was shown
	// Trusted are those of Allow whose own programs may run outside the sandbox. See task.BOINCApp.
	Trusted []task.ProjectID `msgpack:"t,omitempty" since:"4"`
}

func (s *Boinc) mayAllow(c *BoincConsent) bool {
	if len(c.Trusted) > len(c.Allow) || slices.ContainsFunc(c.Trusted, func(id task.ProjectID) bool { return !slices.Contains(c.Allow, id) }) {
		return false
	}
	before := task.ProjectID(0)
	for _, id := range c.Allow {
		if id <= before {
			return false
		}
		before = id
	}
	return before <= c.Asked && c.Asked <= s.LastProject() && len(c.Allow) <= MaxBoincAllowed
}

// CreateBoincAccount makes an account for BOINC's clients.
type CreateBoincAccount struct {
	Key          task.Key     `msgpack:"k"` // of Authenticator.AccountKey
	Name         string       `msgpack:"n,omitempty"`
	Login        BoincLogin   `msgpack:"l"`
	Consent      BoincConsent `msgpack:"p"`
	CrossProject BoincHash    `msgpack:"c"`
	Public       BoincHash    `msgpack:"e"`
}

func (c *CreateBoincAccount) apply(s *State) Answer { return s.Boinc.create(c) }

// create makes the account, unless its address has one: then that one stays as it is, and the answer says Existed.
func (s *Boinc) create(c *CreateBoincAccount) Answer {
	if _, ok := s.byEmail[c.Login.Email]; ok {
		return Answer{Existed: true}
	}
	if s.registry.knows(c.Key) {
		return refuse(keyInUse, c.Key)
	}
	if !s.mayAllow(&c.Consent) {
		return refuse(badBoincConsent, MaxBoincAllowed)
	}
	id := s.registry.account(c.Key, c.Name)
	place := pages.Append(&s.accounts, BoincAccount{
		Account: id, Login: c.Login, Allow: slices.Clone(c.Consent.Allow), Asked: c.Consent.Asked, Trusted: slices.Clone(c.Consent.Trusted),
		CrossProject: c.CrossProject, Public: c.Public,
	})
	s.placeOf[id], s.byEmail[c.Login.Email] = place, place
	return Answer{}
}

// ChangeBoincAccount changes what it has a value for, all or nothing.
type ChangeBoincAccount struct {
	Key          task.Key      `msgpack:"k"`
	Name         string        `msgpack:"n,omitempty"`
	Listing      *BoincListing `msgpack:"l,omitempty"`
	Consent      *BoincConsent `msgpack:"p,omitempty"`
	CrossProject BoincHash     `msgpack:"c"`
	Public       BoincHash     `msgpack:"e"`
}

// BoincListing says whether an account is among the volunteers under its name, and in the statistics.
type BoincListing struct {
	Listed bool   `msgpack:"l,omitempty"`
	Team   string `msgpack:"t,omitempty"` // only if it is, or was imported with that team

	TeamName string `msgpack:"T,omitempty"` // see Appear
}

func (c *ChangeBoincAccount) apply(s *State) Answer { return s.Boinc.change(c) }

func (s *Boinc) change(c *ChangeBoincAccount) Answer {
	was, ok := s.ByKey(c.Key)
	if !ok {
		return refuse(noBoincAccount)
	}
	if c.Consent != nil && !s.mayAllow(c.Consent) {
		return refuse(badBoincConsent, MaxBoincAllowed)
	}
	if why := c.appear(s.registry, was.Account); why != nil {
		return refusal(why)
	}
	b := s.accounts.Edit(s.placeOf[was.Account])
	if c.Consent != nil {
		b.Allow, b.Asked, b.Trusted = slices.Clone(c.Consent.Allow), c.Consent.Asked, slices.Clone(c.Consent.Trusted)
	}
	b.CrossProject = cmp.Or(c.CrossProject, b.CrossProject)
	b.Public = cmp.Or(c.Public, b.Public)
	return Answer{}
}

// appear changes name and listing, by the rules that hold for every account.
func (c *ChangeBoincAccount) appear(r *Registry, id task.AccountID) *Refusal {
	a := r.accounts.At(id)
	name, listing := cmp.Or(c.Name, a.Name), BoincListing{Listed: a.Listed != "", Team: a.Team}
	if c.Listing != nil {
		listing = *c.Listing
	}
	appear := Appear{Request: Request{Key: c.Key}, Team: listing.Team, TeamName: listing.TeamName}
	if listing.Listed {
		appear.Name = name
	}
	if why := r.appear(&appear).Refusal; why != nil {
		return why
	}
	r.rename(id, name)
	return nil
}

// SetBoincLogin gives an account another password, or email address. Its authenticator stays.
type SetBoincLogin struct {
	Key    task.Key   `msgpack:"k"`
	Login  BoincLogin `msgpack:"l"`
	Public BoincHash  `msgpack:"e"` // zero: it stays
}

func (c *SetBoincLogin) apply(s *State) Answer { return s.Boinc.setLogin(c) }

func (s *Boinc) setLogin(c *SetBoincLogin) Answer {
	was, ok := s.ByKey(c.Key)
	if !ok {
		return refuse(noBoincAccount)
	}
	place := s.placeOf[was.Account]
	if other, ok := s.byEmail[c.Login.Email]; ok && other != place {
		return refuse(emailInUse)
	}
	b := s.accounts.Edit(place)
	delete(s.byEmail, b.Login.Email)
	b.Login, s.byEmail[c.Login.Email] = c.Login, place
	b.Public = cmp.Or(c.Public, b.Public)
	return Answer{}
}

// CloseBoincAccount erases what says whose an account was. Its credit and a ban stay, without a name.
type CloseBoincAccount struct {
	Key task.Key `msgpack:"k"`
}

func (c *CloseBoincAccount) apply(s *State) Answer { return s.Boinc.close(c) }

// close also gives the tasks that its hosts hold to others: they cannot report them any more.
func (s *Boinc) close(c *CloseBoincAccount) Answer {
	id := s.registry.accountOf[c.Key]
	place, ok := s.placeOf[id]
	if !ok {
		return refuse(noBoincAccount)
	}
	if s.accounts.At(place).Closed {
		return Answer{Existed: true}
	}
	b := s.accounts.Edit(place)
	delete(s.byEmail, b.Login.Email)
	delete(s.old.accounts, b.Imported.ID)
	*b = BoincAccount{Account: id, Closed: true, Imported: Imported{Total: b.Imported.Total}}
	s.registry.eraseName(id)
	s.Hosts(id, func(host task.HostID, _ BoincCredit) {
		s.registry.eraseHostName(host)
		s.work.dropAttempts(host)
	})
	return Answer{}
}
