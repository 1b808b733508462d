package site

import (
	"net/http"

	"github.com/sheafgrid/sheaf/addons/site/web"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/protocol"
)

// serveHealth shows which coordinators are up. Versions, disks, clocks and backups would help an attacker, so only the
// operator sees them; ?details makes a browser ask for the metrics token.
func (s *Site) serveHealth(w http.ResponseWriter, r *http.Request) error {
	page := web.Health{Top: s.top(w, "health"), Node: s.Node.Status().NodeView, Members: s.coordinators()}
	status := http.StatusOK
	switch {
	case s.SeesDetails(r):
		page.Details = &web.Details{Erring: s.erring.Get(views.FreshFor, s.summary.ErringHosts)}
		page.Details.Backup, page.Details.BackupAge = s.Members.LastBackup()
	case r.URL.Query().Has("details"):
		w.Header().Set("WWW-Authenticate", `Basic realm="Sheaf: any name, and the metrics token as the password"`)
		status = http.StatusUnauthorized
	}
	s.sendPage(w, page, status)
	return nil
}

func (s *Site) coordinators() (all []web.Member) {
	for _, m := range s.Members.Seen() {
		shown := web.Member{
			Member: protocol.Member{Node: m.Node, URL: m.URL}, Joining: m.Joining, Leaving: m.Leaving,
			Votes: m.Votes, Own: m.Own, Answers: m.Answers, Last: m.Last, Behind: m.Behind,
		}
		if v := m.Vitals; v != nil {
			shown.Vitals = &web.Vitals{
				Program: v.Program, DiskFree: m.DiskFree, DiskBytes: v.DiskBytes, Clock: m.Clock,
				NotReady: v.NotReady, CertificateEnd: v.CertificateEnd, CertificateDue: v.CertificateDue,
			}
		}
		all = append(all, shown)
	}
	return all
}
