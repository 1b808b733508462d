package publiclog

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Source provides the files of a log, under the paths that tlog-tiles defines. It is not trusted. If the source can
// tell that a file does not exist, the error wraps fs.ErrNotExist.
type Source interface {
	Read(ctx context.Context, path string, limit int64) ([]byte, error)
}

const MaxCheckpoint = 64 << 10 // bounds a checkpoint with its signatures, in bytes

// Reader reads a log as of one checkpoint, and verifies every entry that it returns.
type Reader struct {
	Checkpoint
	Signed []byte // the checkpoint as it was received
	Key    string // the key that signed the checkpoint

	source Source
	tiles  map[tlog.Tile][]byte // verified tiles, except full tiles of the lowest level
}

// Open reads the newest checkpoint of a log and checks it by the log's key.
func Open(ctx context.Context, source Source, key string) (*Reader, error) {
	signed, err := source.Read(ctx, PathCheckpoint, MaxCheckpoint)
	if err != nil {
		return nil, err
	}
	c, err := OpenCheckpoint(signed, key)
	return &Reader{Checkpoint: c, Signed: signed, Key: key, source: source, tiles: map[tlog.Tile][]byte{}}, err
}

// Extends proves that the log still has everything that it had at an earlier checkpoint.
func (r *Reader) Extends(ctx context.Context, old Checkpoint) error {
	switch {
	case old.Origin != r.Origin:
		return Wrongf(FaultOther, "the earlier checkpoint is for the log %s, but this log is %s", old.Origin, r.Origin)
	case old.Size > r.Size:
		return Wrongf(FaultRewind, "it had %d entries, and now has %d", old.Size, r.Size)
	case old.Size == 0:
		return nil
	}
	proof, err := prove(ctx, r, func(h tlog.HashReader) (tlog.TreeProof, error) {
		return tlog.ProveTree(int64(r.Size), int64(old.Size), h)
	})
	if err == nil && tlog.CheckTree(proof, int64(r.Size), tlog.Hash(r.Root), int64(old.Size), tlog.Hash(old.Root)) != nil {
		err = Wrongf(FaultFork, "the log's first %d entries have changed since the earlier checkpoint was signed", old.Size)
	}
	return err
}

// Entries calls fn for the entries from ≤ i < to, each proved to be in the log.
func (r *Reader) Entries(ctx context.Context, from, to uint64, fn func(i uint64, entry []byte) error) error {
	for to = min(to, r.Size); from < to; {
		entries, err := r.Bundle(ctx, from/protocol.BundleEntries)
		if err != nil {
			return err
		}
		for _, e := range entries[from%protocol.BundleEntries:] {
			if from == to {
				break
			}
			if err := fn(from, e); err != nil {
				return err
			}
			from++
		}
	}
	return nil
}

// Bundle returns the verified entries of the bundle with the given number.
func (r *Reader) Bundle(ctx context.Context, number uint64) ([][]byte, error) {
	first := number * protocol.BundleEntries
	n := int(min(protocol.BundleEntries, r.Size-first))
	t := tlog.Tile{H: TileHeight, L: -1, N: int64(number), W: n}
	b, width, err := r.file(ctx, t, protocol.MaxBundle)
	if err != nil {
		return nil, err
	}
	entries, err := protocol.SplitBundle(b)
	if err != nil || len(entries) != width {
		return nil, Wrongf(FaultBundle, "%s does not hold %d entries", PathTiles+TilePath(t), n)
	}
	entries = entries[:n]
	indexes := make([]int64, n)
	for i := range indexes {
		indexes[i] = tlog.StoredHashIndex(0, int64(first)+int64(i))
	}
	hashes, err := prove(ctx, r, func(h tlog.HashReader) ([]tlog.Hash, error) { return h.ReadHashes(indexes) })
	if err != nil {
		return nil, err
	}
	for i, e := range entries {
		if task.LeafHash(e) != task.Digest(hashes[i]) {
			return nil, Wrongf(FaultEntry, "entry %d differs from the entry that was signed", first+uint64(i))
		}
	}
	return entries, nil
}

// Tile returns the verified hashes of a tile.
func (r *Reader) Tile(ctx context.Context, t tlog.Tile) ([]byte, error) {
	return prove(ctx, r, func(h tlog.HashReader) ([]byte, error) { return tlog.ReadTileData(t, h) })
}

// RootAt returns the root hash that the log had at an earlier size.
func (r *Reader) RootAt(ctx context.Context, size int64) (tlog.Hash, error) {
	return prove(ctx, r, func(h tlog.HashReader) (tlog.Hash, error) { return tlog.TreeHash(size, h) })
}

// file reads a tile or a bundle, and returns how many hashes or entries it should have. If a partial file is gone, it
// reads the full file instead.
func (r *Reader) file(ctx context.Context, t tlog.Tile, limit int64) (b []byte, width int, err error) {
	path := PathTiles + TilePath(t)
	b, err = r.source.Read(ctx, path, limit)
	if whole := (tlog.Tile{H: t.H, L: t.L, N: t.N, W: 1 << TileHeight}); errors.Is(err, fs.ErrNotExist) && t != whole {
		if b, err = r.source.Read(ctx, PathTiles+TilePath(whole), max(limit, tlog.HashSize<<TileHeight)); err == nil {
			return b, whole.W, nil
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = Wrongf(FaultMissing, "the checkpoint needs %s: %w", path, err)
	}
	return b, t.W, err
}

// prove lets fn read hashes that are proved to be under the checkpoint.
func prove[T any](ctx context.Context, r *Reader, fn func(tlog.HashReader) (T, error)) (v T, err error) {
	t := tiles{ctx: ctx, reader: r}
	v, err = fn(tlog.TileHashReader(tlog.Tree{N: int64(r.Size), Hash: tlog.Hash(r.Root)}, &t))
	switch {
	case t.failed != nil:
		return v, t.failed // a read error says nothing about the hashes
	case err != nil:
		return v, Wrongf(FaultTile, "its tiles do not match the signed root hash: %w", err)
	}
	return v, nil
}

type tiles struct {
	ctx    context.Context
	reader *Reader
	failed error // a tile could not be read
}

func (*tiles) Height() int { return TileHeight }

func (t *tiles) ReadTiles(wanted []tlog.Tile) ([][]byte, error) {
	data := make([][]byte, len(wanted))
	for i, w := range wanted {
		b, ok := t.reader.tiles[w]
		if !ok {
			b, _, t.failed = t.reader.file(t.ctx, w, int64(w.W*tlog.HashSize))
			b = b[:min(len(b), w.W*tlog.HashSize)]
		}
		if t.failed != nil {
			return nil, t.failed
		}
		data[i] = b
	}
	return data, nil
}

// SaveTiles caches verified tiles. It skips the full tiles of the lowest level, which are needed only once.
func (t *tiles) SaveTiles(proved []tlog.Tile, data [][]byte) {
	for i, p := range proved {
		if p.L > 0 || p.W < 1<<TileHeight {
			t.reader.tiles[p] = data[i]
		}
	}
}

// Proof is an entry together with its inclusion proof, and can be checked offline. Its text has the format of
// https://c2sp.org/tlog-proof, with the entry as extra data.
type Proof struct {
	Checkpoint
	Index uint64
	Entry []byte

	signed []byte           // the checkpoint
	hashes tlog.RecordProof // RFC 6962, section 2.1.1
}

const MaxProof = 256 << 10 // bounds a proof as text, in bytes

const proofBegins = "c2sp.org/tlog-proof@v1"

// Prove makes the proof of one entry.
func (r *Reader) Prove(ctx context.Context, i uint64) (*Proof, error) {
	p := &Proof{Checkpoint: r.Checkpoint, Index: i, signed: r.Signed}
	if i >= r.Size {
		return nil, fmt.Errorf("the log has only %d entries, so there is no entry %d", r.Size, i)
	}
	entries, err := r.Bundle(ctx, i/protocol.BundleEntries)
	if err != nil {
		return nil, err
	}
	p.Entry = entries[i%protocol.BundleEntries]
	p.hashes, err = prove(ctx, r, func(h tlog.HashReader) (tlog.RecordProof, error) { return tlog.ProveRecord(int64(r.Size), int64(i), h) })
	return p, err
}

// Text returns the contents of the proof's file.
func (p *Proof) Text() []byte {
	b := fmt.Appendf(nil, "%s\nextra %s\nindex %d\n", proofBegins, base64.StdEncoding.EncodeToString(p.Entry), p.Index)
	for _, h := range p.hashes {
		b = fmt.Appendf(b, "%s\n", base64.StdEncoding.EncodeToString(h[:]))
	}
	return append(append(b, '\n'), p.signed...)
}

// OpenProof reads a proof and checks it by the key of the log.
func OpenProof(text []byte, key string) (*Proof, error) {
	p, err := parseProof(string(text))
	if err != nil {
		return nil, err
	}
	if p.Checkpoint, err = OpenCheckpoint(p.signed, key); err != nil {
		return nil, err
	}
	leaf := tlog.Hash(task.LeafHash(p.Entry))
	if p.Index >= p.Size || tlog.CheckRecord(p.hashes, int64(p.Size), tlog.Hash(p.Root), int64(p.Index), leaf) != nil {
		return nil, Wrongf(FaultProof, "the inclusion proof for entry %d is invalid", p.Index)
	}
	return p, nil
}

// parseProof parses a proof without verifying it.
func parseProof(text string) (*Proof, error) {
	head, signed, _ := strings.Cut(text, "\n\n")
	lines := strings.Split(head, "\n")
	bad := func(what string) (*Proof, error) {
		return nil, Wrongf(FaultProof, "%s", what)
	}
	if len(lines) < 3 || lines[0] != proofBegins {
		return bad("the proof does not begin with " + proofBegins)
	}
	extra, ok := strings.CutPrefix(lines[1], "extra ")
	entry, err := base64.StdEncoding.Strict().DecodeString(extra)
	if !ok || err != nil {
		return bad("the proof does not contain the entry")
	}
	number, ok := strings.CutPrefix(lines[2], "index ")
	index, err := strconv.ParseUint(number, 10, 63)
	if !ok || err != nil || strconv.FormatUint(index, 10) != number {
		return bad("the proof has no valid entry index")
	}
	p := &Proof{Index: index, Entry: entry, signed: []byte(signed)}
	for _, line := range lines[3:] {
		h, err := base64.StdEncoding.Strict().DecodeString(line)
		if err != nil || len(h) != tlog.HashSize || len(p.hashes) == 63 {
			return bad("the proof contains an invalid hash")
		}
		p.hashes = append(p.hashes, tlog.Hash(h))
	}
	return p, nil
}

// ErrWrong is wrapped where a log contradicts its key or its own checkpoints.
var ErrWrong = errors.New("the log failed verification")

// The faults of a log's files. Package audit names those of its entries.
const (
	FaultSignature  = "bad signature" // the log's key did not sign the checkpoint
	FaultCheckpoint = "no checkpoint" // the signed text is malformed
	FaultOther      = "another log"   // the earlier checkpoint or the copy belongs to a different log
	FaultRewind     = "rewind"        // the log is shorter than an earlier checkpoint
	FaultFork       = "fork"          // the log contradicts an earlier checkpoint
	FaultTile       = "changed tile"  // hashes that do not lead to the signed root
	FaultEntry      = "changed entry" // an entry that is not the one under the signed root
	FaultBundle     = "broken bundle" // a file that does not hold the entries that it should
	FaultMissing    = "missing file"  // a file that the checkpoint needs does not exist
	FaultCopy       = "changed copy"  // a file of a copy is not what was copied
	FaultProof      = "no proof"      // a proof is malformed or invalid
)

// Wrong is the error for an invalid log.
type Wrong struct {
	Fault string // one of the Fault constants
	cause error
}

// Wrongf returns a Wrong. Errors that the format wraps stay wrapped.
func Wrongf(fault, format string, args ...any) error {
	return &Wrong{fault, fmt.Errorf(format, args...)}
}

func (w *Wrong) Error() string { return fmt.Sprintf("%v: %s: %s", ErrWrong, w.Fault, w.cause) }

// Cause returns the error without the words about the log, for use with documents.
func (w *Wrong) Cause() error { return w.cause }

// Unwrap returns ErrWrong and the cause.
func (w *Wrong) Unwrap() []error { return []error{ErrWrong, w.cause} }

// ReadKey returns the key that is stored beside a log.
func ReadKey(ctx context.Context, source Source) (string, error) {
	b, err := source.Read(ctx, PathKey, 1<<10)
	return strings.TrimSpace(string(b)), err
}
