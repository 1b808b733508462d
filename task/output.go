package task

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"slices"
	"sort"
	"strings"
)

// ErrBadOutput is wrapped by every error about a list of outputs.
var ErrBadOutput = errors.New("list of outputs is not valid")

// The names under which a program's streams stand in its list of outputs; its files stand under OutputDir.
const (
	OutputStdout = "stdout"
	OutputStderr = "stderr"
	OutputDir    = "out/"
)

// MaxOutputFiles is how many files one task may leave.
const MaxOutputFiles = 1024

// OutputFile is one output of a task: a stream that is not empty, or a file.
type OutputFile struct {
	Name   string `msgpack:"n" json:"name"`
	Size   int64  `msgpack:"z" json:"size"`
	Digest Digest `msgpack:"d" json:"digest"`
}

// OutputList lists a task's outputs in the order of their names. Its digest is what hosts vote on.
type OutputList []OutputFile

const outputMagic = "sheaf outputs 1\n"

// Under reports whether the outputs can lie in a folder of that name, where another program reads them.
func (l OutputList) Under(dir string) error {
	for i := range l {
		if err := CheckPath(dir + "/" + l[i].Name); err != nil {
			return err
		}
	}
	return nil
}

// Encode is the list's one canonical form.
func (l OutputList) Encode() []byte {
	b := []byte(outputMagic)
	b = binary.AppendUvarint(b, uint64(len(l)))
	for _, f := range l {
		b = appendBytes(b, f.Name)
		b = binary.AppendUvarint(b, uint64(f.Size))
		b = append(b, f.Digest[:]...)
	}
	return b
}

// Digest is the digest of the canonical form.
func (l OutputList) Digest() Digest { return Sum(l.Encode()) }

// Index returns the place of the file with a name, or -1.
func (l OutputList) Index(name string) int {
	return slices.IndexFunc(l, func(f OutputFile) bool { return f.Name == name })
}

// Size is the sum of the outputs' sizes, in bytes.
func (l OutputList) Size() int64 {
	n := int64(0)
	for _, f := range l {
		n += f.Size
	}
	return n
}

// Sort puts the list into its canonical order.
func (l OutputList) Sort() {
	sort.Slice(l, func(i, k int) bool { return l[i].Name < l[k].Name })
}

// Check refuses what no honest client sends: names out of order, used twice or not allowed, sizes that cannot be.
func (l OutputList) Check() error {
	if len(l) > MaxOutputFiles+2 {
		return fmt.Errorf("%w: %d files, at most %d", ErrBadOutput, len(l), MaxOutputFiles)
	}
	if len(l) == 1 { // as most are: nothing to compare it with
		return l[0].check()
	}
	folded := make(map[string]bool, len(l))
	folders := map[string]bool{}
	total := int64(0)
	for i, f := range l {
		if i > 0 && l[i-1].Name >= f.Name {
			return fmt.Errorf("%w: %q is out of order", ErrBadOutput, f.Name)
		}
		if err := f.check(); err != nil {
			return err
		}
		// Two names that differ only in case cannot both be fetched on a machine whose file system folds case.
		low := strings.ToLower(f.Name)
		if folded[low] {
			return fmt.Errorf("%w: %q stands twice, or differs from another name only in case", ErrBadOutput, f.Name)
		}
		folded[low] = true
		for k, c := range low {
			if c == '/' {
				folders[low[:k]] = true
			}
		}
		total += f.Size
	}
	for _, f := range l {
		if folders[strings.ToLower(f.Name)] {
			return fmt.Errorf("%w: %q is a file and a folder", ErrBadOutput, f.Name)
		}
	}
	if total > int64(MaxOutput) {
		return fmt.Errorf("%w: %d bytes in all, at most %d", ErrBadOutput, total, MaxOutput)
	}
	return nil
}

// check refuses a name that is not allowed and a size that cannot be.
func (f *OutputFile) check() error {
	if f.Name != OutputStdout && f.Name != OutputStderr {
		path, ok := strings.CutPrefix(f.Name, OutputDir)
		if !ok {
			return fmt.Errorf("%w: %q is neither a stream nor under %s", ErrBadOutput, clip(f.Name), OutputDir)
		}
		if err := CheckPath(path); err != nil {
			return fmt.Errorf("%w: %w", ErrBadOutput, err)
		}
	}
	if f.Size < 0 || f.Size > int64(MaxOutput) {
		return fmt.Errorf("%w: %q of %d bytes", ErrBadOutput, f.Name, f.Size)
	}
	return nil
}

// DecodeOutputList reads what Encode wrote, and nothing else: another encoding of the same list is refused.
func DecodeOutputList(b []byte) (OutputList, error) { return ReadOutputList(b, nil) }

// ReadOutputList does so where an earlier list was, which is gone then.
func ReadOutputList(b []byte, room OutputList) (OutputList, error) {
	r := reader{b: b}
	if !r.literal(outputMagic) {
		return nil, fmt.Errorf("%w: wrong header", ErrBadOutput)
	}
	n := r.uvarint()
	if n > MaxOutputFiles+2 {
		return nil, fmt.Errorf("%w: %d files, at most %d", ErrBadOutput, n, MaxOutputFiles)
	}
	l := room[:0]
	for range n {
		f := OutputFile{Name: outputName(r.bytes()), Size: int64(r.uvarint()), Digest: r.digest()}
		if r.bad {
			break
		}
		l = append(l, f)
	}
	if r.bad || len(r.b) != 0 {
		return nil, fmt.Errorf("%w: cut short or not canonical", ErrBadOutput)
	}
	return l, l.Check()
}

// outputName is a name as a string. Most are the same.
func outputName(b []byte) string {
	if string(b) == OutputStdout {
		return OutputStdout
	}
	return string(b)
}

// ErrBadIndex is wrapped by every error about an index page or list.
var ErrBadIndex = errors.New("index is not valid")

// LinesPerPage is how many tasks a page of a lines index describes, in 48 KiB: quick to verify.
const LinesPerPage = 1024

const lineEntrySize = 8 + 8 + len(Digest{}) // offset, length, digest

// HasIndex reports whether tasks of a level need a page of an index. Those of ranges and grids do not.
func (s *JobSpec) HasIndex(level uint8) bool {
	return level > 0 || s.Split.Kind == SplitLines || s.Split.Kind == SplitTable || s.Split.Kind == SplitExams
}

// PageOf is the number of the page that describes task i of a level.
func (s *JobSpec) PageOf(level uint8, i uint64) uint64 {
	if level > 0 {
		return i
	}
	return s.Point(i) / s.Split.perPage()
}

func (s *Split) perPage() uint64 {
	switch s.Kind {
	case SplitExams:
		return ExamsPerPage
	case SplitTable:
		return s.Table.RowsPerPage() / s.Table.perTask()
	}
	return LinesPerPage
}

// Pages is how many pages the index of a level has.
func (s *JobSpec) Pages(level uint8) uint64 {
	switch {
	case !s.HasIndex(level):
		return 0
	case level > 0:
		return s.Count(level)
	}
	return (s.Split.count()-1)/s.Split.perPage() + 1
}

// EncodeIndex is the list of an index's pages: their digests one after the other. Its own digest is what a job names.
func EncodeIndex(pages []Digest) []byte {
	b := make([]byte, 0, len(pages)*len(Digest{}))
	for _, p := range pages {
		b = append(b, p[:]...)
	}
	return b
}

// PageDigest reads the digest of one page from what EncodeIndex made.
func PageDigest(index []byte, page uint64) (Digest, error) {
	size := uint64(len(Digest{}))
	if uint64(len(index))%size != 0 || page >= uint64(len(index))/size {
		return Digest{}, fmt.Errorf("%w: page %d of an index of %d bytes", ErrBadIndex, page, len(index))
	}
	return Digest(index[page*size : (page+1)*size]), nil
}

// LineRange is where the lines of one task are, and what they hash to.
type LineRange struct {
	Offset uint64 // bytes from the start of the file
	Length uint64 // bytes, the last newline included
	Digest Digest
}

// AppendLineRange adds one task's entry to a page of a lines index.
func AppendLineRange(page []byte, r LineRange) []byte {
	page = binary.BigEndian.AppendUint64(page, r.Offset)
	page = binary.BigEndian.AppendUint64(page, r.Length)
	return append(page, r.Digest[:]...)
}

func lineRange(l *Lines, i uint64, page []byte) (InputRange, error) {
	k := int(i % LinesPerPage)
	want := int(min(LinesPerPage, l.Tasks-i+uint64(k)))
	if len(page) != want*lineEntrySize {
		return InputRange{}, fmt.Errorf("%w: page of %d bytes, expected %d", ErrBadIndex, len(page), want*lineEntrySize)
	}
	e := page[k*lineEntrySize : (k+1)*lineEntrySize]
	offset, length := binary.BigEndian.Uint64(e), binary.BigEndian.Uint64(e[8:])
	size := uint64(l.Size)
	if length == 0 || offset > size || length > size-offset {
		return InputRange{}, fmt.Errorf("%w: entry %d lies outside of the file", ErrBadIndex, k)
	}
	return InputRange{
		Path: l.Path, Blob: l.Blob, Digest: Digest(e[16:]),
		Offset: int64(offset), Length: int64(length),
	}, nil
}

// ErrBadPieces is wrapped by every error about a list of pieces.
var ErrBadPieces = errors.New("list of pieces is not valid")

const (
	// PieceSize is how many bytes of a large input are named, fetched and verified together; the last piece may have
	// fewer.
	PieceSize = 1 << 20

	// PiecesFrom is the size from which on publishers list an input's pieces, in bytes. A smaller one is fetched whole:
	// a list would save little.
	PiecesFrom = 4<<20 + 1
)

// Pieces is how many pieces a file of so many bytes has.
func Pieces(size int64) int64 { return (size + PieceSize - 1) / PieceSize }

// PieceList is the digests of a file's pieces, in order, one after the other. Its own digest is what an input names.
type PieceList []byte

// Check refuses a list that cannot be that of a file of so many bytes.
func (l PieceList) Check(size int64) error {
	if want := PieceListSize(size); size < 0 || int64(len(l)) != want {
		return fmt.Errorf("%w: the list has %d bytes, but a file of %d bytes needs a list of %d bytes", ErrBadPieces, len(l), size, want)
	}
	return nil
}

// At is the digest of piece n, which must be less than Pieces of the file's size.
func (l PieceList) At(n int64) Digest { return Digest(l[n*sha256.Size:][:sha256.Size]) }

// PieceListSize is how many bytes the list of a file has.
func PieceListSize(size int64) int64 { return Pieces(size) * sha256.Size }

// PieceLister makes the list of what is written to it. The zero PieceLister is ready.
type PieceLister struct {
	list PieceList
	hash hash.Hash
	n    int // bytes of the piece that has begun
}

// Write takes the next bytes of the file. It never fails.
func (l *PieceLister) Write(b []byte) (int, error) {
	all := len(b)
	for len(b) > 0 {
		if l.hash == nil {
			l.hash = sha256.New()
		}
		k := min(len(b), PieceSize-l.n)
		l.hash.Write(b[:k])
		b = b[k:]
		if l.n += k; l.n == PieceSize {
			l.end()
		}
	}
	return all, nil
}

func (l *PieceLister) end() {
	l.list = l.hash.Sum(l.list)
	l.hash.Reset()
	l.n = 0
}

// List ends the last piece and returns the list.
func (l *PieceLister) List() PieceList {
	if l.n > 0 {
		l.end()
	}
	return l.list
}
