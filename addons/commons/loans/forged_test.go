package loans_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"testing"

	"golang.org/x/mod/sumdb/note"

	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// forgedLog is a cluster that signs whatever a test tells it to, which no real coordinator does.
type forgedLog struct {
	sync.Mutex
	id       task.ClusterID
	key      string
	signer   note.Signer
	entries  [][]byte // fewer than 256
	latest   uint64
	down     bool
	hangs    bool
	swapped  bool // it serves other entries than it has signed
	requests int
}

func newForgedLog(id byte) *forgedLog {
	f := &forgedLog{id: task.ClusterID{id}}
	f.newKey()
	f.add(&protocol.AnnouncedEpoch{})
	return f
}

func (f *forgedLog) newKey() {
	private, public, _ := note.GenerateKey(rand.Reader, f.id.String())
	f.key = public
	f.signer, _ = note.NewSigner(private)
}

func (f *forgedLog) add(a protocol.Announcement) {
	f.latest = uint64(len(f.entries))
	f.entries = append(f.entries, protocol.EncodeAnnouncement(1, a))
}

func (f *forgedLog) report(lender string, results, credit, earned uint64) {
	total := protocol.LenderTotal{Lender: lender, Given: protocol.Given{Results: results, Credit: credit}}
	f.add(&protocol.AnnouncedBorrowed{Lenders: []protocol.LenderTotal{total}, Earned: earned})
}

func (f *forgedLog) Close() {}

func (f *forgedLog) Network() remote.Network { return remote.Internet }

func (f *forgedLog) Read(ctx context.Context, path string, _ int64) ([]byte, error) {
	f.Lock()
	b, err := f.file(strings.TrimPrefix(path, protocol.PathLog))
	hangs := f.hangs
	f.Unlock()
	if hangs {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return b, err
}

func (f *forgedLog) file(path string) (b []byte, _ error) {
	f.requests++
	switch {
	case f.down:
		return nil, errors.New("connection refused")
	case strings.HasPrefix(path, protocol.PathLatestBorrowed):
		return json.Marshal(protocol.LatestBorrowed{Key: f.key, Entry: f.latest})
	case path == "checkpoint":
		var tree task.Tree
		for _, e := range f.entries {
			tree.Add(e)
		}
		c := publiclog.Checkpoint{Origin: f.id.String(), Size: tree.Size(), Root: tree.Root()}
		return note.Sign(&note.Note{Text: c.Text()}, f.signer)
	}
	tile, err := publiclog.ParseTile(strings.TrimPrefix(path, "tile/"))
	for _, e := range f.entries[:tile.W] {
		switch hash := task.LeafHash(e); {
		case tile.L >= 0:
			b = append(b, hash[:]...)
		case f.swapped:
			b = protocol.AppendBundled(b, f.entries[f.latest])
		default:
			b = protocol.AppendBundled(b, e)
		}
	}
	return b, err
}

func (f *forgedLog) open(t *testing.T) *publiclog.Reader {
	t.Helper()
	r, err := publiclog.Open(t.Context(), f, f.key)
	if err != nil {
		t.Fatal(err)
	}
	return r
}
