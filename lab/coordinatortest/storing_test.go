package coordinatortest_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/lab/faulty"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage/partial"
	"github.com/sheafgrid/sheaf/task"
)

// impatientProxy breaks off each upload after a time, and takes a while to pass on the sender's next question.
type impatientProxy struct {
	http.RoundTripper
	limit, delay time.Duration
	bodies       *atomic.Int64
}

func (p impatientProxy) RoundTrip(r *http.Request) (*http.Response, error) {
	switch r.Header.Get(protocol.HeaderOffset) {
	case "":
		return p.RoundTripper.RoundTrip(r)
	case "0":
		p.bodies.Add(1)
	case protocol.OffsetUnknown:
		time.Sleep(p.delay)
	}
	ctx, cancel := context.WithCancel(r.Context())
	time.AfterFunc(p.limit, cancel)
	return p.RoundTripper.RoundTrip(r.WithContext(ctx))
}

func TestStoringAnUploadOutlivesItsRequests(t *testing.T) {
	for name, c := range map[string]struct{ storing, delay time.Duration }{
		"many connections break":        {storing: 5 * time.Minute},
		"it ends while nobody is there": {storing: 30 * time.Second, delay: 20 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				kept, err := partial.Open(t.TempDir())
				if err != nil {
					t.Fatal(err)
				}
				defer kept.Close()
				cluster := coordinatortest.NewOf(t, 1, func(p *coordinator.Parts) { p.Uploads.Partial = kept })
				defer cluster.Stop()
				public, _ := cluster.LeaderNode().Stores()
				public.Script(faulty.Fault{Op: faulty.Put, Before: func(ctx context.Context) error {
					pace.Sleep(ctx, c.storing)
					return ctx.Err()
				}})
				proxy := impatientProxy{cluster.Client().Transport, 20 * time.Second, c.delay, new(atomic.Int64)}
				a := connectThrough(t, cluster, proxy, new(bytes.Buffer))
				open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(largeInput)), nil }
				if err := a.Remote.Upload(t.Context(), a.Key, protocol.PathBlobs, task.Sum(largeInput), int64(len(largeInput)), open); err != nil {
					t.Fatal(err)
				}
				if sent, stored := proxy.bodies.Load(), public.Calls(faulty.Put); sent != 1 || stored != 1 {
					t.Errorf("the file was sent %d times and stored %d times", sent, stored)
				}
				wantCopies(t, cluster, "the upload", largeInput, 1, 0)
			})
		})
	}
}
