package httpapi

import (
	"net/http"
	"time"

	"github.com/sheafgrid/sheaf/internal/tab"
	"github.com/sheafgrid/sheaf/internal/web"
	"github.com/sheafgrid/sheaf/protocol"
)

func (s *Server) givePage(r *http.Request, top web.Top) (web.Page, error) {
	offer, err := s.cfg.Downloads.Catalog()
	if err != nil {
		return nil, err
	}
	page := web.Give{Top: top, Offer: offer, Pin: s.cfg.ServerPin(), UserAgent: r.UserAgent(), BOINC: s.boinc != nil && s.boinc.Enabled() && !top.Pinned()}
	page.Tab = web.Tab{Version: tab.Version(), Chosen: r.FormValue("project")}
	s.view(func(v view) {
		page.Tab.Projects, _ = v.projects(maxProjects)
		if id, ok := v.ProjectByName(page.Tab.Chosen); ok && page.Tab.Unknown() { // it is beyond those that are listed
			page.Tab.Projects = append(page.Tab.Projects, v.project(id))
		}
		page.BOINC = page.BOINC && !v.Cluster().Policy.BoincOff
	})
	page.Projects = page.Tab.Projects[:min(len(page.Tab.Projects), maxLatestJobs)]
	return page, nil
}

// serveDownload sends a file of this node's offer. It needs no leader.
func (s *Server) serveDownload(w http.ResponseWriter, r *http.Request) error {
	name := r.PathValue("name")
	file, ok := s.cfg.Downloads.Open(name)
	if !ok {
		return protocol.Refuse(protocol.CodeNotFound, "this coordinator offers no file %.100q; /give lists those that it has", name)
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", "attachment")
	w.Header().Set("Cache-Control", "no-store") // after an upgrade the same name means another file
	http.ServeContent(w, r, "", time.Time{}, file)
	return nil
}
