package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/health"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// isSet reports whether a query parameter is 1.
func isSet(r *http.Request, name string) bool { return answer.Query(r, name) == "1" }

func (s *Server) serveCluster(w http.ResponseWriter, r *http.Request) error {
	if err := s.Members.NotYet(); err != nil {
		// The response has no error code, because a client that looks for a cluster gives up at a refusal instead of waiting.
		w.Header().Set("Retry-After", "1")
		answer.SendJSON(w, http.StatusServiceUnavailable, map[string]any{"error": err.Error(), "health": health.Public(s.Members.Monitor.Health())})
		return nil
	}
	return answer.JSON(answer.Plain(s.Views.ClusterView))(w, r)
}

// serveReady answers load balancers.
func (s *Server) serveReady(w http.ResponseWriter, _ *http.Request) {
	if err := s.Members.Ready(); err != nil {
		http.Error(w, "not ready: "+err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ready")
}

func (s *Server) digest() protocol.DigestView {
	index, digest := s.Node.Digest()
	return protocol.DigestView{Node: s.Views.Name, Index: index, Digest: digest}
}

func (s *Server) jobs(r *http.Request) (any, error) {
	first, err := queriedJob(r, "continues")
	if err != nil {
		return nil, err
	}
	before, err := queriedJob(r, "before")
	if err != nil {
		return nil, err
	}
	return s.Views.Jobs(r.Context(), s.Visitor(r), answer.Query(r, "name"), first, before), nil
}

// queriedJob returns the job ID in a query parameter, or zero if the parameter is missing.
func queriedJob(r *http.Request, name string) (id task.JobID, _ error) {
	if text := answer.Query(r, name); text != "" {
		if err := id.UnmarshalText([]byte(text)); err != nil {
			return id, protocol.Refuse(protocol.CodeMalformed, "%s: %v", name, err)
		}
	}
	return id, nil
}

func (s *Server) serveSpec(w http.ResponseWriter, r *http.Request) error {
	spec, err := s.Views.Spec(r.PathValue("job"), s.Visitor(r))
	if err == nil {
		answer.Send(w, http.StatusOK, protocol.ContentType, "no-store", spec)
	}
	return err
}

func (s *Server) kept(r *http.Request) (_ any, err error) {
	q := r.URL.Query()
	f := views.KeptFilter{Project: q.Get("project")}
	if text := q.Get("publisher"); text != "" {
		if f.Publisher, err = task.ParseKey(text); err != nil {
			return nil, protocol.Refuse(protocol.CodeMalformed, "publisher: %v", err)
		}
	}
	for name, into := range map[string]*uint64{"ended_before": &f.EndedBefore, "goes_before": &f.GoesBefore, "from": &f.From} {
		if *into, err = strconv.ParseUint(cmp.Or(q.Get(name), "0"), 10, 62); err != nil {
			return nil, protocol.Refuse(protocol.CodeMalformed, "%s: expected a whole number", name)
		}
	}
	return s.Views.Kept(f, s.Visitor(r)), nil
}

func (s *Server) host(r *http.Request) (any, error) {
	key, err := task.ParseKey(r.PathValue("key"))
	if err != nil {
		return nil, protocol.Refuse(protocol.CodeMalformed, "host: %v", err)
	}
	return s.Views.Host(key, s.Signer(r))
}

func (s *Server) reach(r *http.Request) (any, error) {
	needs, err := protocol.ParseNeeds(r.URL.Query())
	if err != nil {
		return nil, err
	}
	return s.Views.Reach(s.Signer(r), r.PathValue("project"), &needs)
}

// programView lists no meters for a project or a program that is not there.
func (s *Server) programView(r *http.Request) (any, error) {
	digest, err := answer.PathDigest(r)
	if err != nil {
		return nil, err
	}
	out := protocol.ProgramView{Meters: []uint16{}}
	s.Node.View(func(v *state.State) {
		project, _ := v.ProjectByName(r.PathValue("project"))
		for meter := wasm.BaseMeter; meter <= wasm.NewestMeter; meter++ {
			if v.Published(project, digest, meter) {
				out.Meters = append(out.Meters, meter)
			}
		}
	})
	return out, nil
}

func (s *Server) joinToken(r *http.Request) (any, error) {
	seconds, err := strconv.ParseInt(r.PathValue("seconds"), 10, 64)
	if life := time.Duration(seconds) * time.Second; err == nil && seconds <= int64(protocol.MaxTokenLife/time.Second) && life >= protocol.MinTokenLife {
		return s.Members.JoinToken(life)
	}
	return nil, protocol.Refuse(protocol.CodeInvalid, "a join token's lifetime must be between %s and %s, given in seconds; got %q", protocol.MinTokenLife, protocol.MaxTokenLife, r.PathValue("seconds"))
}

// roster returns a page of all accounts or of all machines, depending on the path.
func (s *Server) roster(r *http.Request) (any, error) {
	from, err := strconv.ParseUint(cmp.Or(answer.Query(r, "from"), "1"), 10, 32)
	switch {
	case err != nil:
		return nil, protocol.Refuse(protocol.CodeMalformed, "from: expected the value of the previous page's next field")
	case r.URL.Path == protocol.PathAccounts:
		return s.Views.Accounts(task.AccountID(from)), nil
	}
	return s.Views.Machines(task.HostID(from), isSet(r, "retired")), nil
}
