package account

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/containers/greeter"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/imagetest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

func TestImagesOnAnOldCluster(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != protocol.PathCluster {
			t.Errorf("unexpected request for %s", r.URL.Path)
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(protocol.ClusterView{NewestMeter: wasm.FolderMeter})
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

	for _, version := range []string{"", ", image_version: 1", ", image_version: 2"} {
		job := plan(version).Spec
		if err := a.fit(t.Context(), false, t.Logf, []*task.JobSpec{&job}); err == nil || !strings.Contains(err.Error(), "image version") {
			t.Errorf("%q: got %v, want a refusal", version, err)
		}
	}
	if _, err := a.Submit(t.Context(), plan(", private: yes"), 0, t.Logf); err == nil || !strings.Contains(err.Error(), "too old for private jobs") {
		t.Errorf("got %v, want a refusal before any upload", err)
	}
}
