package httpapi

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/web"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const maxErringShown = 20 // machines with wrong results, on the operator's page

// serveHealth shows the coordinators. Strangers learn which answer. Programs' versions, disks, clocks and backups would
// tell them where to strike and when, so those are for the operator; ?details has a browser ask for the metrics token.
func (s *Server) serveHealth(w http.ResponseWriter, r *http.Request) {
	page := web.Health{Top: s.top(w, "health"), Node: s.cfg.Node.Status().NodeView, Members: s.cfg.Members.Seen()}
	status := http.StatusOK
	switch {
	case s.cfg.SeesDetails(r):
		page.Details = &web.Details{Erring: s.erring.get(s.erringHosts)}
		page.Details.Backup, page.Details.BackupAge = s.cfg.Members.LastBackup()
	case r.URL.Query().Has("details"):
		w.Header().Set("WWW-Authenticate", `Basic realm="Sheaf: any name, and the metrics token as the password"`)
		status = http.StatusUnauthorized
	}
	s.sendPage(w, page, status)
}

// erringHosts are the active machines with the most wrong results among those that are final.
func (s *Server) erringHosts() (hosts []protocol.HostView) {
	scan(s, (*state.Registry).ActiveHosts, func(v view, _ task.HostID, h *state.Host) {
		if h.Wrong > 0 {
			hosts = append(hosts, v.host(h))
		}
	})
	slices.SortStableFunc(hosts, func(a, b protocol.HostView) int { return cmp.Compare(b.Wrong, a.Wrong) })
	return slices.Clone(hosts[:min(len(hosts), maxErringShown)])
}

// serveBackupMade hears that a backup is whole. Only who made it can know: a coordinator sees it begin, but not end.
func (s *Server) serveBackupMade(_ http.ResponseWriter, r *http.Request) error {
	if err := s.operatorOnly(r, protocol.RoleAdmin); err != nil {
		return err
	}
	index, err := numberInPath(r, "entry", 64)
	if err != nil {
		return err
	}
	switch last := s.cfg.Node.Status().Last; {
	case index > last && !s.cfg.Node.Serving():
		return later(300, "this coordinator does not have entry %d as yet; ask another one", index)
	case index > last || index == 0:
		return protocol.Refuse(protocol.CodeInvalid, "no backup of this cluster ends at entry %d: its log has entries 1 to %d", index, last)
	}
	return s.cfg.Members.NoteBackup(index)
}
