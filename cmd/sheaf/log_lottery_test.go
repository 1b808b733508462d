package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
	"github.com/sheafgrid/sheaf/validation"
)

var forgedDrawn = task.JobID{4}

// drawn is the evidence for a job with a bound. Every second result or so was drawn for a
// check, and a second host confirmed it.
func drawn() *sheaves.Sheaf {
	key := epochKey(1)
	lots := validation.NewLots(key[:])
	s := &sheaves.Sheaf{Job: forgedDrawn, Bound: task.MaxBound, Hosts: []task.Key{{1}, {2}}}
	for i := range uint64(20) {
		r := sheaves.Result{Work: 1, Output: task.Digest{byte(i)}}
		first := sheaves.Attempt{ID: task.AttemptID(i + 1), End: sheaves.Valid, Result: r, Vote: sheaves.Vote{Epoch: 1, Life: 1, Nonce: i}}
		t := sheaves.Task{Result: r, Attempts: []sheaves.Attempt{first}, Audit: sheaves.Audit{First: 1, Rate: uint32(validation.Always / 2), Need: 1}}
		lot := lots.Draw(&validation.Entry{Job: s.Job, Index: i, Attempt: first.ID, Host: s.Hosts[0], Output: r.Output, Nonce: i})
		if lot.Check < validation.Always/2 {
			second := sheaves.Attempt{ID: task.AttemptID(i + 100), Host: 1, End: sheaves.Valid, Result: r, Vote: sheaves.Vote{Epoch: 1, Life: 2}}
			t.Attempts, t.Audit.First, t.Audit.Need = []sheaves.Attempt{second, first}, 2, 2
		}
		s.Tasks = append(s.Tasks, t)
	}
	return s
}

// A cluster that spares a friend the check that his result was drawn for signs a log that is
// right in itself. Who asks for the evidence, too, finds out.
func TestT4UnfairLotteriesAreFoundByVerify(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*sheaves.Sheaf)
		want   string // "": nothing is wrong
	}{
		"a fair one": {func(*sheaves.Sheaf) {}, ""},
		"a result that was drawn, and nobody checked": {func(s *sheaves.Sheaf) {
			i := slices.IndexFunc(s.Tasks, func(t sheaves.Task) bool { return len(t.Attempts) == 2 })
			spared := &s.Tasks[i]
			spared.Attempts, spared.Audit.First, spared.Audit.Need = spared.Attempts[1:], 1, 1
		}, "WRONG  entry 21: unfair lottery: task "},
		"a chance below the least": {func(s *sheaves.Sheaf) { s.Tasks[7].Audit.Rate /= 2 }, "WRONG  entry 21: unfair lottery: task 7 "},
		"another result": {func(s *sheaves.Sheaf) {
			for i := range s.Tasks[7].Attempts {
				s.Tasks[7].Attempts[i].Result.Exit = 1
			}
			s.Tasks[7].Result.Exit = 1
		}, "WRONG  entry 21: other evidence: "},
	} {
		t.Run(name, func(t *testing.T) {
			f, dir, s := honest(t), t.TempDir(), drawn()
			f.entries = append(f.entries,
				said{at: 2 * day, what: agrees(forgedDrawn, 0)},
				said{at: 2 * day, what: &protocol.AnnouncedRelease{Job: forgedDrawn, Tasks: uint64(len(s.Tasks)), Root: s.Root(), LevelRoot: s.Root()}})
			f.write(dir)
			c.change(s)
			out, code := verifyLog(t, "--sheaves", "--server", forgedServer(t, dir, s))
			if c.want == "" && (code != terminal.ExitOK || !strings.Contains(out, "Replayed the spot-check draw for 20 results")) {
				t.Errorf("exit %d\n%s", code, out)
			}
			if c.want != "" && (code != terminal.ExitInvalid || !strings.Contains(out, c.want)) {
				t.Errorf("exit %d, want %d and %q in\n%s", code, terminal.ExitInvalid, c.want, out)
			}
		})
	}
}

// forgedServer answers as a coordinator that has a log, and one sheaf.
func forgedServer(t *testing.T, log string, s *sheaves.Sheaf) string {
	blob := s.Encode()
	tell := func(v any) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(v)
		}
	}
	mux := http.NewServeMux()
	mux.HandleFunc(protocol.PathCluster, tell(protocol.ClusterView{Cluster: forgedCluster, Protocol: protocol.Version, Samples: true, Time: 2 * day}))
	mux.Handle(protocol.PathLog, http.StripPrefix(protocol.PathLog, http.FileServer(http.Dir(log))))
	mux.HandleFunc("/v1/jobs/{job}/levels/0/sheaves", func(w http.ResponseWriter, r *http.Request) {
		if r.PathValue("job") != s.Job.String() { // of the other jobs there is no evidence, as yet
			tell(protocol.SheafPage{Done: true})(w, r)
			return
		}
		tell(protocol.SheafPage{Sheaves: []protocol.SheafView{{Sheaf: task.Sum(blob)}}, Done: true})(w, r)
	})
	mux.HandleFunc("/v1/jobs/{job}/levels/1/sheaves", tell(protocol.SheafPage{Done: true}))
	mux.HandleFunc(protocol.PathBlobs+"{digest}", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(blob) })
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}
