package site

import (
	"net/http"

	"github.com/sheafgrid/sheaf/addons/site/tab"
	"github.com/sheafgrid/sheaf/addons/site/web"
	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
)

// givePage shows the ways to volunteer: a download, a browser tab, or BOINC.
func (s *Site) givePage(r *http.Request, top web.Top) (web.Page, error) {
	offer, err := s.Downloads.Catalog()
	if err != nil {
		return nil, err
	}
	page := web.Give{Top: top, Offer: offer, Pin: s.ServerPin(), UserAgent: r.UserAgent(), BOINC: s.BOINC != nil && s.BOINC.Enabled() && !top.Pinned()}
	if page.BOINC {
		page.MovedURL = s.BOINC.MovedURL()
	}
	page.Tab = web.Tab{Version: tab.Version(), Chosen: answer.Query(r, "project")}
	s.Node.View(func(v *state.State) {
		page.Tab.Projects, _ = listProjects(v, maxProjects)
		if id, ok := v.ProjectByName(page.Tab.Chosen); ok && page.Tab.Unknown() { // the project did not fit into the list
			page.Tab.Projects = append(page.Tab.Projects, projectOf(v, id))
		}
		page.BOINC = page.BOINC && !v.Cluster().Policy.BoincOff && !v.Cluster().MembersOnly
		page.Unsandboxed = v.Cluster().BoincApplication.Unsandboxed()
	})
	page.Projects = page.Tab.Projects[:min(len(page.Tab.Projects), maxLatestJobs)]
	return page, nil
}

// serveDownload sends a file of this node's offer. It needs no leader.
func (s *Site) serveDownload(w http.ResponseWriter, r *http.Request) error {
	name := r.PathValue("name")
	file, ok := s.Downloads.Open(name)
	if !ok {
		return protocol.Refuse(protocol.CodeNotFound, "this coordinator has no download named %.100q; see /give for the available files", name)
	}
	w.Header().Set("Cache-Control", "no-store") // after an upgrade the same name means another file
	answer.SendFile(w, r, file)
	return nil
}

func (s *Site) serveTab(w http.ResponseWriter, r *http.Request) error {
	if !tab.Serve(w, r.PathValue("version"), r.PathValue("name"), s.origins()) {
		return protocol.Refuse(protocol.CodeNotFound, "this coordinator has no such file for the browser client; if it was upgraded, reload /give")
	}
	return nil
}
