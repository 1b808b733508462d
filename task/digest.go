package task

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// ErrBadText is wrapped by every error of a Parse function here.
var ErrBadText = errors.New("cannot be read")

// Digest is the SHA-256 of some bytes. The zero Digest means "none": no input is known that hashes to it.
type Digest [sha256.Size]byte

// EmptyDigest is the digest of no bytes at all.
var EmptyDigest = Sum(nil)

// Sum returns the digest of b.
func Sum(b []byte) Digest { return sha256.Sum256(b) }

// ParseDigest reads 64 hexadecimal digits.
func ParseDigest(s string) (Digest, error) {
	var d Digest
	if err := parseHex(d[:], s); err != nil {
		return Digest{}, fmt.Errorf("digest %q %w: %w", clip(s), ErrBadText, err)
	}
	return d, nil
}

// String returns 64 hexadecimal digits.
func (d Digest) String() string { return hex.EncodeToString(d[:]) }

// Short returns the first 12 digits, enough for a person to tell two apart.
func (d Digest) Short() string { return hex.EncodeToString(d[:6]) }

// IsZero reports whether d names nothing.
func (d Digest) IsZero() bool { return d == Digest{} }

// MarshalText makes digests hexadecimal in JSON and YAML.
func (d Digest) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// MarshalBinary makes digests raw bytes on the wire.
func (d Digest) MarshalBinary() ([]byte, error) { return d[:], nil }

// UnmarshalBinary is the reverse of MarshalBinary.
func (d *Digest) UnmarshalBinary(b []byte) error { return setBytes(d[:], b) }

// UnmarshalText is the reverse of MarshalText.
func (d *Digest) UnmarshalText(b []byte) (err error) {
	*d, err = ParseDigest(string(b))
	return err
}

func parseHex(dst []byte, s string) error {
	if len(s) != hex.EncodedLen(len(dst)) {
		return fmt.Errorf("expected %d hexadecimal digits, got %d characters", hex.EncodedLen(len(dst)), len(s))
	}
	_, err := hex.Decode(dst, []byte(s))
	return err
}

func setBytes(dst, b []byte) error {
	if len(b) != len(dst) {
		return fmt.Errorf("expected %d bytes, got %d: %w", len(dst), len(b), ErrBadText)
	}
	copy(dst, b)
	return nil
}

func clip(s string) string { return quantity.Clip(s, 80) }

// appendBytes adds v behind its length.
func appendBytes[T string | []byte](b []byte, v T) []byte {
	b = binary.AppendUvarint(b, uint64(len(v)))
	return append(b, v...)
}

// reader reads canonical encodings. After the first mistake bad is set, and all else reads as zero.
type reader struct {
	b   []byte
	bad bool
}

func (r *reader) take(n int) []byte {
	if r.bad || n < 0 || n > len(r.b) {
		r.bad = true
		return nil
	}
	v := r.b[:n]
	r.b = r.b[n:]
	return v
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	if r.bad || n <= 0 || n > 1 && r.b[n-1] == 0 { // there is a shorter form
		r.bad = true
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *reader) bytes() []byte {
	return r.take(int(r.count(1)))
}

func (r *reader) literal(s string) bool { return string(r.take(len(s))) == s && !r.bad }

// LeafSize is how long a leaf is, in bytes.
const LeafSize = 8 + 2 + sha256.Size

// Leaf is what a job's result tree says of one task: its index, how it ended, and the digest of its outputs, nothing
// else, so that the same job has the same root whoever computed it.
func Leaf(index uint64, exit Exit, output Digest) []byte {
	return AppendLeaf(make([]byte, 0, LeafSize), index, exit, output)
}

// AppendLeaf appends a leaf to b.
func AppendLeaf(b []byte, index uint64, exit Exit, output Digest) []byte {
	b = binary.BigEndian.AppendUint64(b, index)
	b = binary.BigEndian.AppendUint16(b, uint16(exit))
	return append(b, output[:]...)
}

// FailedLeaf is the fixed leaf of a task that ended failed.
func FailedLeaf(index uint64) []byte { return Leaf(index, ExitFailed, Digest{}) }

// Tree builds the root of an RFC 6962 Merkle tree from leaves, or from the roots of whole subtrees, given in order. It
// keeps one digest per level. The zero Tree is empty and ready.
type Tree struct {
	size  uint64
	stack []Digest // roots of the perfect subtrees that size is made of, largest first
}

// Add appends one leaf.
func (t *Tree) Add(leaf []byte) { t.AddSubtree(LeafHash(leaf), 1) }

// AddSubtree appends a subtree of n leaves by its root. All subtrees but the last must have the same size, a power of
// two; then the root is that of the tree of all their leaves (RFC 6962, section 2.1: a tree is split at the largest
// power of two below its size).
func (t *Tree) AddSubtree(root Digest, n uint64) {
	t.stack = append(t.stack, root)
	before := t.size
	t.size += n
	if n&(n-1) != 0 {
		return // a ragged subtree is the last: Root folds it in
	}
	for merged := n; before&merged != 0; merged <<= 1 {
		k := len(t.stack)
		t.stack[k-2] = NodeHash(t.stack[k-2], t.stack[k-1])
		t.stack = t.stack[:k-1]
	}
}

// Size is how many leaves were added.
func (t *Tree) Size() uint64 { return t.size }

// Root is the root of what was added so far; that of no leaves is the digest of the empty string.
func (t *Tree) Root() Digest {
	if len(t.stack) == 0 {
		return EmptyDigest
	}
	root := t.stack[len(t.stack)-1]
	for i := len(t.stack) - 2; i >= 0; i-- {
		root = NodeHash(t.stack[i], root)
	}
	return root
}

// LeafHash is RFC 6962's hash of a leaf.
func LeafHash(leaf []byte) Digest {
	var room [1 + LeafSize]byte // for one of ours; the first byte is 0
	return sha256.Sum256(append(room[:1], leaf...))
}

// NodeHash is RFC 6962's hash of an inner node.
func NodeHash(left, right Digest) Digest {
	var b [1 + 2*sha256.Size]byte
	b[0] = 1
	copy(b[1:], left[:])
	copy(b[1+sha256.Size:], right[:])
	return sha256.Sum256(b[:])
}

// ErrBadTrail is wrapped by every error about a trail.
var ErrBadTrail = errors.New("invalid list of checkpoint hashes")

// MaxStates is how many states a Trail may have: 2 KiB of digests.
const MaxStates = 64

// MaxTrail is the most bytes that Trail.Encode returns.
const MaxTrail = 1 + MaxStates*len(Digest{})

// Trail tells what a program went through, so that a dispute about its result can be settled by running one part of it
// again. A program that can be saved pauses between its steps. With the work as it is there cut into pieces of Every,
// State i is that of the i-th pause that lies in a later piece than the pause before it.
type Trail struct {
	Every  uint64   // counted instructions; a power of two, or 0 where there are no states
	States []Digest // SHA-256 of what was saved, at most MaxStates
}

// Encode is the trail's one canonical form: the exponent of Every and the digests; empty without states.
func (t *Trail) Encode() []byte {
	if len(t.States) == 0 {
		return nil
	}
	b := append(make([]byte, 0, 1+len(t.States)*len(Digest{})), byte(bits.TrailingZeros64(t.Every)))
	for _, d := range t.States {
		b = append(b, d[:]...)
	}
	return b
}

// DecodeTrail reads what Encode wrote. Its error wraps ErrBadTrail.
func DecodeTrail(b []byte) (Trail, error) {
	const size = len(Digest{})
	if len(b) == 0 {
		return Trail{}, nil
	}
	n := len(b) / size
	if len(b) != 1+n*size || n < 1 || n > MaxStates || b[0] > 63 {
		return Trail{}, fmt.Errorf("%w: %d bytes", ErrBadTrail, len(b))
	}
	t := Trail{Every: 1 << b[0], States: make([]Digest, n)}
	for i := range t.States {
		t.States[i] = Digest(b[1+i*size:])
	}
	return t, nil
}

// Fits reports whether so much work can have gone through these states: each in another piece, none in the first.
func (t *Trail) Fits(work uint64) bool {
	return len(t.States) == 0 || uint64(len(t.States)) <= work/t.Every
}

// Agreed is the last state that two runs of a task both went through, by its place in either trail; -1: there is none.
// Behind it they part. A run that went on for longer has fewer of the states that both have.
func (t *Trail) Agreed(other *Trail) (mine, others int) {
	for i := len(t.States) - 1; i >= 0; i-- {
		if k := slices.Index(other.States, t.States[i]); k >= 0 {
			return i, k
		}
	}
	return -1, -1
}

// A pruned tree stands for leaves that are known, of a tree that has gaps: the roots of the largest subtrees without
// one, in order. With the leaves of the gaps they give the root, and for k gaps among n leaves they are about
// k·log2(n/k). Gaps are places of leaves, ascending.

// Prune makes the pruned tree of n leaves; it asks for those that are no gaps, in order.
func Prune(n uint64, gaps []uint16, leaf func(i uint64) []byte) (hashes []Digest) {
	eachPruned(0, n, gaps, func(from, size uint64) {
		var t Tree
		for i := from; i < from+size; i++ {
			t.Add(leaf(i))
		}
		hashes = append(hashes, t.Root())
	})
	return hashes
}

// Graft is the root of the tree of n leaves that Prune made hashes of, with the leaves of the gaps.
func Graft(n uint64, gaps []uint16, hashes []Digest, leaf func(i uint64) []byte) Digest {
	var next func(from, size uint64, gaps []uint16) Digest
	next = func(from, size uint64, gaps []uint16) Digest {
		switch {
		case len(gaps) == 0:
			root := hashes[0]
			hashes = hashes[1:]
			return root
		case size == 1:
			return LeafHash(leaf(from))
		}
		left := splitOf(size)
		k := gapsBelow(gaps, from+left)
		root := next(from, left, gaps[:k])
		return NodeHash(root, next(from+left, size-left, gaps[k:]))
	}
	return next(0, n, gaps)
}

// PrunedSize is how many hashes Prune makes.
func PrunedSize(n uint64, gaps []uint16) (count int) {
	eachPruned(0, n, gaps, func(uint64, uint64) { count++ })
	return count
}

// eachPruned calls fn for each of the largest subtrees without a gap.
func eachPruned(from, size uint64, gaps []uint16, fn func(from, size uint64)) {
	switch {
	case len(gaps) == 0:
		fn(from, size)
	case size > 1:
		left := splitOf(size)
		k := gapsBelow(gaps, from+left)
		eachPruned(from, left, gaps[:k], fn)
		eachPruned(from+left, size-left, gaps[k:], fn)
	}
}

// splitOf is the largest power of two below n, which is above 1 (RFC 6962, section 2.1).
func splitOf(n uint64) uint64 { return 1 << (bits.Len64(n-1) - 1) }

// gapsBelow is how many gaps lie before a place.
func gapsBelow(gaps []uint16, place uint64) (k int) {
	for k < len(gaps) && uint64(gaps[k]) < place {
		k++
	}
	return k
}
