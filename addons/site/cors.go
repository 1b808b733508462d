package site

import (
	"net/http"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/protocol"
)

// tabHeaders are those that a client sends or reads, beyond what browsers always allow.
var tabHeaders = strings.Join([]string{
	"Content-Type", "Content-Range", "Range", protocol.HeaderKey, protocol.HeaderSignature, protocol.HeaderTime, protocol.HeaderSize,
	protocol.HeaderOffset, protocol.HeaderDirect, protocol.HeaderAlive, protocol.HeaderSign,
}, ", ")

// AdmitTabs wraps the API, so that the browser tabs of every coordinator in the cluster can use it.
func (s *Site) AdmitTabs(api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !s.admitTab(w, r) {
			api.ServeHTTP(w, r)
		}
	})
}

// admitTab adds CORS headers for a tab that another coordinator served, so that the tab keeps working if that coordinator
// fails. Pages of other sites can only read. It reports whether it has answered a preflight request.
func (s *Site) admitTab(w http.ResponseWriter, r *http.Request) (answered bool) {
	from := r.Header.Get("Origin")
	if from == "" || !strings.HasPrefix(r.URL.Path, "/v1/") || !slices.Contains(s.origins(), from) {
		return false
	}
	h := w.Header()
	h.Set("Access-Control-Expose-Headers", tabHeaders)
	if r.Method != http.MethodGet {
		h.Set("Access-Control-Allow-Origin", from)
	}
	if r.Method != http.MethodOptions {
		return false
	}
	h.Set("Access-Control-Allow-Methods", "GET, POST, PUT")
	h.Set("Access-Control-Allow-Headers", tabHeaders)
	h.Set("Access-Control-Max-Age", "600")
	h.Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(http.StatusNoContent)
	return true
}

// origins returns the coordinators' addresses as browsers send them in the Origin header.
func (s *Site) origins() (all []string) {
	s.Node.View(func(v *state.State) {
		for _, m := range views.Members(v) {
			if a, err := protocol.ParseAddress(m.URL); err == nil {
				all = append(all, origin(a))
			}
		}
	})
	return all
}

func origin(a protocol.Address) string {
	usual := ":80"
	if a.Encrypted() {
		usual = ":443"
	}
	return strings.TrimSuffix(strings.ToLower(a.Base), usual)
}
