package coordinatortest_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

// modelSize makes a model be read in pieces.
const modelSize = 5 * task.PieceSize

func seededModel(seed byte) []byte {
	b := make([]byte, modelSize)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b) // it never fails
	return b
}

// planOver plans a private job whose only input is a model, and which one volunteer can finish.
func planOver(t *testing.T, model []byte) *publisher.Plan {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "model"), model, 0o600); err != nil {
		t.Fatal(err)
	}
	p := planIn(t, dir, true, "model")
	p.Spec.Check.Replicate = 1
	return p
}

// modelReader is a sandbox that reads all pieces of a task's input, and compares them with a model.
type modelReader struct {
	t     *testing.T
	model []byte
}

func (m modelReader) Run(ctx context.Context, q sandbox.Request, _ func(sandbox.Progress)) (sandbox.Outcome, error) {
	got := make([]byte, modelSize)
	for n := range task.Pieces(modelSize) {
		if err := q.Inputs[0].Piece(ctx, n, got[n*task.PieceSize:][:task.PieceSize]); err != nil {
			return sandbox.Outcome{}, err
		}
	}
	if !bytes.Equal(got, m.model) {
		m.t.Error("a task read other bytes than the model's")
	}
	return sandbox.Outcome{Work: 7_000_000}, nil
}

// modelSources adds a hub to a cluster's network, and counts the pieces of a model that each of them sends.
type modelSources struct {
	http.RoundTripper
	model                task.Digest
	onHub                []byte
	fromHub, fromCluster atomic.Int64
}

func (s *modelSources) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host != "hub.test" {
		res, err := s.RoundTripper.RoundTrip(r)
		if err == nil && res.StatusCode/100 == 2 && strings.Contains(r.URL.Path, s.model.String()) {
			s.fromCluster.Add(1)
		}
		return res, err
	}
	if r.Method == http.MethodGet {
		s.fromHub.Add(1)
	}
	w := httptest.NewRecorder()
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(s.onHub))
	return w.Result(), nil
}

// readModels runs a volunteer until stop is called.
func readModels(t *testing.T, c *coordinatortest.Cluster, model, onHub []byte) (sources *modelSources, stop func()) {
	sources = &modelSources{RoundTripper: c.Client().Transport, model: task.Sum(model), onHub: onHub}
	rules := plan.Rules{Cores: 1, Memory: 4 << 30}
	rules.AllowAll = true
	agent, err := client.Open(client.Config{
		Dir: t.TempDir(), URLs: c.URLs(), PlainHTTP: true, Transport: sources, Rules: rules, Sandbox: modelReader{t, model},
		Random: rand.New(rand.NewPCG(1, 2)), Logger: slog.New(slog.DiscardHandler), Hub: "https://hub.test",
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- agent.Run(ctx) }()
	return sources, func() {
		cancel()
		if err := errors.Join(<-done, agent.Close()); err != nil {
			t.Error(err)
		}
	}
}

func submitAndFinish(t *testing.T, c *coordinatortest.Cluster, a *account.Account, p *publisher.Plan) task.JobID {
	t.Helper()
	id, err := a.Submit(t.Context(), p, 0, t.Logf)
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(5 * time.Minute)
	if job := c.Job(id); job.Levels[0].Released != 2 {
		t.Fatalf("got %+v", job)
	}
	return id
}

func TestAPrivateModelTravelsOnceAndStaysPrivate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		model := seededModel(1)
		digest := task.Sum(model)
		sources, stop := readModels(t, c, model, nil)
		defer stop()
		owner, log := connectAs(t, c, c.NewParty(1))
		submitAndFinish(t, c, owner, planOver(t, model))
		later(t, c, 49*time.Hour) // the upload's receipt is gone
		submitAndFinish(t, c, owner, planOver(t, model))
		if uploads, pieces := log.uploads[protocol.PathPrivateBlobs+digest.String()], sources.fromCluster.Load(); uploads != 1 || pieces != 5 {
			t.Errorf("two jobs took %d uploads, and %d downloads of a piece; want 1 and 5", uploads, pieces)
		}

		stranger, _ := connectAs(t, c, c.NewParty(2))
		if v, err := account.Get[protocol.HeldView](t.Context(), stranger, protocol.PathPrivateBlobs+digest.String()); err != nil || v.Held {
			t.Errorf("a stranger who asked for the model got %+v and %v", v, err)
		}
		if err := stranger.Remote.Download(t.Context(), digest, 0, 1, io.Discard); !protocol.HasCode(err, protocol.CodeNotFound) {
			t.Errorf("a stranger's download got %v", err)
		}
		known := planOver(t, model)
		for _, p := range []struct {
			what string
			plan *publisher.Plan
			want protocol.Code
		}{
			{"the model", planOver(t, model), protocol.CodeMissingBlob},
			{"its own file with the model's pieces, which a volunteer has cached", planOver(t, seededModel(2)), protocol.CodeInvalid},
		} {
			p.plan.Spec.Inputs[0].Pieces = known.Spec.Inputs[0].Pieces
			p.plan.Blobs = slices.DeleteFunc(slices.Concat(p.plan.Blobs, known.Blobs), func(b publisher.Blob) bool { return b.Digest == digest })
			if _, err := stranger.Submit(t.Context(), p.plan, 0, t.Logf); !protocol.HasCode(err, p.want) {
				t.Errorf("a stranger who named %s got %v", p.what, err)
			}
		}
	})
}

func TestAnOpenModelComesFromTheHubIfThatHasIt(t *testing.T) {
	model := seededModel(1)
	file := task.HubFile{Blob: task.Sum(model), Repository: "lab/zqmarker", Commit: strings.Repeat("a", 40), File: "m.gguf"}
	sums := map[task.Digest]bool{}
	for name, k := range map[string]struct {
		open                 bool
		onHub                []byte
		fromHub, fromCluster int64
	}{
		"the same file": {true, model, 5, 0},
		"another file":  {true, seededModel(2), 1, 5},
		"not open":      {false, model, 0, 5},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := coordinatortest.New(t, 1)
				defer c.Stop()
				sources, stop := readModels(t, c, model, k.onHub)
				defer stop()
				p := planOver(t, model)
				i := slices.IndexFunc(p.Blobs, func(b publisher.Blob) bool { return b.Digest == file.Blob })
				p.Blobs[i].Public, p.Blobs[i].OnHub = k.open, file
				owner, _ := connectAs(t, c, c.NewParty(1))
				id := submitAndFinish(t, c, owner, p)
				if hub, cluster := sources.fromHub.Load(), sources.fromCluster.Load(); hub != k.fromHub || cluster != k.fromCluster {
					t.Errorf("the hub sent %d pieces and the cluster %d, want %d and %d", hub, cluster, k.fromHub, k.fromCluster)
				}

				stranger, _ := connectAs(t, c, c.NewParty(2))
				for reader, want := range map[*account.Account]bool{owner: k.open, stranger: false} {
					spec, _ := reader.Remote.Read(t.Context(), protocol.SpecPath(id), protocol.MaxSpec)
					view, err := reader.Remote.Read(t.Context(), protocol.JobPath(id), 1<<20)
					if sees := bytes.Contains(append(spec, view...), []byte("zqmarker")); err != nil || sees != want {
						t.Errorf("%s sees the name: %t, want %t; %v", reader.Name(), sees, want, err)
					}
				}
				first, err := p.Spec.Task(task.JobID{}, 0, 0, nil)
				if err != nil {
					t.Fatal(err)
				}
				sums[first.Sum()] = true
			})
		})
	}
	if len(sums) != 1 {
		t.Errorf("the same task has %d checksums", len(sums))
	}
}
