package httpapi

import (
	"cmp"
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

func (s *Server) eachHost(fn func(view, *state.Host)) {
	for id, more := task.HostID(1), true; more; {
		s.view(func(v view) {
			last := task.HostID(v.HostCount())
			for end := min(last, id+atOnce-1); id <= end; id++ {
				fn(v, v.Host(id))
			}
			more = id <= last
		})
	}
}

// computes reports whether a machine computes for others: it is no referee, and its owner has not left for good.
func computes(h *state.Host) bool { return h.Referee == 0 && h.Facts.OS != "" }

// census is what jobs are told of the machines that could compute them. One count serves all jobs and readers.
type census struct {
	hosts    int                   // that had enrolled
	seen     task.Millis           // when the latest machine called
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

func (s *Server) count(about int) *census {
	c := &census{alike: map[task.Platform]int{}, offers: make([]uint64, 0, about)}
	most := make(map[task.AccountID]uint64, about)
	classes, members := map[task.Class]uint32{}, make([]uint64, 0, about) // a class's number, and an account's
	s.eachHost(func(_ view, h *state.Host) {
		c.hosts++
		if !computes(h) {
			return
		}
		c.seen = max(c.seen, h.Seen)
		offer := h.Facts.Memory
		if offer == 0 {
			offer = unsaid
		}
		c.offers = append(c.offers, offer)
		most[h.Account] = max(most[h.Account], offer)
		class, ok := classes[h.Facts.Class()]
		if !ok {
			class = uint32(len(classes))
			classes[h.Facts.Class()] = class
		}
		members = append(members, uint64(class)<<32|uint64(h.Account))
	})
	c.aside = s.cfg.Dispatch.Aside()
	s.view(func(v view) {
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
	for _, offer := range most {
		c.accounts = append(c.accounts, offer)
	}
	slices.Sort(c.accounts)
	slices.Sort(c.offers)
	slices.Sort(members)
	sizes := make([]int, len(classes))
	for _, m := range slices.Compact(members) {
		sizes[m>>32]++
	}
	for class, number := range classes {
		c.alike[class.Platform] = max(c.alike[class.Platform], sizes[number])
	}
	return c
}

// hosts lists the machines that the reader may see: those of listed accounts, his own, and all for the operator.
func (s *Server) hosts(r *http.Request) (any, error) {
	hosts, reader := []protocol.HostView{}, s.reader(r)
	s.eachHost(func(v view, h *state.Host) {
		if v.shows(h, reader) {
			hosts = append(hosts, v.hostFor(h, reader))
		}
	})
	return hosts, nil
}

func (v view) shows(h *state.Host, reader task.Key) bool {
	return v.Account(h.Account).Listed != "" || v.confides(h, reader)
}

// confides reports whether the reader is a machine itself, its owner or an operator.
func (v view) confides(h *state.Host, reader task.Key) bool {
	return !reader.IsZero() && (reader == v.Account(h.Account).Key || reader == h.Key || v.Cluster().Role(reader) != protocol.RoleNone)
}

// hostFor is as much of a machine as the reader may see.
func (v view) hostFor(h *state.Host, reader task.Key) protocol.HostView {
	one := v.host(h)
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
		_, h, ok := v.HostByKey(key)
		if !ok {
			err = protocol.Refuse(protocol.CodeNotFound, "no machine with the key %s is enrolled here", key)
			return
		}
		one = v.hostFor(h, reader)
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
	s.eachHost(func(v view, h *state.Host) {
		if h.Referee != 0 {
			return
		}
		a := accounts[h.Account]
		if a == nil {
			owner := v.Account(h.Account)
			a = &protocol.ListedAccount{Name: owner.Listed, Team: owner.Team}
			accounts[h.Account] = a
		}
		a.Valid += h.Valid
		a.Credit += h.Earned
		if !computes(h) {
			return
		}
		a.Machines++
		kind := systemName(h.Facts.OS) + " " + h.Facts.Arch
		if kinds[kind] == nil {
			kinds[kind] = &web.System{Name: kind}
		}
		kinds[kind].Machines++
		kinds[kind].Cores += int(h.Facts.Cores)
	})
	maps.DeleteFunc(accounts, func(_ task.AccountID, a *protocol.ListedAccount) bool {
		if a.Name == "" {
			p.Unlisted += min(a.Machines, 1)
		}
		return a.Name == ""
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
