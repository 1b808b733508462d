package blobs_test

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/dir"
	"github.com/sheafgrid/sheaf/task"
)

// damagedCluster returns three nodes with a large blob, whose middle is damaged on the first two.
func damagedCluster(t *testing.T) (*cluster, []byte) {
	var dirs []string
	c := newClusterOn(t, 3, func() storage.Blobs {
		dirs = append(dirs, t.TempDir())
		s, err := dir.Open(t.Context(), dir.Config{Path: dirs[len(dirs)-1]})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.Close() })
		return s
	})
	b := make([]byte, 3*storage.ChunkSize)
	rand.NewChaCha8([32]byte{}).Read(b)
	for _, s := range c.inner { // a node that served its peers would have the blob in its cache
		if err := s.Put(t.Context(), task.Sum(b), int64(len(b)), bytes.NewReader(b)); err != nil {
			t.Fatal(err)
		}
	}
	for _, root := range dirs[:2] {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if stored, _ := os.ReadFile(path); len(stored) >= len(b) {
				stored[len(b)/2] ^= 1
				return os.WriteFile(path, stored, 0o600)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return c, b
}

func TestALossEndsWhenAPeerReturns(t *testing.T) {
	t.Parallel()
	c, b := damagedCluster(t)
	s := c.stores[0]
	c.down[2] = true
	if _, err := s.In(blobs.Public).Open(t.Context(), task.Digest{1}); !errors.Is(err, storage.ErrNotFound) || len(s.Lost()) > 0 {
		t.Fatalf("an unknown digest: %v, and the losses %v", err, s.Lost())
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := s.In(blobs.Public).ReadAll(ctx, task.Sum(b), int64(len(b))); !protocol.HasCode(err, protocol.CodeDamaged) || len(s.Lost()) != 1 {
		t.Fatalf("got %v, and the losses %v", err, s.Lost())
	}
	if _, err := s.In(blobs.Public).Open(ctx, task.Sum(b)); !protocol.HasCode(err, protocol.CodeDamaged) {
		t.Errorf("opening the lost blob: %v", err)
	}
	c.down[2] = false
	s.RetryLost(ctx)
	if _, err := s.In(blobs.Public).ReadAll(ctx, task.Sum(b), int64(len(b))); err != nil || len(s.Lost()) > 0 {
		t.Errorf("got %v, and the losses %v", err, s.Lost())
	}
}

func TestALostBlobHoldsUpNoNewMember(t *testing.T) {
	t.Parallel()
	c, b := damagedCluster(t)
	if err := c.inner[2].Delete(t.Context(), task.Sum(b)); err != nil {
		t.Fatal(err)
	}
	if g, err := c.stores[2].Gather(t.Context(), 0, new(blobs.Copied)); err != nil || g.Incomplete != nil {
		t.Errorf("gathering: %+v, %v", g, err)
	}
	change := blobs.Change{Self: "a", Voters: map[task.NodeID]bool{"a": true, "c": true}}
	for k := 1; k < 3; k++ {
		change.Peers = append(change.Peers, blobs.NewPeer(nodeName(k), c.urls[k], 0, http.DefaultClient))
	}
	if got, err := c.stores[0].Level(t.Context(), change); err != nil || got.Short != 0 || got.Lost != 1 {
		t.Errorf("levelling: %+v, %v", got, err)
	}
}

func FuzzLossFile(f *testing.F) {
	f.Add([]byte(`{"format":1,"lost":[{"area":"outputs"},{"area":"other"}]}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		path := filepath.Join(t.TempDir(), "lost.json")
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		alone := func() (blobs.Peers, error) { return blobs.Peers{Voter: true}, nil }
		s := blobs.New(newMemory(t), newMemory(t), alone, slog.New(slog.DiscardHandler))
		s.UseLossFile(path)
		defer s.Close()
		s.RetryLost(t.Context())
	})
}
