package remote_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// after answers as h does, but not before some time has passed.
func after(d time.Duration, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(b))
		select {
		case <-time.After(d):
			h(w, r)
		case <-r.Context().Done():
		}
	}
}

// Who falls silent is left within seconds where another one answers; who is slow, or at
// the end of a slow line, is not.
func TestNobodyWaitsForTheSilent(t *testing.T) {
	b, digest := content(300_000)
	describes := text(200, "application/json", asJSON(t, view()))
	serves := func(w http.ResponseWriter, r *http.Request) {
		switch r.Method {
		case http.MethodPost:
			replies(done())(w, r)
		case http.MethodPut:
			_, _ = io.Copy(io.Discard, r.Body)
			w.WriteHeader(http.StatusNoContent)
		default:
			blobs(b, 0, false)(w, r)
		}
	}
	calls := map[string]func(ctx context.Context, r *remote.Remote) error{
		"request": func(ctx context.Context, r *remote.Remote) error { _, err := r.Send(ctx, []byte("x")); return err },
		"upload": func(ctx context.Context, r *remote.Remote) error {
			attempt := task.AttemptID(protocol.UploadMember(0, digest, 2)) << 32 // its upload goes to a first
			return r.UploadOutput(ctx, key, attempt, digest, int64(len(b)), func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b)), nil })
		},
		"download": func(ctx context.Context, r *remote.Remote) error {
			var got bytes.Buffer
			err := r.Download(ctx, digest, 0, int64(len(b)), &got)
			if err == nil && !bytes.Equal(got.Bytes(), b) {
				err = errors.New("other bytes came")
			}
			return err
		},
		"reading": func(ctx context.Context, r *remote.Remote) error { _, err := r.Read(ctx, "/v1/x", 1<<20); return err },
		"stream": func(ctx context.Context, r *remote.Remote) error {
			_, body, err := r.Open(ctx, "/v1/x", 0, nil)
			if err == nil {
				_, err = io.Copy(io.Discard, body)
				err = errors.Join(err, body.Close())
			}
			return err
		},
	}
	for name, c := range map[string]struct {
		a, b     http.HandlerFunc
		describe [2]http.HandlerFunc // how they say which cluster they are of
		most     time.Duration       // that a call takes
		asked    int                 // how often b is
	}{
		"silent":               {a: hang, b: serves, describe: [2]http.HandlerFunc{hang, describes}, most: 3 * time.Second, asked: 1},
		"both well":            {a: serves, b: serves, describe: [2]http.HandlerFunc{describes, describes}, most: 0},
		"has much to do":       {a: after(25*time.Second, serves), b: serves, describe: [2]http.HandlerFunc{describes, describes}, most: 25 * time.Second},
		"a slow line":          {a: after(9*time.Second, serves), b: serves, describe: [2]http.HandlerFunc{after(4*time.Second, describes), after(3*time.Second, describes)}, most: 9 * time.Second},
		"silent on a bad line": {a: hang, b: after(3*time.Second, serves), describe: [2]http.HandlerFunc{hang, after(3*time.Second, describes)}, most: 14 * time.Second, asked: 1},
	} {
		for call, do := range calls {
			t.Run(name+", "+call, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n := newNetwork(t)
					defer n.close()
					asked := 0
					for i, host := range []string{"a:80", "b:80"} {
						n.serve(host, func(w http.ResponseWriter, r *http.Request) {
							switch {
							case r.URL.Path == protocol.PathCluster:
								c.describe[i](w, r)
							case i == 0:
								c.a(w, r)
							default:
								asked++
								c.b(w, r)
							}
						})
					}
					began := time.Now()
					err := do(t.Context(), n.open("http://a", "http://b"))
					if took := time.Since(began); err != nil || took > c.most || asked != c.asked {
						t.Errorf("got %v after %s, with %d requests to the second one; want no error within %s and %d", err, took, asked, c.most, c.asked)
					}
				})
			})
		}
	}
}

// A transfer whose coordinator falls silent in the middle goes on at another one, where
// it was.
func TestTransfersLeaveTheSilent(t *testing.T) {
	b, digest := content(300_000)
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		defer n.close()
		for host, breaks := range map[string]int{"a:80": 100_000, "b:80": 0} {
			n.serve(host, func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.URL.Path != protocol.PathCluster:
					blobs(b, breaks, true)(w, r)
				case breaks > 0:
					hang(w, r)
				default:
					text(200, "application/json", asJSON(t, view()))(w, r)
				}
			})
		}
		var got bytes.Buffer
		began := time.Now()
		err := n.open("http://a", "http://b").Download(t.Context(), digest, 0, int64(len(b)), &got)
		if took := time.Since(began); err != nil || !bytes.Equal(got.Bytes(), b) || took > 5*time.Second {
			t.Errorf("got %v after %s, with %d bytes", err, took, got.Len())
		}
	})
}

// Who asks one coordinator, by an address that nobody else named, waits for it as long
// as it is there.
func TestOneThatIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		defer n.close()
		n.serve("a:80", text(200, "application/json", asJSON(t, view())))
		n.serve("c:80", func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == protocol.PathCluster {
				text(200, "application/json", asJSON(t, view()))(w, r)
				return
			}
			after(20*time.Second, text(200, "application/json", "7"))(w, r)
		})
		got := 0
		if err := n.open("http://a").GetJSONAt(t.Context(), "http://c", "/v1/x", &got); err != nil || got != 7 {
			t.Errorf("got %d, %v", got, err)
		}
	})
}

// Which cluster it is, is known within a moment, whoever is silent.
func TestFindingAClusterBesideTheSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		defer n.close()
		n.serve("a:80", hang)
		n.serve("b:80", text(200, "application/json", asJSON(t, view())))
		began := time.Now()
		if _, err := n.open("http://a", "http://b").Cluster(t.Context()); err != nil || time.Since(began) > time.Second {
			t.Errorf("got %v after %s", err, time.Since(began))
		}
	})
}
