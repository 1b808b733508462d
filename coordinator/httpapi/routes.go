package httpapi

import (
	"io"
	"net/http"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/internal/licenses"
	"github.com/sheafgrid/sheaf/protocol"
)

const (
	pathJob   = protocol.PathJobs + "/{job}"
	pathLevel = pathJob + "/levels/{level}"
)

// routes returns all handlers. The leader answers wherever a follower's answer could be out of date.
func (s *Server) routes() answer.Routes {
	fresh, local := s.Forward.Fresh, s.Forward.Local
	routes := answer.Routes{
		"POST " + protocol.PathRequests:                      answer.Always(s.Requests.ServeHTTP),
		"PUT " + protocol.PathBlobs + "{digest}":             s.Uploads.ServeBlob,
		"PUT " + protocol.PathPrivateBlobs + "{digest}":      s.Uploads.ServePrivate,
		"PUT " + protocol.PathOutputs + "{attempt}/{digest}": s.Uploads.ServeOutput,

		"PUT " + protocol.PathOperatorBlobs + "{area}/{digest}": s.Uploads.ServeRepair,

		"PUT " + protocol.PathHolds: func(w http.ResponseWriter, r *http.Request) error { return s.Uploads.Hold(w, r, s.Signer(r)) },
	}
	for path, serve := range map[string]answer.Handler{
		pathJob + "/spec":                          fresh(s.serveSpec),
		pathLevel + "/tasks/{index}/files/{file}":  fresh(s.serveOutput),
		protocol.PathStates + "{attempt}/{digest}": fresh(s.serveState),
		protocol.PathPrivateBlobs + "{digest}":     fresh(answer.JSON(s.heldPrivately)),

		protocol.PathLog + "checkpoint":     fresh(asText(func(*http.Request) ([]byte, error) { return s.Log.Checkpoint() })),
		protocol.PathLog + "keys/{epoch}":   fresh(asText(s.keyEntry)),
		protocol.PathLog + "key":            local(asText(s.logKey)),
		protocol.PathLog + "tile/{path...}": s.serveTile,

		protocol.PathBlobs + "{digest}":      local(s.serveBlob),
		protocol.PartPattern:                 local(s.servePart()),
		protocol.PathBlobs + "{digest}/held": local(answer.JSON(s.held)),

		protocol.PathCluster: s.serveCluster,
		protocol.PathNode:    answer.JSON(answer.Plain(func() any { return s.Node.Status().NodeView })),
		protocol.PathDigest:  answer.JSON(answer.Plain(s.digest)),
		protocol.PathOpenAPI: answer.Always(func(w http.ResponseWriter, r *http.Request) { answer.SendCacheable(w, r, OpenAPI) }),
		"/licenses.txt":      asText(func(*http.Request) ([]byte, error) { return []byte(licenses.Text()), nil }),
		"/healthz":           answer.Always(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "ok\n") }),
		"/readyz":            answer.Always(s.serveReady),
	} {
		routes["GET "+path] = serve
	}
	for path, read := range s.readings() {
		routes["GET "+path] = fresh(answer.JSON(read))
	}
	return routes
}

// readings returns the JSON routes that the leader answers, by path.
func (s *Server) readings() map[string]answer.Reading {
	return map[string]answer.Reading{
		protocol.PathJobs:       s.jobs,
		protocol.PathKept:       s.kept,
		pathJob:                 func(r *http.Request) (any, error) { return s.Views.Status(r.PathValue("job"), s.Visitor(r)) },
		pathJob + "/errata":     s.errata,
		pathLevel + "/results":  pageOf(s, s.Views.Results),
		pathLevel + "/attempts": s.attempts,
		pathLevel + "/sheaves":  pageOf(s, s.Views.Sheaves),

		pathLevel + "/stopped":           s.stopped,
		pathLevel + "/tasks/{index}/log": s.taskLog,

		pathLevel + "/tasks/{index}/rivals": s.rivals,

		pathJob + "/disagreement": s.disagreement,
		protocol.PathDocket:       s.docket,
		protocol.PathRunning:      func(r *http.Request) (any, error) { return s.Views.Running(s.Signer(r)), nil },

		protocol.PathHosts:            func(r *http.Request) (any, error) { return s.Views.Hosts(s.Signer(r), isSet(r, "retired")), nil },
		protocol.PathHosts + "/{key}": s.host,
		protocol.PathProfile:          ofState(s, func(v *state.State) any { return v.Cluster().Profile.Public() }),
		protocol.PathProjects:         func(r *http.Request) (any, error) { return s.Views.Projects(answer.Query(r, "project")) },
		protocol.PathPolicy:           ofState(s, views.Policy),
		protocol.PathShares:           ofState(s, views.Shares),
		protocol.PathPython:           ofState(s, func(v *state.State) any { return v.Python() }),
		protocol.PathMirrors:          ofState(s, func(v *state.State) any { return append([]protocol.Mirror{}, v.Cluster().Mirrors...) }),
		protocol.PathConcentration:    ofState(s, func(v *state.State) any { return v.Cluster().Spread }),
		protocol.PathOperators:        ofState(s, func(v *state.State) any { return v.Cluster().AllOperators() }),

		protocol.PathReach + "{project}":             s.reach,
		protocol.PathPrograms + "{project}/{digest}": s.programView,
		protocol.PathDisputes + "{attempt}":          s.dispute,

		protocol.PathOperatorJobs + "{job}/levels/{level}/tasks/{index}": s.ofOperator(protocol.RoleModerator, s.taskView),
		protocol.PathJoinToken + "{seconds}":                             s.ofOperator(protocol.RoleAdmin, s.joinToken),

		protocol.PathMembers:    s.ofOperator(protocol.RoleReadOnly, func(r *http.Request) (any, error) { return s.Members.Members(r.Context()) }),
		protocol.PathPublishers: s.ofOperator(protocol.RoleReadOnly, ofState(s, views.Publishers)),
		protocol.PathAccess:     s.ofOperator(protocol.RoleReadOnly, answer.Plain(s.Views.Access)),
		protocol.PathBans:       s.ofOperator(protocol.RoleReadOnly, answer.Plain(s.Views.Bans)),
		protocol.PathUsage:      s.ofOperator(protocol.RoleReadOnly, answer.Plain(s.Views.Usage)),
		protocol.PathNamed:      s.ofOperator(protocol.RoleReadOnly, func(r *http.Request) (any, error) { return s.Views.Named(answer.Query(r, "name")), nil }),
		protocol.PathAccounts:   s.ofOperator(protocol.RoleReadOnly, s.roster),
		protocol.PathMachines:   s.ofOperator(protocol.RoleReadOnly, s.roster),
	}
}
