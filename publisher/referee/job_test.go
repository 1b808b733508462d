package referee

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

// A stored reduction was computed before any erratum, so corrected inputs would give other bytes.
func TestARerunReadsItsInputsWithoutErrata(t *testing.T) {
	id := task.JobID{1}
	spec := &task.JobSpec{
		Name: "sum", Program: task.Digest{1}, Meter: wasm.BaseMeter,
		Split:  task.Split{Kind: task.SplitRange, Range: task.Range{To: 2, Step: 1}},
		Check:  task.Check{Replicate: 1, MaxAttempts: 20},
		Limits: task.Limits{Work: 1e9, Memory: 16 << 20, Output: 1 << 20, Wall: 60_000, Deadline: 60_000},
	}
	spec.Reduce = &task.Reduce{Program: spec.Program, Meter: spec.Meter, FanIn: 2, Limits: spec.Limits}
	var results, errata atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch {
		case r.URL.Path == protocol.SpecPath(id):
			w.Write(protocol.EncodeSpec(spec))
		case strings.HasPrefix(protocol.ErrataPath(id, 0, 1), r.URL.Path):
			errata.Add(1)
			json.NewEncoder(w).Encode(protocol.ErratumPage{Done: true})
		default:
			results.Add(1)
			json.NewEncoder(w).Encode(protocol.ResultPage{})
		}
	}))
	defer server.Close()
	cluster, err := remote.Open(remote.Config{URLs: []string{server.URL}, Patience: time.Minute, Random: remote.NewRandom(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()

	_, err = New(account.New(cluster, nil), Config{}).Rerun(t.Context(), id, 1, 0)
	if results.Load() != 1 || errata.Load() != 0 {
		t.Errorf("asked %d times for results and %d times for errata (%v), want once and never", results.Load(), errata.Load(), err)
	}
}
