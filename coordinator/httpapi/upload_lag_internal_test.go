package httpapi

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/lab/memory"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// lagging is a follower whose log the test advances.
type lagging struct {
	*leader
	changed atomic.Value // chan struct{}
}

func (l *lagging) Serving() bool            { return false }
func (l *lagging) Changed() <-chan struct{} { return l.changed.Load().(chan struct{}) }
func (l *lagging) publish()                 { close(l.changed.Swap(make(chan struct{})).(chan struct{})) }

// putOnly is a store that only takes uploads.
type putOnly struct {
	Store
	to *memory.Store
}

func (p putOnly) Put(ctx context.Context, digest task.Digest, size int64, r io.Reader) error {
	return p.to.Put(ctx, digest, size, r)
}

func (idle) Asked(protocol.State) (task.HostID, int64) { return 0, 0 }

func TestFollowerWaitsForTheAttemptOfAnUpload(t *testing.T) {
	private := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	key, output := task.Key(private.Public().(ed25519.PublicKey)), []byte("output")
	enrolled := func(t *testing.T) *leader {
		_, l := leading(t, 0, 1)
		l.apply(t, &state.Enrol{Request: l.request(key), Account: numbered(1), HostName: "host", Facts: protocol.HostFacts{OS: "linux", Memory: 2 << 30}})
		return l
	}
	assign := func(t *testing.T, l *leader) (id task.AttemptID) {
		l.View(func(s *state.State) {
			l.apply(t, &state.Exchange{Request: l.request(key), Assign: []state.Assignment{{Stage: 1}}})
			s.Attempts(1, 0, func(attempt task.AttemptID, _ *state.Attempt) { id = attempt })
		})
		return id
	}
	attempt := assign(t, enrolled(t))

	synctest.Test(t, func(t *testing.T) {
		outputs, err := memory.New(memory.Config{})
		if err != nil {
			t.Fatal(err)
		}
		node := &lagging{leader: enrolled(t)}
		node.changed.Store(make(chan struct{}))
		s := New(Config{Node: node, Dispatch: idle{}, Outputs: putOnly{to: outputs}, Refused: func(protocol.Code) {}})
		upload := func(when string, status int, wait time.Duration) {
			t.Helper()
			r := httptest.NewRequest(http.MethodPut, protocol.OutputsPath(attempt)+task.Sum(output).String(), bytes.NewReader(output))
			r.Header.Set(protocol.HeaderKey, key.String())
			r.Header.Set(protocol.HeaderSignature, protocol.EncodeSignature(protocol.SignUpload(private, task.ClusterID{}, task.Sum(output))))
			w, began := httptest.NewRecorder(), time.Now()
			s.ServeHTTP(w, r)
			if w.Code != status || time.Since(began) != wait {
				t.Errorf("%s: got %d %s after %s, want %d after %s", when, w.Code, w.Body, time.Since(began), status, wait)
			}
		}

		upload("no entry arrives", http.StatusTooManyRequests, followerLag)
		upload("the log is still stalled", http.StatusTooManyRequests, 0)

		node.publish()
		time.AfterFunc(followerLag/2, node.publish)
		upload("only other entries arrive", http.StatusTooManyRequests, followerLag)

		time.AfterFunc(followerLag/2, func() {
			assign(t, node.leader)
			node.publish()
		})
		upload("the attempt arrives", http.StatusNoContent, followerLag/2)
	})
}
