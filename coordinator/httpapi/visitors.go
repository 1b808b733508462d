package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/forward"
	"github.com/sheafgrid/sheaf/coordinator/requests"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// hasSecrets reports whether some reads need an account.
func (s *Server) hasSecrets() (has bool) {
	s.Node.View(func(v *state.State) { has = v.Cluster().HasPrivate || !v.Registry.Admits(task.Key{}) })
	return has
}

// Visitor returns the key that has signed a request, or the account of a browser that has signed in, or zero. It is for
// handlers that the leader serves. An outdated copy of the state must not grant access, so stale reads count as anonymous.
func (s *Server) Visitor(r *http.Request) task.Key {
	if answer.Query(r, "stale") == "1" && s.hasSecrets() {
		return task.Key{}
	}
	if key := s.Signer(r); !key.IsZero() {
		return key
	}
	return s.signedIn(r)
}

// openPaths are all that strangers can use of a cluster for members. A final slash covers everything below. Signed requests
// and uploads check their senders themselves.
var openPaths = []string{
	protocol.PathCluster, protocol.PathNode, protocol.PathRequests, protocol.PathOpenAPI, protocol.PathJoin, protocol.PathLogo,
	"/readyz", "/licenses.txt", "/assets/", "/download/", "/signin", "/signout",
}

func isOpen(r *http.Request) bool {
	covers := func(path string) bool {
		return r.URL.Path == path || strings.HasSuffix(path, "/") && strings.HasPrefix(r.URL.Path, path)
	}
	return r.Method == http.MethodPut && strings.HasPrefix(r.URL.Path, "/v1/") || slices.ContainsFunc(openPaths, covers)
}

// AdmitMembers wraps all routes. In a cluster for members, a confirmed leader allows every read, so that a withdrawal
// takes effect at once. Operators can still ask each node.
func (s *Server) AdmitMembers(next http.Handler) http.Handler {
	admits := func(key task.Key) (ok bool) {
		s.Node.View(func(v *state.State) { ok = v.Registry.Admits(key) })
		return ok
	}
	isMember := func(r *http.Request) (bool, error) { return admits(s.Visitor(r)), nil }
	guarded := s.Forward.Guarded(forward.Guard{Name: "member", Allows: isMember, Otherwise: s.turnAway}, answer.Always(next.ServeHTTP))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		public := admits(task.Key{})
		if !public {
			w = &privateWriter{ResponseWriter: w}
		}
		if public || isOpen(r) {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Vary", protocol.HeaderSignature+", Cookie") // these keep proxies from passing the answer on to strangers
		w.Header().Set("CDN-Cache-Control", "no-store")
		w.Header().Set("X-Accel-Expires", "0")
		serve := answer.Always(next.ServeHTTP)
		switch {
		case s.role(s.Signer(r)) != protocol.RoleNone:
		case r.Method == http.MethodGet || r.Method == http.MethodHead:
			serve = guarded
		case !admits(s.Visitor(r)):
			serve = s.turnAway
		}
		s.call(serve, w, r)
	})
}

func (s *Server) turnAway(w http.ResponseWriter, r *http.Request) (err error) {
	if !wantsPage(r) {
		signer := s.Signer(r)
		s.Node.View(func(v *state.State) { err = requests.NotAdmitted(v, signer) })
		return err
	}
	http.Redirect(w, r, protocol.PathJoin, http.StatusSeeOther)
	return nil
}
