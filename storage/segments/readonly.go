package segments

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/folder"
	"github.com/sheafgrid/sheaf/task"
)

// OpenReadOnly opens the store in a directory for looking: nothing is written there, no lock is taken, and nobody else
// may have it open. What would change something fails with fs.ErrPermission.
func OpenReadOnly(ctx context.Context, c Config) (*Store, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	d, err := folder.OpenReadOnly(c.Path)
	if err != nil {
		return nil, fmt.Errorf("segments: %w", err)
	}
	s, err := openOn(ctx, c, d)
	if err != nil {
		_ = d.Close()
		return nil, err
	}
	_ = s.use.Break(fs.ErrPermission)
	return s, nil
}

// Inspect reads every byte of the segments in a directory and calls damaged for each thing that is wrong, with an error
// that wraps storage.ErrCorrupt and names the file and the place. What stands elsewhere once more, and whole, is not
// lost and not told of, nor is a write at the very end that did not come to its end. It writes nothing. blobs counts
// the records that are whole.
func Inspect(ctx context.Context, path string, damaged func(error)) (blobs int64, err error) {
	d, err := folder.OpenReadOnly(path)
	if err != nil {
		return 0, fmt.Errorf("segments: %w", err)
	}
	defer d.Close()
	in := inspection{disk: d, path: path, tell: damaged, lost: map[task.Digest]map[uint64]error{}}
	if in.numbers, err = listSegments(d, path); err != nil {
		return 0, err
	}
	err = in.each(ctx, in.look)
	in.again = true
	if err == nil && len(in.lost) > 0 {
		err = in.each(ctx, in.find)
	}
	var lost []error
	for _, groups := range in.lost {
		lost = slices.AppendSeq(lost, maps.Values(groups))
	}
	slices.SortFunc(lost, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	for _, e := range lost {
		damaged(e)
	}
	return in.blobs, err
}

// inspection is one look at a store.
type inspection struct {
	disk    folder.Disk
	path    string
	numbers []uint32
	tell    func(error)
	blobs   int64
	lost    map[task.Digest]map[uint64]error // damaged blobs, by digest and group
	again   bool                             // it is the second look
}

// each calls fn for everything in all segments.
func (in *inspection) each(ctx context.Context, fn func(s *inspected, r found)) error {
	for i, n := range in.numbers {
		s := &inspected{inspection: in, file: filepath.Join(in.path, segmentName(n)), last: i == len(in.numbers)-1}
		f, err := in.disk.Open(segmentName(n), false)
		if err != nil {
			return fmt.Errorf("segments: %w", err)
		}
		err = s.scan(ctx, f, n, fn)
		if err = errors.Join(err, f.Close()); err != nil {
			return fmt.Errorf("%s: %w", s.file, err)
		}
	}
	return nil
}

// inspected is one segment.
type inspected struct {
	*inspection
	file string
	last bool
	size int64
}

func (s *inspected) damaged(at int64, format string, args ...any) error {
	return fmt.Errorf("%s: %w: at byte %d: %s", s.file, storage.ErrCorrupt, at, fmt.Sprintf(format, args...))
}

func (s *inspected) scan(ctx context.Context, f folder.File, number uint32, fn func(*inspected, found)) (err error) {
	if s.size, err = f.Length(); err != nil {
		return err
	}
	b, err := folder.ReadUpTo(f, make([]byte, segmentHeaderSize), 0)
	if err != nil {
		return err
	}
	if err := checkSegmentHeader(b, number); err != nil && (s.size > segmentHeaderSize || !s.last) && !s.again {
		s.tell(s.damaged(0, "%v", err))
	}
	for scan := newScanner(f, number, s.size); ctx.Err() == nil; {
		r, err := scan.next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		fn(s, r)
	}
	return ctx.Err()
}

// look notes what is wrong.
func (in *inspection) look(s *inspected, r found) {
	switch {
	case s.last && r.torn() && r.offset+r.size == s.size:
	case r.gap:
		in.tell(s.damaged(r.offset, "%d bytes cannot be parsed", r.size))
	case r.damaged || task.Sum(r.body) != r.header.digest:
		if in.lost[r.header.digest] == nil {
			in.lost[r.header.digest] = map[uint64]error{}
		}
		in.lost[r.header.digest][r.header.group] = s.damaged(r.offset, "blob %s has changed since it was written", r.header.digest)
	case r.header.kind == kindBlob:
		in.blobs++
	}
}

// find crosses out the damaged blobs that an intact record replaces. A copy that belongs to no group, which is what a
// repair stores, replaces the blob in every group.
func (in *inspection) find(_ *inspected, r found) {
	groups := in.lost[r.header.digest]
	if len(groups) == 0 || r.gap || r.damaged || r.header.kind != kindBlob || !r.header.proves(r.body) {
		return
	}
	if r.header.group == 0 {
		clear(groups)
	} else {
		delete(groups, r.header.group)
	}
}
