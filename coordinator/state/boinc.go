package state

import (
	"errors"
	"maps"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// Boinc is what the cluster keeps for accounts whose machines run BOINC's client, beyond what every account has. Such
// a client cannot keep its owner's choices, so they are here.
type Boinc struct {
	cluster  *Cluster
	registry *Registry
	work     *Work
	accounts pages.Table[uint32, BoincAccount]
	hosts    pages.Table[uint32, BoincHost]
	oldTeams pages.Table[uint32, ImportedTeam]
	oldHosts pages.Table[uint32, ImportedHost]

	placeOf map[task.AccountID]uint32
	byEmail map[BoincHash]uint32
	hostsOf map[task.AccountID][]uint32 // places in hosts, rising
	old     importIndex
}

// BoincHash is 16 bytes that BOINC writes as 32 hex digits: an MD5, or a random id.
type BoincHash = [16]byte

// BoincAccount is the BOINC side of an Account, which has its name, its team and whether it is listed.
type BoincAccount struct {
	Account task.AccountID   `msgpack:"a"`
	Login   BoincLogin       `msgpack:"l"`
	Allow   []task.ProjectID `msgpack:"p,omitempty"` // what its owner allows (V2), rising
	Asked   task.ProjectID   `msgpack:"q,omitempty"` // the last project that its owner was shown; later ones wait for a yes
	// CrossProject is the id on which a person's clients agree across projects. Public is the one that statistics sites
	// get: the MD5 of that id and the email address, so it can be renewed only when somebody logs in.
	CrossProject BoincHash `msgpack:"c"`
	Public       BoincHash `msgpack:"e"`
	Closed       bool      `msgpack:"x,omitempty"` // its owner has left, and all else here is erased, except Imported.Total

	Imported   Imported `msgpack:"i,omitempty" since:"4"`
	HidesHosts bool     `msgpack:"h,omitempty" since:"4"` // its owner chose that on the old server

	Trusted []task.ProjectID `msgpack:"t,omitempty" since:"4"` // see BoincConsent
}

// BoincLogin is how an email address and a password lead to an authenticator. None of the three can be read from it.
type BoincLogin struct {
	Email  BoincHash `msgpack:"e"` // MD5 of the address in lower case, which clients know as email_hash
	Salt   [16]byte  `msgpack:"s"`
	Sealed [16]byte  `msgpack:"k"` // the authenticator, XOR a slow hash of the password's hash and Salt

	// These are set only in an imported login, so they last until the password changes.
	Cost    uint8       `msgpack:"c,omitempty" since:"4"` // the slow hash is bcrypt with this cost, instead of Argon2id
	WeakKey task.Digest `msgpack:"w,omitempty" since:"4"` // a hash of the old server's weak account key
}

// BoincHost is the recent credit of a host of such an account.
type BoincHost struct {
	Host    task.HostID `msgpack:"h"`
	Day     int64       `msgpack:"d"` // the present one, the same for all
	Counted int64       `msgpack:"c"` // Host.Earned when it began
	Average int64       `msgpack:"v"` // credit a day until then
}

func (s *Boinc) rebuild() {
	s.placeOf, s.byEmail, s.hostsOf = map[task.AccountID]uint32{}, map[BoincHash]uint32{}, map[task.AccountID][]uint32{}
	for i, b := range s.accounts.From(0) {
		s.placeOf[b.Account] = i
		if !b.Closed {
			s.byEmail[b.Login.Email] = i
		}
	}
	for i, h := range s.hosts.From(0) {
		account := s.registry.hosts.At(h.Host).Account
		s.hostsOf[account] = append(s.hostsOf[account], i)
	}
	s.indexImports()
}

// ByKey is the BOINC account with a key, unless it was closed.
func (s *Boinc) ByKey(key task.Key) (*BoincAccount, bool) { return s.ByID(s.registry.accountOf[key]) }

// ByID is the BOINC side of an account, unless it was closed.
func (s *Boinc) ByID(id task.AccountID) (*BoincAccount, bool) {
	i, ok := s.placeOf[id]
	if !ok || s.accounts.At(i).Closed {
		return nil, false
	}
	return s.accounts.At(i), true
}

// ByEmail is the account of an address (BoincLogin.Email).
func (s *Boinc) ByEmail(email BoincHash) (*BoincAccount, bool) {
	i, ok := s.byEmail[email]
	if !ok {
		return nil, false
	}
	return s.accounts.At(i), true
}

// Names returns the names of some projects, as protocol.Exchange wants them.
func (s *Boinc) Names(projects []task.ProjectID) []string {
	names := make([]string, len(projects))
	for i, id := range projects {
		names[i] = s.registry.projects.At(id).Name
	}
	return names
}

// LastProject is the project that was made last; 0: there is none. Those after BoincAccount.Asked wait for a yes.
func (s *Boinc) LastProject() task.ProjectID { return s.registry.projects.Len() - 1 }

// BoincCredit is credit as BOINC shows it, in Sheaf's unit.
type BoincCredit struct {
	Total  int64 // earned
	Recent int64 // a day, on an average in which a day counts half after a week
}

// Add counts another's in.
func (c *BoincCredit) Add(other BoincCredit) {
	c.Total, c.Recent = c.Total+other.Total, c.Recent+other.Recent
}

// Hosts calls fn for each host of an account, the oldest first.
func (s *Boinc) Hosts(account task.AccountID, fn func(task.HostID, BoincCredit)) {
	for _, i := range s.hostsOf[account] {
		h := s.hosts.At(i)
		fn(h.Host, s.credit(h))
	}
}

// Credit is that of all hosts of an account.
func (s *Boinc) Credit(account task.AccountID) (sum BoincCredit) {
	s.Hosts(account, func(_ task.HostID, c BoincCredit) { sum.Add(c) })
	return sum
}

// HostCredit is that of one host of a BOINC account.
func (s *Boinc) HostCredit(id task.HostID) BoincCredit {
	places := s.hostsOf[s.registry.hosts.At(id).Account]
	i, ok := slices.BinarySearchFunc(places, id, func(place uint32, id task.HostID) int { return int(s.hosts.At(place).Host) - int(id) })
	if !ok {
		return BoincCredit{}
	}
	return s.credit(s.hosts.At(places[i]))
}

// dayWeight is what one day weighs in a recent average, in 10,000: 1 − 2^(−1/7).
const dayWeight = 943

func (s *Boinc) credit(h *BoincHost) BoincCredit {
	earned := s.registry.hosts.At(h.Host).Earned
	return BoincCredit{Total: earned, Recent: h.Average + max(0, earned-h.Counted)*dayWeight/10_000}
}

func (s *Boinc) today() int64 { return int64(s.cluster.Now / charter.Day) }

// turnDay lets the recent averages fade, once a day. What was earned on the day that ends has not faded yet.
func (s *Boinc) turnDay() {
	if s.hosts.Len() == 0 || s.hosts.At(0).Day == s.today() {
		return
	}
	for i := range s.hosts.Len() {
		h := s.hosts.Edit(i)
		now := s.credit(h)
		h.Counted, h.Average = now.Total, now.Recent
		for ; h.Day < s.today() && h.Average > 0; h.Day++ {
			h.Average = h.Average * (10_000 - dayWeight) / 10_000
		}
		h.Day = s.today()
	}
}

// adopt notes a new host, if its account is one of these.
func (s *Boinc) adopt(account task.AccountID, host task.HostID) {
	if _, ok := s.placeOf[account]; ok {
		s.hostsOf[account] = append(s.hostsOf[account], pages.Append(&s.hosts, BoincHost{Host: host, Day: s.today()}))
	}
}

func (s *Boinc) fits() error {
	r := s.registry
	for _, b := range s.accounts.From(0) {
		if !r.accounts.Names(b.Account) || b.Asked > s.LastProject() || slices.ContainsFunc(b.Allow, func(p task.ProjectID) bool { return !r.projects.Names(p) }) {
			return errors.New("a BOINC account refers to a missing record")
		}
	}
	for _, h := range s.hosts.From(0) {
		if !r.hosts.Names(h.Host) {
			return errors.New("a BOINC host refers to a missing record")
		}
	}
	return nil
}

// boinc: an address has one account, nobody allows what they were not shown (V2), a closed account keeps nothing, and
// each host of these accounts has its average.
func (c *checker) boinc() {
	s, hosts := &c.s.Boinc, uint32(0)
	for i, b := range s.accounts.From(0) {
		c.expect(s.placeOf[b.Account] == i, "account %d has two BOINC account records", b.Account)
		c.expect(s.mayAllow(&BoincConsent{Allow: b.Allow, Asked: b.Asked, Trusted: b.Trusted}), "V2: account %d allows the projects %v, but was shown only %d projects", b.Account, b.Allow, b.Asked)
		if b.Closed {
			c.expect(b.Login == BoincLogin{} && len(b.Allow) == 0 && b.Public == BoincHash{}, "account %d is closed, but was not erased", b.Account)
		} else {
			c.expect(s.byEmail[b.Login.Email] == i, "account %d shares its email address", b.Account)
		}
	}
	for _, h := range s.registry.hosts.From(1) {
		if _, ok := s.placeOf[h.Account]; ok {
			hosts++
		}
	}
	c.expect(hosts == s.hosts.Len(), "BOINC accounts have %d hosts, but %d credit averages", hosts, s.hosts.Len())
	c.expect(len(s.old.teams) == len(s.old.teamByKey) && len(s.old.teams) == int(s.oldTeams.Len()), "imported teams share an ID or a key")
	c.expect(len(s.old.hosts) == len(s.old.hostByKey) && len(s.old.hosts) == int(s.oldHosts.Len()), "imported hosts share an ID or a key")
	for _, h := range s.hosts.From(0) {
		c.expect(h.Day == s.today() && h.Average >= 0, "host %d has an invalid average credit of %d on day %d", h.Host, h.Average, h.Day)
	}
}

// sameIndex reports whether another one finds the same records.
func (s *Boinc) sameIndex(other *Boinc) bool {
	return maps.Equal(s.placeOf, other.placeOf) && maps.Equal(s.byEmail, other.byEmail) && maps.EqualFunc(s.hostsOf, other.hostsOf, slices.Equal) &&
		s.old.equal(&other.old)
}
