package account

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/containers/greeter"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/lab/imagetest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

func TestNewFeaturesNeedVersion5(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != protocol.PathCluster {
			t.Errorf("unexpected request for %s", r.URL.Path)
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(protocol.ClusterView{Version: 4, Samples: true})
	}))
	defer s.Close()
	r, err := remote.Open(remote.Config{URLs: []string{s.URL}, Patience: time.Minute, Random: remote.NewRandom(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	a := New(r, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	file := imagetest.Save(t, "a.tar", imagetest.Tar(imagetest.Program("bin/a", greeter.Hello(task.MeterLinuxAMD64)), imagetest.File("root/model", "x")))
	plan := func(more string) *publisher.Plan {
		text := fmt.Appendf(nil, "{image: %q, command: a, reduce: {command: a}, split: {grid: {x: [1, 2]}}, name: a%s}", file, more)
		f, err := publisher.Load(imagetest.Save(t, "job.yaml", text))
		if err != nil {
			t.Fatal(err)
		}
		p, err := f.Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return p
	}

	for version, refused := range map[string]bool{"": true, ", image_version: 1": true, ", image_version: 2": false, ", image_version: 3": false} {
		err := a.checkFeatures(t.Context(), []*task.JobSpec{&plan(version).Spec})
		if refused != (err != nil) || refused && !strings.Contains(err.Error(), "image version") {
			t.Errorf("%q: got %v, want a refusal: %t", version, err, refused)
		}
	}
	dated := &task.JobSpec{Private: &task.Privacy{PublicAfter: 1}}
	if err := a.checkFeatures(t.Context(), []*task.JobSpec{dated}); err == nil || !strings.Contains(err.Error(), "after some time") {
		t.Errorf("a job with a date of publication: got %v, want a refusal", err)
	}
	chain, err := publisher.LoadChain(imagetest.Save(t, "job.yaml", fmt.Appendf(nil, "{image: %q, image_version: 3, command: a, split: {grid: {x: [1]}}, rounds: 2}", file)))
	if err != nil {
		t.Fatal(err)
	}
	steps, err := chain.PlanWith(t.Context(), publisher.PlanOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := a.SubmitChain(t.Context(), steps, 0, t.Logf); err == nil || !strings.Contains(err.Error(), "private chains") {
		t.Errorf("a private chain: got %v, want a refusal", err)
	}
}

func TestConnectRefusesCoordinatorsBeforeVersion4(t *testing.T) {
	for name, c := range map[string]struct {
		view protocol.ClusterView
		want error
	}{
		"version 3":                {protocol.ClusterView{Version: 3, Setup: true}, errOldCluster},
		"version 4":                {protocol.ClusterView{Version: 4, Samples: true}, nil},
		"held back by a lost node": {protocol.ClusterView{Version: 3, Supported: 3}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("XDG_DATA_HOME", t.TempDir())
			c.view.Cluster, c.view.Protocol = task.ClusterID{1}, protocol.Version
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				_ = json.NewEncoder(w).Encode(c.view)
			}))
			defer s.Close()
			a, err := Connect(t.Context(), Config{Servers: []string{s.URL}})
			if err == nil {
				a.Remote.Close()
			}
			if !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}
