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
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/inventory"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// planWithModel plans a private job whose program and first input are public, and whose second input is its owner's.
func planWithModel(t *testing.T, own string) *publisher.Plan {
	p := planIn(t, t.TempDir(), true, "model", own)
	for i := range p.Blobs {
		p.Blobs[i].Public = p.Blobs[i].Digest != p.Spec.Inputs[1].Blob
	}
	return p
}

// runVolunteer runs a client until stop is called.
func runVolunteer(t *testing.T, c *coordinatortest.Cluster, seed uint64, transport http.RoundTripper, cache string) (stop func()) {
	rules := plan.Rules{Cores: 1, Memory: 4 << 30, Cache: cache}
	rules.AllowAll = true
	agent, err := client.Open(client.Config{
		Dir: t.TempDir(), URLs: c.URLs(), PlainHTTP: true, Transport: transport, Rules: rules, Sandbox: slowSandbox{},
		Random: rand.New(rand.NewPCG(seed, 2)), Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- agent.Run(ctx) }()
	return func() {
		cancel()
		if err := errors.Join(<-done, agent.Close()); err != nil {
			t.Error(err)
		}
	}
}

// emptyCache is a site's cache that has nothing, and records what it is asked for.
type emptyCache struct {
	http.RoundTripper
	asked sync.Map // of task.Digest
}

func (e *emptyCache) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host != "cache.test" {
		return e.RoundTripper.RoundTrip(r)
	}
	name, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, protocol.PathBlobs), "/")
	digest, err := task.ParseDigest(name)
	e.asked.Store(digest, true)
	w := httptest.NewRecorder()
	answer.SendJSON(w, http.StatusNotFound, protocol.Error{Code: protocol.CodeNotFound, Text: "no such blob"})
	return w.Result(), err
}

func TestOnlyPublicFilesOfAPrivateJobTakeThePublicRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		a, _ := connectAs(t, c, c.NewParty(1))
		p := planWithModel(t, "own")
		id, err := a.Submit(t.Context(), p, 0, t.Logf)
		if err != nil {
			t.Fatal(err)
		}
		model, own := p.Spec.Inputs[0].Blob, p.Spec.Inputs[1].Blob
		later(t, c, 49*time.Hour)
		for digest, want := range map[task.Digest][2]int{p.Spec.Program: {3, 0}, model: {3, 0}, own: {0, 3}} {
			if public, private := c.Copies(digest); public != want[0] || private != want[1] {
				t.Errorf("%s has %d public and %d private copies, want %v", digest.Short(), public, private, want)
			}
		}
		library := &areaLibrary{areas: map[task.Digest]inventory.Area{}}
		if err := inventory.WalkLive(t.Context(), c.Leader(), library); err != nil {
			t.Fatal(err)
		}
		if got := library.areas; got[p.Spec.Program] != inventory.Public || got[model] != inventory.Public || got[own] != inventory.Outputs {
			t.Errorf("a backup would look in %v", got)
		}

		other, log := connectAs(t, c, c.NewParty(2))
		if _, err := other.Submit(t.Context(), planWithModel(t, "other"), 0, t.Logf); err != nil || log.uploads[protocol.PathBlobs+model.String()] > 0 {
			t.Errorf("another account got %v, and uploaded %v", err, log.uploads)
		}

		cache := &emptyCache{RoundTripper: c.Client().Transport}
		for seed := range uint64(2) {
			defer runVolunteer(t, c, seed, cache, "http://cache.test")()
		}
		time.Sleep(2 * time.Minute)
		if job := c.Job(id); job.Levels[0].Released != 2 {
			t.Errorf("got %+v", job)
		}
		for digest, want := range map[task.Digest]bool{p.Spec.Program: true, model: true, own: false} {
			if _, asked := cache.asked.Load(digest); asked != want {
				t.Errorf("the site's cache was asked for %s: %t, want %t", digest.Short(), asked, want)
			}
		}
	})
}

// areaLibrary records in which area each blob is needed.
type areaLibrary struct {
	inventory.Library
	areas map[task.Digest]inventory.Area
}

func (l *areaLibrary) Take(_ context.Context, needed []inventory.Needed) error {
	for _, n := range needed {
		l.areas[n.Digest] = n.Area
	}
	return nil
}

func (l *areaLibrary) Open(ctx context.Context, needed []inventory.Needed, _ func(int, []byte) error) error {
	return l.Take(ctx, needed)
}

func TestA1ListingAFileAsPublicIsNoPermission(t *testing.T) {
	withPrivateJob(t, 800, func(t *testing.T, j *privateJob) {
		other, s, secret := j.NewPublisher(2, program(t)), spec(t, 1, 1), task.Sum(j.input)
		s.Private = &task.Privacy{Salt: task.Digest{2}}
		s.Inputs = []task.Input{{Path: "data", Blob: secret, Size: int64(len(j.input))}}
		for _, s.PublicFiles = range [][]task.Digest{{s.Program}, {s.Program, secret}} {
			r := other.Send(other.Envelope(protocol.PurposeSubmit, protocol.Submit{Project: other.Project, Spec: protocol.EncodeSpec(s)}))
			if r.Error == nil || r.Error.Code != protocol.CodeMissingBlob {
				t.Errorf("with %d public files, got %+v", len(s.PublicFiles), r)
			}
		}
		s.Inputs, s.PublicFiles = nil, []task.Digest{s.Program}
		other.Submit(s)
	})
}

// asVersion4 hides the field that coordinators of version 4 lack in a cluster's description.
type asVersion4 struct{ http.RoundTripper }

func (w asVersion4) RoundTrip(r *http.Request) (*http.Response, error) {
	res, err := w.RoundTripper.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(res.Body)
	res.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body, []byte("supported_version"), []byte("something_unknown"))))
	return res, err
}

func TestAnOlderClusterGetsAllFilesPrivately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.NewAt(t, 1, 4)
		defer c.Stop()
		a, log := connectAs(t, c, c.NewParty(1))
		log.RoundTripper = asVersion4{log.RoundTripper}
		p := planWithModel(t, "own")
		if _, err := a.Submit(t.Context(), p, 0, t.Logf); err != nil {
			t.Fatal(err)
		}
		if public, private := c.Copies(p.Spec.Inputs[0].Blob); public != 0 || private != 1 {
			t.Errorf("the model has %d public and %d private copies", public, private)
		}
	})
}

func TestAPrivateChainHasPublicFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p, model := c.NewPublisher(1, program(t)), []byte("a model")
		if err := p.Upload(protocol.PathBlobs, model); err != nil {
			t.Fatal(err)
		}
		first, second := spec(t, 1, 1), spec(t, 1, 1)
		second.Inputs = []task.Input{{Path: "model", Blob: task.Sum(model), Size: int64(len(model))}}
		for _, s := range []*task.JobSpec{first, second} {
			s.Private = &task.Privacy{Salt: task.Digest{1}}
			s.SetPublicFiles([]task.Digest{s.Program, task.Sum(model)})
		}
		p.SubmitChain(task.Step{Name: "first", Job: *first}, task.Step{Name: "second", Job: *second, After: []task.Link{{Name: "first"}}})
		later(t, c, 49*time.Hour)
		wantCopies(t, c, "the model of a step that has not begun", model, 1, 0)
	})
}

// Run it with -v to see the shares.
func TestNineDownloadsOfAPrivateInput(t *testing.T) {
	const volunteers, size = 9, 4 << 20 // a larger input would be fetched only as a real program reads it
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		dir, input := t.TempDir(), make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{}).Read(input) // it never fails
		if err := os.WriteFile(filepath.Join(dir, "noise"), input, 0o600); err != nil {
			t.Fatal(err)
		}
		p := planIn(t, dir, true, "noise")
		p.Spec.Split.Range.To = 1000
		a, _ := connectAs(t, c, c.NewParty(1))
		if _, err := a.Submit(t.Context(), p, 0, t.Logf); err != nil {
			t.Fatal(err)
		}
		log := &traffic{RoundTripper: c.Client().Transport, uploads: map[string]int{}, served: map[string]int{}}
		var stops []func()
		for seed := range uint64(volunteers) {
			stops = append(stops, runVolunteer(t, c, seed, log, ""))
		}
		time.Sleep(5 * time.Second)
		for _, stop := range stops {
			stop()
		}
		var shares []int
		for _, sent := range log.served {
			shares = append(shares, 100*sent/(volunteers*size))
		}
		t.Logf("the coordinators' shares of %d downloads are %v %%", volunteers, shares)
		if len(shares) != 3 || slices.Max(shares) > 50 || shares[0]+shares[1]+shares[2] < 97 {
			t.Error("the downloads were not spread, or did not finish")
		}
	})
}
