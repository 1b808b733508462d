package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/tab"
	"github.com/sheafgrid/sheaf/protocol"
)

func (s *Server) serveTab(w http.ResponseWriter, r *http.Request) error {
	if !tab.Serve(w, r.PathValue("version"), r.PathValue("name"), s.origins()) {
		return protocol.Refuse(protocol.CodeNotFound, "this coordinator has no such file for tabs; if it was upgraded, load /give again")
	}
	return nil
}

// origins are the coordinators as browsers name them.
func (s *Server) origins() (all []string) {
	s.view(func(v view) {
		for _, m := range v.members() {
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

// tabHeaders are those that a client sends or reads, beyond what browsers always allow.
var tabHeaders = strings.Join([]string{
	"Content-Type", "Content-Range", "Range", protocol.HeaderKey, protocol.HeaderSignature, protocol.HeaderTime, protocol.HeaderSize,
	protocol.HeaderOffset, protocol.HeaderDirect, protocol.HeaderAlive,
}, ", ")

// admitTab lets a tab that another member served do what any client may, so that it outlives that member. Pages of
// other sites can only read. It reports whether the request was a browser's question for that, and is answered.
func (s *Server) admitTab(w http.ResponseWriter, r *http.Request) (answered bool) {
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
	w.WriteHeader(http.StatusNoContent)
	return true
}
