package uploads

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/fakenode"
	"github.com/sheafgrid/sheaf/lab/memory"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// lagging is a follower whose log the test advances.
type lagging struct {
	*fakenode.Leader
	changed atomic.Value // chan struct{}
}

func (l *lagging) Serving() bool            { return false }
func (l *lagging) Changed() <-chan struct{} { return l.changed.Load().(chan struct{}) }
func (l *lagging) publish()                 { close(l.changed.Swap(make(chan struct{})).(chan struct{})) }

func TestFollowerWaitsForTheAttemptOfAnUpload(t *testing.T) {
	private := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	key, output := task.Key(private.Public().(ed25519.PublicKey)), []byte("output")
	enrolled := func(t *testing.T) *fakenode.Leader {
		l := fakenode.New(t, 0, 1)
		l.Apply(t, &state.Enrol{Request: l.Request(key), Account: fakenode.Key(1), HostName: "host", Facts: protocol.HostFacts{OS: "linux", Memory: 2 << 30}})
		return l
	}
	assign := func(t *testing.T, l *fakenode.Leader) (id task.AttemptID) {
		l.View(func(s *state.State) {
			l.Apply(t, &state.Exchange{Request: l.Request(key), Assign: []state.Assignment{{Stage: 1}}})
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
		node := &lagging{Leader: enrolled(t)}
		node.changed.Store(make(chan struct{}))
		s := New(Config{Node: node, Outputs: Area{Store: outputs}})
		s.Asked = func(protocol.State) (task.HostID, int64) { return 0, 0 }
		s.Network = func(*http.Request) netip.Prefix { return netip.Prefix{} }
		upload := func(when string, status int, wait time.Duration) {
			t.Helper()
			r := httptest.NewRequest(http.MethodPut, protocol.OutputsPath(attempt)+task.Sum(output).String(), bytes.NewReader(output))
			r.Header.Set(protocol.HeaderKey, key.String())
			r.Header.Set(protocol.HeaderSignature, protocol.EncodeSignature(protocol.SignUpload(private, task.ClusterID{}, task.Sum(output))))
			w, began := httptest.NewRecorder(), time.Now()
			r.SetPathValue("attempt", fmt.Sprint(uint64(attempt)))
			r.SetPathValue("digest", task.Sum(output).String())
			if err := s.ServeOutput(w, r); err != nil {
				http.Error(w, err.Error(), protocol.AsError(err).Code.HTTPStatus())
			}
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
			assign(t, node.Leader)
			node.publish()
		})
		upload("the attempt arrives", http.StatusNoContent, followerLag/2)
	})
}
