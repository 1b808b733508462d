package loadgen

import (
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// uploader returns a host whose outputs are too large for a report.
func uploader(t *testing.T, nodes ...Node) *host {
	t.Helper()
	l, err := New(Config{
		Nodes: nodes, Hosts: 1, Batch: 1, Replicate: 1, Jobs: make([]task.JobID, 1), Random: rand.NewChaCha8([32]byte{}),
		OutputSize: func(task.Digest) int { return protocol.MaxInline + 1 },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.hosts[0].disconnect)
	return l.hosts[0]
}

func TestUploadsAreSpreadEvenlyOverTheHealthyNodes(t *testing.T) {
	h := uploader(t, make([]Node, 3)...)
	h.load.avoidUntil[1].Store(math.MaxInt64)
	var got [3]int
	for serial := range task.AttemptID(60) {
		got[h.uploadNode(serial<<32, task.Digest{}, 0)]++
	}
	if want := [3]int{30, 0, 30}; got != want {
		t.Errorf("the nodes got %v uploads, want %v", got, want)
	}
}

func TestStaleConnectionDoesNotCountAgainstItsNode(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(http.StatusNoContent)
	}))
	defer server.Close()
	h := uploader(t, Node{Address: server.Listener.Addr().String()})
	for range 2 {
		if err := h.upload(t.Context(), &attempt{}); err != nil {
			t.Fatal(err)
		}
		server.CloseClientConnections()
	}
	if h.load.avoidUntil[0].Load() != 0 {
		t.Error("the hosts avoid a node that only closed an idle connection")
	}
}

func TestHostBacksOffFromANodeThatRefusesUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := uploader(t, make([]Node, 3)...)
		first := func() int { return h.uploadNode(1<<32, task.Digest{}, 0) }
		node := first()
		for _, pause := range []time.Duration{time.Second, 2 * time.Second, 4 * time.Second} {
			h.refusals[node].extend()
			time.Sleep(pause - time.Millisecond)
			during := first()
			time.Sleep(time.Millisecond)
			if during == node || first() != node {
				t.Errorf("node %d was to be avoided for %s; the host chose node %d, then node %d", node, pause, during, first())
			}
		}
	})
}
