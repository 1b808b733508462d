package coordinator_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/site/tab"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/protocol"
)

// Only /give and the agent's worker may call the members, only workers may compile, and only members' pages may write.
func TestWhatTabsAreAllowed(t *testing.T) {
	cfg := config(t, "n1")
	cfg.Bootstrap = &members.Bootstrap{Anyone: true}
	n := start(t, cfg)
	defer n.stop(t)
	n.members(t, "n1")
	member, files := n.Info().URL, tab.Path+tab.Version()
	for path, want := range map[string]struct{ calls, compiles, isolated bool }{
		"/":                 {},
		"/give":             {calls: true, isolated: true},
		files + "/agent.js": {calls: true, compiles: true, isolated: true},
		files + "/task.js":  {compiles: true, isolated: true},
	} {
		h := ask(n.Coordinator, path, elsewhere).Header()
		policy := h.Get("Content-Security-Policy")
		if !strings.HasPrefix(policy, "default-src 'none'") || strings.Contains(policy, member) != want.calls ||
			strings.Contains(policy, "wasm-unsafe-eval") != want.compiles || (h.Get("Cross-Origin-Embedder-Policy") != "") != want.isolated {
			t.Errorf("%s has %v, want %+v", path, h, want)
		}
	}
	for _, path := range []string{tab.Path + "older/task.js", files + "/go-version"} {
		if w := ask(n.Coordinator, path, elsewhere); w.Code != http.StatusNotFound {
			t.Errorf("%s: status %d", path, w.Code)
		}
	}
	for origin, want := range map[string]string{member: member, member + "0": "", "null": ""} {
		r, w := httptest.NewRequest(http.MethodOptions, protocol.PathRequests, nil), httptest.NewRecorder()
		r.Header.Set("Origin", origin)
		if n.Handler().ServeHTTP(w, r); w.Header().Get("Access-Control-Allow-Origin") != want {
			t.Errorf("a page of %s is answered with %v", origin, w.Header())
		}
	}
	if page := ask(n.Coordinator, "/give?project=%3Cb%3E", elsewhere).Body.String(); !strings.Contains(page, "does not have") {
		t.Error("the page does not say that the link's project is not there")
	}
}
