package views

import (
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Hosts returns the machines that the reader may see: those of listed accounts, the reader's own, and all machines for
// an operator. Retired machines are included only on request.
func (s *Reader) Hosts(reader task.Key, retired bool) []protocol.HostView {
	hosts := []protocol.HostView{}
	for some := range slices.Chunk(s.shownHosts(reader, retired), perView) {
		s.Node.View(func(v *state.State) {
			for _, id := range some {
				if h := v.Host(id); h.Account != 0 && shows(v, h, reader) { // it may have been folded or unlisted meanwhile
					hosts = append(hosts, hostFor(v, id, reader))
				}
			}
		})
	}
	return hosts
}

// shownHosts returns the machines that the reader may see, in the order of enrolment.
func (s *Reader) shownHosts(reader task.Key, retired bool) (ids []task.HostID) {
	add := func(v *state.State, id task.HostID, _ *state.Host) {
		if retired || !v.Registry.Retired(id) {
			ids = append(ids, id)
		}
	}
	addAccount := func(v *state.State, account task.AccountID, _ *state.Account) {
		for id, h := range v.Registry.HostsOf(account) {
			add(v, id, h)
		}
	}
	operator := false
	s.Node.View(func(v *state.State) {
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
		Scan(s, (*state.Registry).ListedAccounts, addAccount)
	case retired:
		Scan(s, (*state.Registry).AllHosts, add)
	default:
		Scan(s, (*state.Registry).ActiveHosts, add)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func shows(v *state.State, h *state.Host, reader task.Key) bool {
	b, boinc := v.Boinc.ByID(h.Account)
	return v.Account(h.Account).Listed != "" && (!boinc || !b.HidesHosts) || confides(v, h, reader)
}

// confides reports whether the reader is a machine itself, its owner or an operator.
func confides(v *state.State, h *state.Host, reader task.Key) bool {
	return !reader.IsZero() && (reader == v.Account(h.Account).Key || reader == h.Key || v.Cluster().Role(reader) != protocol.RoleNone)
}

// hostFor returns as much of a machine as the reader may see.
func hostFor(v *state.State, id task.HostID, reader task.Key) protocol.HostView {
	h := v.Host(id)
	one := HostDetails(v, id)
	if !shows(v, h, reader) {
		return protocol.HostView{Host: h.Key, Valid: one.Valid, Wrong: one.Wrong, Credit: one.Credit}
	}
	if _, boinc := v.Boinc.ByID(h.Account); boinc && !confides(v, h, reader) {
		one.Name = "" // BOINC's client sends the machine's hostname, without asking
	}
	return one
}

// HostDetails returns everything about a machine, including what the public must not see.
func HostDetails(v *state.State, id task.HostID) protocol.HostView {
	h := v.Host(id)
	referee := ""
	if h.Referee != 0 {
		referee = v.Project(h.Referee).Name
	}
	return protocol.HostView{
		Host: h.Key, Name: h.Name, Account: v.Account(h.Account).Name, OS: h.Facts.OS, Arch: h.Facts.Arch,
		Cores: h.Facts.Cores, Seen: h.Seen, Valid: h.Valid, Wrong: h.Wrong, Credit: h.Earned, Referee: referee, Retired: v.Registry.Retired(id),
	}
}

// Host returns one machine. Its totals are public to anyone who knows its key, since released attempts reveal them too.
func (s *Reader) Host(key, reader task.Key) (one protocol.HostView, err error) {
	s.Node.View(func(v *state.State) {
		id, h, ok := v.Registry.Author(key)
		if !ok || h.Folded && !shows(v, h, reader) { // shared totals would reveal which keys have the same owner
			err = protocol.Refuse(protocol.CodeNotFound, "no machine with the key %s is enrolled here", key)
			return
		}
		one = hostFor(v, id, reader)
	})
	return one, err
}
