package boinc

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
)

// Paths below a coordinator's address.
const (
	pathScheduler   = "boinc/scheduler"
	pathUpload      = "boinc/file_upload_handler"
	pathDelivery    = "boinc/delivery"
	pathApplication = "boinc/application/"
	pathBlob        = "boinc/blob/"
)

// serveMaster is the first page, followed by the schedulers. The client looks for them in lines of 255 bytes.
func (s *Server) serveMaster(w http.ResponseWriter, r *http.Request) {
	s.cfg.API.ServeHTTP(w, r)
	var bases []string
	s.cfg.Node.View(func(st *state.State) { bases = s.bases(st) })
	for _, base := range bases {
		fmt.Fprintf(w, "\n<!-- <scheduler>%s%s</scheduler> -->\n", base, pathScheduler)
	}
}

// bases are the addresses of all coordinators, this one's first. A client tries the next when one does not answer.
func (s *Server) bases(st *state.State) []string {
	all := []string{s.cfg.URL}
	st.Members.All(func(m *state.Member) {
		if base := baseOf(m.URL); !m.Joining && !slices.Contains(all, base) {
			all = append(all, base)
		}
	})
	return all
}
