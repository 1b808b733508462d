package httpapi

import (
	"cmp"
	"iter"
	"maps"
	"math"
	"net/http"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/web"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const atOnce = 256 // how many records of a long list are read at a time: no entry is applied while somebody reads

// scan calls fn for each record of a list that is ordered by number. It takes a new view for each atOnce records.
func scan[ID ~uint32, R any](s *Server, list func(*state.Registry, ID) iter.Seq2[ID, R], fn func(view, ID, R)) {
	for next := ID(1); next != 0; {
		s.view(func(v view) {
			from, n := next, 0
			next = 0
			for id, record := range list(&v.Registry, from) {
				n++
				if n > atOnce {
					next = id
					return
				}
				fn(v, id, record)
			}
		})
	}
}

// eachKind calls fn for each kind of active host. It takes a new view for each atOnce kinds.
func (s *Server) eachKind(fn func(*state.HostKind)) {
	for at, more := 0, true; more; {
		s.view(func(v view) {
			kinds := v.Registry.HostKinds()
			for end := min(at+atOnce, len(kinds)); at < end; at++ {
				fn(&kinds[at])
			}
			more = at < len(kinds)
		})
	}
}

// census is what jobs are told of the active machines that could compute them. One count serves all jobs and readers.
// Its numbers of accounts are exact up to task.MaxReplicate, since no job needs more.
type census struct {
	hosts    int                   // that had enrolled
	online   bool                  // a machine has called lately
	accounts []uint64              // how much memory each offers at most, ascending
	offers   []uint64              // how much memory machines offer, ascending
	aside    bool                  // of the machines that call none computes now
	waiting  [2]task.AccountID     // two whose jobs have tasks that nobody has; 0: there is none, or only one
	alike    map[task.Platform]int // how many accounts have machines of one class, where there are the most
}

const unsaid = math.MaxUint64 // the offer of a machine that does not say how much memory it has

func (c *census) roomy(memory uint64) int {
	less, _ := slices.BinarySearch(c.accounts, memory)
	return len(c.accounts) - less
}

// below is the most memory that a machine offers for which so much is too much; or 0.
func (c *census) below(memory uint64) uint64 {
	if less, _ := slices.BinarySearch(c.offers, memory); less > 0 {
		return c.offers[less-1]
	}
	return 0
}

func (c *census) othersWait(than task.AccountID) bool {
	return c.waiting[0] != 0 && c.waiting[0] != than || c.waiting[1] != 0
}

// census counts anew once a second at most, or when a sixteenth more have joined: a small cluster tells of each
// newcomer at once.
func (s *Server) census() *census {
	hosts := 0
	s.view(func(v view) { hosts = v.HostCount() })
	return s.counted.getUnless(func(last *census) bool { return hosts > last.hosts+last.hosts/16 }, func() *census { return s.count(hosts) })
}

func (s *Server) count(hosts int) *census {
	c := &census{hosts: hosts, alike: map[task.Platform]int{}}
	most, members := map[task.AccountID]uint64{}, map[task.Class]map[task.AccountID]bool{}
	s.eachKind(func(k *state.HostKind) {
		offer := cmp.Or(k.Memory, unsaid)
		c.offers = append(c.offers, offer)
		if members[k.Class] == nil {
			members[k.Class] = map[task.AccountID]bool{}
		}
		for _, account := range k.SomeAccounts(task.MaxReplicate) {
			most[account], members[k.Class][account] = max(most[account], offer), true
		}
	})
	c.aside = s.cfg.Dispatch.Aside()
	s.view(func(v view) {
		c.online = v.Registry.Online(v.Cluster().Now).Hosts > 0
		for _, n := range v.ActiveJobs() {
			j, _ := v.Job(n)
			st := v.Stage(v.CurrentStage(n))
			switch {
			case st.Cursor == st.Count || j.Account == c.waiting[0]:
			case c.waiting[0] == 0:
				c.waiting[0] = j.Account
			default:
				c.waiting[1] = j.Account
				return
			}
		}
	})
	c.accounts = slices.Sorted(maps.Values(most))
	slices.Sort(c.offers)
	for class, accounts := range members {
		c.alike[class.Platform] = max(c.alike[class.Platform], len(accounts))
	}
	return c
}

// hosts lists the machines that the reader may see: those of listed accounts, the reader's own, and all for an operator.
// Retired machines are left out unless the query has retired=1.
func (s *Server) hosts(r *http.Request) (any, error) {
	hosts, reader, retired := []protocol.HostView{}, s.reader(r), r.URL.Query().Get("retired") == "1"
	for some := range slices.Chunk(s.shownHosts(reader, retired), atOnce) {
		s.view(func(v view) {
			for _, id := range some {
				if v.shows(v.Host(id), reader) { // its owner may have left the list meanwhile
					hosts = append(hosts, v.hostFor(id, reader))
				}
			}
		})
	}
	return hosts, nil
}

// shownHosts returns the machines that the reader may see, in the order of enrolment.
func (s *Server) shownHosts(reader task.Key, retired bool) (ids []task.HostID) {
	add := func(v view, id task.HostID, _ *state.Host) {
		if retired || !v.Registry.Retired(id) {
			ids = append(ids, id)
		}
	}
	addAccount := func(v view, account task.AccountID, _ *state.Account) {
		for id, h := range v.Registry.HostsOf(account) {
			add(v, id, h)
		}
	}
	operator := false
	s.view(func(v view) {
		operator = !reader.IsZero() && v.Cluster().Role(reader) != protocol.RoleNone
		if account, ok := v.AccountByKey(reader); ok {
			addAccount(v, account, nil)
		}
		if id, h, ok := v.HostByKey(reader); ok {
			add(v, id, h)
		}
	})
	switch {
	case !operator:
		scan(s, (*state.Registry).ListedAccounts, addAccount)
	case retired:
		scan(s, (*state.Registry).AllHosts, add)
	default:
		scan(s, (*state.Registry).ActiveHosts, add)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func (v view) shows(h *state.Host, reader task.Key) bool {
	return v.Account(h.Account).Listed != "" || v.confides(h, reader)
}

// confides reports whether the reader is a machine itself, its owner or an operator.
func (v view) confides(h *state.Host, reader task.Key) bool {
	return !reader.IsZero() && (reader == v.Account(h.Account).Key || reader == h.Key || v.Cluster().Role(reader) != protocol.RoleNone)
}

// hostFor is as much of a machine as the reader may see.
func (v view) hostFor(id task.HostID, reader task.Key) protocol.HostView {
	h := v.Host(id)
	one := v.host(h)
	one.Retired = v.Registry.Retired(id)
	if !v.shows(h, reader) {
		return protocol.HostView{Host: h.Key, Valid: one.Valid, Wrong: one.Wrong, Credit: one.Credit}
	}
	if _, boinc := v.Boinc.ByID(h.Account); boinc && !v.confides(h, reader) {
		one.Name = "" // BOINC's client sends the name in the owner's network, without asking
	}
	return one
}

func (v view) host(h *state.Host) protocol.HostView {
	referee := ""
	if h.Referee != 0 {
		referee = v.Project(h.Referee).Name
	}
	return protocol.HostView{
		Host: h.Key, Name: h.Name, Account: v.Account(h.Account).Name, OS: h.Facts.OS, Arch: h.Facts.Arch,
		Cores: h.Facts.Cores, Seen: h.Seen, Valid: h.Valid, Wrong: h.Wrong, Credit: h.Earned, Referee: referee,
	}
}

// host tells whoever knows a machine's key what its results came to. Released attempts tell the same.
func (s *Server) host(r *http.Request) (any, error) {
	key, err := task.ParseKey(r.PathValue("key"))
	if err != nil {
		return nil, protocol.Refuse(protocol.CodeMalformed, "host: %v", err)
	}
	reader := s.reader(r)
	var one protocol.HostView
	s.view(func(v view) {
		id, _, ok := v.HostByKey(key)
		if !ok {
			err = protocol.Refuse(protocol.CodeNotFound, "no machine with the key %s is enrolled here", key)
			return
		}
		one = v.hostFor(id, reader)
	})
	return one, err
}

type volunteers struct {
	protocol.PeopleView
	systems []web.System
	spread  protocol.AnnouncedConcentration
}

func (s *Server) volunteers() volunteers {
	return s.people.get(func() (c volunteers) {
		c.PeopleView, c.systems = s.everybody()
		s.view(func(v view) { c.spread = v.Cluster().Spread })
		return c
	})
}

func (s *Server) everybody() (p protocol.PeopleView, systems []web.System) {
	accounts, teams, kinds := map[task.AccountID]*protocol.ListedAccount{}, map[string]*protocol.ListedTeam{}, map[string]*web.System{}
	s.view(func(v view) { p.Unlisted = v.Registry.HostCounts().Accounts })
	scan(s, (*state.Registry).ListedAccounts, func(v view, id task.AccountID, a *state.Account) {
		if c, ok := v.Registry.ContributionOf(id); ok {
			accounts[id] = &protocol.ListedAccount{Name: a.Listed, Team: a.Team, Machines: c.Hosts, Valid: c.Valid, Credit: c.Credit}
			p.Unlisted = max(p.Unlisted-min(c.Hosts, 1), 0)
		}
	})
	s.eachKind(func(k *state.HostKind) {
		name := systemName(k.Class.OS) + " " + k.Class.Arch
		if kinds[name] == nil {
			kinds[name] = &web.System{Name: name}
		}
		kinds[name].Machines += k.Hosts
		kinds[name].Cores += k.Cores
	})
	for _, a := range accounts {
		if a.Team == "" {
			continue
		}
		t := teams[a.Team]
		if t == nil {
			t = &protocol.ListedTeam{Team: a.Team}
			teams[a.Team] = t
		}
		t.Accounts++
		t.Machines += a.Machines
		t.Valid += a.Valid
		t.Credit += a.Credit
	}
	p.Accounts = first(protocol.MaxListed, accounts, func(a, b *protocol.ListedAccount) int {
		return cmp.Or(cmp.Compare(b.Credit, a.Credit), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Team, b.Team))
	})
	p.Teams = first(protocol.MaxListed, teams, func(a, b *protocol.ListedTeam) int {
		return cmp.Or(cmp.Compare(b.Credit, a.Credit), cmp.Compare(a.Team, b.Team))
	})
	return p, first(maxPeople, kinds, func(a, b *web.System) int {
		return cmp.Or(cmp.Compare(b.Machines, a.Machines), cmp.Compare(a.Name, b.Name))
	})
}

// first are the first values of a map in an order, at most so many.
func first[K comparable, V any](most int, all map[K]*V, order func(a, b *V) int) []V {
	out := make([]V, 0, min(len(all), most))
	for _, v := range slices.SortedFunc(maps.Values(all), order)[:cap(out)] {
		out = append(out, *v)
	}
	return out
}

func systemName(os string) string {
	if name, ok := map[string]string{"linux": "Linux", "darwin": "macOS", "windows": "Windows", "freebsd": "FreeBSD", "js": "Browser tab"}[os]; ok {
		return name
	}
	return os
}
