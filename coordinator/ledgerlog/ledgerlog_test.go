package ledgerlog_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/ledgerlog"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// node is a cluster of one, with its blobs, whose log grows.
type node struct {
	t       testing.TB
	s       *state.State
	number  uint64
	bundles map[task.Digest][]byte
}

var operator = task.Key{1}

// begun is how many entries a log begins with: the policy, the first keys for lots, and the
// program.
const begun = 4

func newNode(t testing.TB) *node {
	n := &node{t: t, s: state.New(), bundles: map[task.Digest][]byte{}}
	n.apply(
		&state.InitCluster{ID: task.ClusterID{7}, Secret: []byte("secret"), Operator: operator, Version: state.Newest},
		&state.CreateProject{Request: n.request(operator), Name: "p"},
		&state.Publish{Request: n.request(operator), Project: "p", App: "a", Program: task.Digest{1}, Meter: 1},
		&state.Enrol{Request: n.request(task.Key{2}), Account: task.Key{3}, AccountName: "a", HostName: "h"},
	)
	return n
}

// View and ReadAll make it what a log is served from.
func (n *node) View(fn func(*state.State)) { fn(n.s) }

func (n *node) ReadAll(_ context.Context, digest task.Digest, limit int64) ([]byte, error) {
	b, ok := n.bundles[digest]
	if !ok || int64(len(b)) > limit {
		return nil, storage.ErrNotFound
	}
	return b, nil
}

func (n *node) request(key task.Key) state.Request {
	n.number++
	return state.Request{Key: key, Session: 1, Number: n.number}
}

func (n *node) apply(commands ...state.Command) (results []state.Result) {
	n.t.Helper()
	results = n.s.Apply(1, commands)
	for i, r := range results {
		if r.Answer.Error != nil {
			n.t.Fatalf("%T: %v", commands[i], r.Answer.Error)
		}
	}
	return results
}

// release adds entries to the log.
func (n *node) release(entries int) {
	n.t.Helper()
	id, _ := n.s.ProjectByName("p")
	for range entries {
		n.apply(&state.Admit{Request: n.request(operator), Project: "p", Class: charter.Civic - n.s.Project(id).Class})
	}
}

// bundle puts one bundle away.
func (n *node) bundle() {
	number, body, ok := n.s.Log.FullBundle()
	if !ok {
		n.t.Fatal("there is no full bundle")
	}
	n.bundles[task.Sum(body)] = body
	n.apply(&state.Bundle{Number: number, Digest: task.Sum(body)})
}

// source reads a log directly, and may change what it reads.
type source struct {
	log    *ledgerlog.Log
	change func(path string, b []byte) []byte
}

func (s source) Read(ctx context.Context, path string, limit int64) (b []byte, err error) {
	if tile, ok := strings.CutPrefix(path, "tile/"); ok {
		b, err = s.log.Tile(ctx, tile)
	} else if path == "checkpoint" {
		b, err = s.log.Checkpoint()
	} else {
		err = fmt.Errorf("no log has %s", path)
	}
	if s.change != nil && err == nil {
		b = s.change(path, b)
	}
	if err == nil && int64(len(b)) > limit { // as Folder does
		err = fmt.Errorf("%w: %s has %d bytes, at most %d were wanted", publiclog.ErrWrong, path, len(b), limit)
	}
	return b, err
}

func open(t *testing.T, log *ledgerlog.Log, change func(string, []byte) []byte) (*publiclog.Reader, error) {
	t.Helper()
	key, err := log.Key()
	if err != nil {
		t.Fatal(err)
	}
	return publiclog.Open(t.Context(), source{log, change}, key)
}

// readAll reads every entry, and proves each in both ways.
func readAll(t *testing.T, r *publiclog.Reader, key string) {
	t.Helper()
	var tree task.Tree
	err := r.Entries(t.Context(), 0, r.Size, func(i uint64, e []byte) error {
		if i != tree.Size() {
			return fmt.Errorf("entry %d follows %d others", i, tree.Size())
		}
		tree.Add(e)
		if i%97 != 0 {
			return nil
		}
		proof, err := r.Prove(t.Context(), i)
		if err != nil {
			return err
		}
		p, err := publiclog.OpenProof(proof.Text(), key)
		if err == nil && (p.Index != i || !bytes.Equal(p.Entry, e) || p.Checkpoint != r.Checkpoint) {
			err = fmt.Errorf("the proof of entry %d is read as %+v", i, p)
		}
		return err
	})
	if err != nil || tree.Size() != r.Size || tree.Root() != r.Root {
		t.Errorf("of %d entries %d were read: %v", r.Size, tree.Size(), err)
	}
}

// A log is read and proved at any size, whether its bundles have left the state or
// not, and each size extends all before.
func TestLogIsReadAndProved(t *testing.T) {
	n := newNode(t)
	log := ledgerlog.New(n, n)
	var before []publiclog.Checkpoint
	for _, step := range []struct{ releases, bundles int }{{0, 0}, {1, 0}, {254 - begun, 0}, {1, 0}, {0, 1}, {1, 0}, {600, 0}, {0, 1}, {0, 1}} {
		n.release(step.releases)
		for range step.bundles {
			n.bundle()
		}
		r, err := open(t, log, nil)
		if err != nil {
			t.Fatal(err)
		}
		key, _ := log.Key()
		readAll(t, r, key)
		before = append(before, r.Checkpoint)
		for _, old := range before {
			if err := r.Extends(t.Context(), old); err != nil {
				t.Errorf("%d entries after %d: %v", r.Size, old.Size, err)
			}
			other := old
			other.Root[5] ^= 1
			if r.Extends(t.Context(), other) == nil && old.Size > 0 {
				t.Errorf("%d entries extend %d others", r.Size, old.Size)
			}
		}
		var few []uint64
		err = r.Entries(t.Context(), r.Size-min(r.Size, 2), r.Size+9, func(i uint64, _ []byte) error { few = append(few, i); return nil })
		if err != nil || uint64(len(few)) != min(2, r.Size) {
			t.Errorf("the last entries of %d are %v, %v", r.Size, few, err)
		}
	}
	r, err := open(t, log, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Extends(t.Context(), publiclog.Checkpoint{Origin: r.Origin, Size: r.Size + 1}); !errors.Is(err, publiclog.ErrWrong) {
		t.Errorf("a log that has lost an entry: %v", err)
	}
}

// Whatever bit of a file is another one, the log is refused, or nothing of it was
// looked at.
func TestChangedLogIsRefused(t *testing.T) {
	n := newNode(t)
	n.release(600 - begun)
	n.bundle()
	log := ledgerlog.New(n, n)
	rnd := rand.New(rand.NewPCG(1, 1))
	for _, file := range []string{"checkpoint", "tile/0/000", "tile/0/001", "tile/0/002.p/88", "tile/1/000.p/2", "tile/entries/000", "tile/entries/002.p/88"} {
		for range 20 {
			met := false
			r, err := open(t, log, func(path string, b []byte) []byte {
				if path == file {
					met = true
					b = append([]byte(nil), b...)
					b[rnd.IntN(len(b))] ^= 1 << rnd.IntN(8)
				}
				return b
			})
			if err == nil {
				err = r.Entries(t.Context(), 0, r.Size, func(uint64, []byte) error { return nil })
			}
			if !met || !errors.Is(err, publiclog.ErrWrong) {
				t.Fatalf("%s was changed (%v), and the log read with %v", file, met, err)
			}
		}
	}
}

// A proof holds for one entry at one place.
func TestChangedProofIsRefused(t *testing.T) {
	n := newNode(t)
	n.release(5 - begun)
	log := ledgerlog.New(n, n)
	r, err := open(t, log, nil)
	if err != nil {
		t.Fatal(err)
	}
	p, err := r.Prove(t.Context(), 3)
	if err != nil {
		t.Fatal(err)
	}
	key, _ := log.Key()
	text := p.Text()
	for i := range text {
		for _, bit := range []byte{1, 32} {
			changed := bytes.Clone(text)
			changed[i] ^= bit
			if p, err := publiclog.OpenProof(changed, key); !errors.Is(err, publiclog.ErrWrong) {
				t.Errorf("with byte %d changed it is read as %+v, %v", i, p, err)
			}
		}
	}
	if _, err := r.Prove(t.Context(), 5); err == nil {
		t.Error("an entry that is not there was proved")
	}
}

// Only what is there is served, and by its one name.
// A checkpoint of another log is called that, and not a forgery.
func TestCheckpointOfAnotherLog(t *testing.T) {
	one, other := newNode(t), &node{t: t, s: state.New()}
	other.apply(&state.InitCluster{ID: task.ClusterID{8}, Secret: []byte("another"), Operator: operator, Version: state.Newest})
	key, err := ledgerlog.New(one, one).Key()
	if err != nil {
		t.Fatal(err)
	}
	signed, err := ledgerlog.New(other, other).Checkpoint()
	if err != nil {
		t.Fatal(err)
	}
	_, err = publiclog.OpenCheckpoint(signed, key)
	expectFault(t, err, publiclog.FaultOther)
	own, err := ledgerlog.New(one, one).Checkpoint()
	if err != nil {
		t.Fatal(err)
	}
	own[len(own)-10] ^= 1
	_, err = publiclog.OpenCheckpoint(own, key)
	expectFault(t, err, publiclog.FaultSignature)
}

func TestTilesHaveOneName(t *testing.T) {
	n := newNode(t)
	n.release(300 - begun)
	log := ledgerlog.New(n, n)
	for path, size := range map[string]int{
		"0/000": 8192, "0/000.p/3": 96, "0/001.p/44": 44 * 32, "1/000.p/1": 32,
		"0/001.p/45": 0, "0/001": 0, "1/000": 0, "1/000.p/2": 0, "2/000.p/1": 0, "7/000": 0, "8/000": 0, "63/000": 0, "0/002.p/1": 0, "entries/002": 0,
		"0/x999/x999/x999/x999/x999/x999/999": 0, "0/x036/x028/x797/x018/x963/968": 0,
		"0/0": -1, "0/1.p/3": -1, "0/000.p/0": -1, "0/000.p/256": -1, "0/000.p/03": -1, "data/000": -1, "-1/000": -1, "00/000": -1, "": -1, "entries/": -1, "8/0/000": -1, "0/x000/000": -1,
	} {
		b, err := log.Tile(t.Context(), path)
		switch {
		case size > 0 && (err != nil || len(b) != size):
			t.Errorf("%s has %d bytes, %v; want %d", path, len(b), err, size)
		case size == 0 && !protocol.HasCode(err, protocol.CodeNotFound) && !protocol.HasCode(err, protocol.CodeMalformed):
			t.Errorf("%s is served with %d bytes, %v; want none", path, len(b), err)
		case size < 0 && !protocol.HasCode(err, protocol.CodeMalformed):
			t.Errorf("%s is served with %d bytes, %v; want it refused as no path", path, len(b), err)
		}
	}
}

// Who holds the secret signs alike; another secret is another key.
func TestKeyFollowsFromTheSecret(t *testing.T) {
	a, b := newNode(t), newNode(t)
	one, other := ledgerlog.New(a, a), ledgerlog.New(b, b)
	first, _ := one.Key()
	if second, err := other.Key(); err != nil || first != second || !strings.HasPrefix(first, "07000000000000000000000000000000+") {
		t.Errorf("the keys are %s and %s, %v", first, second, err)
	}
	signed, err := one.Checkpoint()
	if err != nil {
		t.Fatal(err)
	}
	if err := b.s.Renew(state.Renewal{Secret: make([]byte, 32)}); err != nil {
		t.Fatal(err)
	}
	renewed, _ := other.Key()
	if _, err := publiclog.OpenCheckpoint(signed, renewed); !errors.Is(err, publiclog.ErrWrong) {
		t.Errorf("a checkpoint of before the restore is taken for one of after it: %v", err)
	}
	if _, err := publiclog.OpenCheckpoint(signed, first+"\n"); err != nil {
		t.Error(err)
	}
	if _, err := ledgerlog.New(&node{s: state.New()}, a).Checkpoint(); !protocol.HasCode(err, protocol.CodeOverloaded) {
		t.Errorf("a node without a cluster signs: %v", err)
	}
}
