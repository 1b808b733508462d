package httpapi

import (
	"cmp"
	"iter"
	"net/http"
	"strconv"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// rosterPage returns up to atOnce records, starting at the ID in the query, and the ID of the next record or 0.
func rosterPage[ID ~uint32, R, V any](s *Server, r *http.Request, list func(*state.Registry, ID) iter.Seq2[ID, R], show func(view, ID, R) V) (page []V, next uint32, err error) {
	from, err := strconv.ParseUint(cmp.Or(r.FormValue("from"), "1"), 10, 32)
	if err != nil {
		return nil, 0, protocol.Refuse(protocol.CodeMalformed, "from: expected the number that the previous page gave as next")
	}
	page = []V{}
	s.view(func(v view) {
		for id, record := range list(&v.Registry, ID(max(from, 1))) {
			if len(page) == atOnce {
				next = uint32(id)
				return
			}
			page = append(page, show(v, id, record))
		}
	})
	return page, next, nil
}

func (s *Server) accountsPage(r *http.Request) (any, error) {
	now := s.cfg.Node.Now()
	page, next, err := rosterPage(s, r, (*state.Registry).AllAccounts, func(v view, id task.AccountID, a *state.Account) protocol.AccountView {
		contribution, _ := v.Registry.ContributionOf(id)
		_, boinc := v.Boinc.ByID(id)
		return protocol.AccountView{
			Key: a.Key, Name: a.Name, Created: a.Created, Machines: contribution.Hosts, Credit: contribution.Credit,
			Vouched: a.Known, BOINC: boinc, Banned: a.Ban.Holds(now),
		}
	})
	return protocol.AccountsPage{Accounts: page, Next: next}, err
}

func (s *Server) machinesPage(r *http.Request) (any, error) {
	now, list := s.cfg.Node.Now(), (*state.Registry).ActiveHosts
	if r.FormValue("retired") == "1" {
		list = (*state.Registry).AllHosts
	}
	page, next, err := rosterPage(s, r, list, func(v view, id task.HostID, h *state.Host) protocol.MachineView {
		m := protocol.MachineView{
			HostView: v.host(h), AccountKey: v.Account(h.Account).Key, Client: h.Facts.Client,
			Outdated: h.Facts.Outdated(v.Cluster().MinClient), Banned: v.Registry.HostBanned(h, now) != nil,
		}
		m.Retired = v.Registry.Retired(id)
		return m
	})
	return protocol.MachinesPage{Machines: page, Next: next}, err
}
