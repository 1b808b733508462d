// Package ledgerlog serves a cluster's public log, which publiclog checks. Package state writes the entries: releases, errors
// found in them later, hosts whose results count no more, and the keys of the lottery.
//
// Log serves the formats of C2SP, so that anybody's tools can watch (https://c2sp.org/tlog-tiles, and tlog-checkpoint).
// It makes each answer of the state and of at most one bundle, a public blob, and keeps nothing in memory.
//
// The key follows from the cluster's secret, so all nodes sign alike. A cluster that goes on from a backup has another
// secret, hence another key: its log may contradict what the old key has signed, which no log may do.
package ledgerlog

import (
	"context"
	"crypto/ed25519"
	"slices"

	"golang.org/x/mod/sumdb/note"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type Node interface {
	View(fn func(*state.State))
}

type Blobs interface {
	ReadAll(ctx context.Context, digest task.Digest, limit int64) ([]byte, error)
}

type Log struct {
	node  Node
	blobs Blobs
}

func New(node Node, blobs Blobs) *Log { return &Log{node: node, blobs: blobs} }

// size returns the number of entries in the log.
func (l *Log) size() (n uint64) {
	l.node.View(func(s *state.State) { n, _ = s.Log.Tree() })
	return n
}

// Tile is what stands at a path below "tile/": hashes, or a bundle of entries.
func (l *Log) Tile(ctx context.Context, path string) ([]byte, error) {
	t, err := publiclog.ParseTile(path)
	if err != nil {
		return nil, protocol.Refuse(protocol.CodeMalformed, "invalid tile %q; expected a path such as 0/x001/067 or entries/x001/067.p/8", path)
	}
	size := l.size()
	from, to := uint64(t.N)<<publiclog.TileHeight, uint64(t.N)<<publiclog.TileHeight+uint64(t.W)
	if level := max(t.L, 0); level > 64/publiclog.TileHeight-1 || uint64(t.N) > size>>publiclog.TileHeight || to > size>>(publiclog.TileHeight*level) {
		return nil, protocol.Refuse(protocol.CodeNotFound, "the log has %d entries, so tile %s does not exist", size, path)
	}
	if t.L > 0 {
		return l.upper(t.L, from, to), nil
	}
	entries, err := l.entries(ctx, from, to)
	var b []byte
	for _, e := range entries {
		if t.L < 0 {
			b = protocol.AppendBundled(b, e)
		} else {
			h := task.LeafHash(e)
			b = append(b, h[:]...)
		}
	}
	return b, err
}

// entries are those from ≤ i < to, of one bundle. They are there.
func (l *Log) entries(ctx context.Context, from, to uint64) (entries [][]byte, err error) {
	var bundle task.Digest
	l.node.View(func(s *state.State) {
		n := from / protocol.BundleEntries
		s.Log.Bundles(n, n+1, func(b *state.Bundled) { bundle = b.Digest })
		s.Log.Entries(from, to, func(e []byte) { entries = append(entries, e) })
	})
	if bundle.IsZero() {
		return entries, nil
	}
	b, err := l.blobs.ReadAll(ctx, bundle, protocol.MaxBundle)
	if err == nil {
		entries, err = protocol.SplitBundle(b)
	}
	if err != nil {
		return nil, err
	}
	return entries[:to-from], nil
}

// upper are the hashes from ≤ i < to of a level of tiles above the lowest. Each is the root over 256 of the level
// below; at level 1 those are the bundles'.
func (l *Log) upper(level int, from, to uint64) (tile []byte) {
	each := uint64(1) << (publiclog.TileHeight * (level - 1)) // bundles under one hash
	var roots []task.Digest
	var entries [][]byte // of full bundles that have not left the state yet
	l.node.View(func(s *state.State) {
		left := s.Log.Bundles(from*each, to*each, func(b *state.Bundled) { roots = append(roots, b.Root) })
		s.Log.Entries(max(left, from*each)*protocol.BundleEntries, to*each*protocol.BundleEntries, func(e []byte) { entries = append(entries, e) })
	})
	for full := range slices.Chunk(entries, protocol.BundleEntries) {
		var bundle task.Tree
		for _, e := range full {
			bundle.Add(e)
		}
		roots = append(roots, bundle.Root())
	}
	for ; len(roots) > 0; roots = roots[each:] {
		var tree task.Tree
		for _, r := range roots[:each] {
			tree.AddSubtree(r, 1)
		}
		root := tree.Root()
		tile = append(tile, root[:]...)
	}
	return tile
}

// Bundle reads the entries of a bundle, or those that will be in it.
func (l *Log) Bundle(ctx context.Context, number uint64) (entries [][]byte, err error) {
	size := l.size()
	from := number * protocol.BundleEntries
	if from >= size {
		return nil, nil
	}
	return l.entries(ctx, from, min(size, from+protocol.BundleEntries))
}

// Checkpoint is the log as this node knows it now, signed.
func (l *Log) Checkpoint() ([]byte, error) {
	var c publiclog.Checkpoint
	l.node.View(func(s *state.State) { c.Size, c.Root = s.Log.Tree() })
	k, err := l.signer()
	if err != nil {
		return nil, err
	}
	c.Origin = k.Name()
	return note.Sign(&note.Note{Text: c.Text()}, k)
}

// Sign returns a document that is signed with the log's key (publiclog.SignDocument).
func (l *Log) Sign(heading string, content any) ([]byte, error) {
	k, err := l.signer()
	if err != nil {
		return nil, err
	}
	return publiclog.SignDocument(k, heading, content)
}

// Key is the public key that checks the log's signatures, with its name.
func (l *Log) Key() (string, error) {
	k, err := l.signer()
	if err != nil {
		return "", err
	}
	return k.public, nil
}

// signer signs for the log: a note.Signer.
type signer struct {
	note.Verifier
	key    ed25519.PrivateKey
	public string // the verifier's key, with its name
}

func (s *signer) Sign(text []byte) ([]byte, error) { return ed25519.Sign(s.key, text), nil }

func (l *Log) signer() (*signer, error) {
	var id task.ClusterID
	var seed []byte
	l.node.View(func(s *state.State) {
		id = s.Cluster().ID
		seed = s.Cluster().Tag("sheaf public log key 1")
	})
	if id.IsZero() {
		return nil, answer.Later(300, "this coordinator has not loaded the cluster's log yet; try another coordinator")
	}
	key := ed25519.NewKeyFromSeed(seed)
	text, err := note.NewEd25519VerifierKey(id.String(), key.Public().(ed25519.PublicKey))
	if err != nil {
		return nil, err
	}
	v, err := note.NewVerifier(text)
	return &signer{v, key, text}, err
}
