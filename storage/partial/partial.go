// Package partial keeps the beginnings of large blobs whose upload broke off, so that it goes on where it stopped.
//
// What is kept belongs to an Owner: whoever sends the same blob under another name learns nothing of it (T3), and
// cannot disturb it. The bytes are as they came; nobody has verified them. They are on the disk when an Append ends, as
// far as it got, but for a power cut in its middle: then the whole may turn out to be wrong, and is sent again. The
// newest Append of a beginning wins: one whose connection hangs is not waited for.
//
// There is a file from the first byte on, and a bound on how many there are. Beyond it those go of which the least has
// come: that costs an honest sender little, and whoever wants to push out more has to send more.
//
// A file holds its bytes from storage.StagedOffset on, so that a store can keep it without making a copy.
//
// The package starts no goroutine. Beginnings that nobody has continued for a while go when Expire is called.
package partial

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/folder"
	"github.com/sheafgrid/sheaf/task"
)

// Errors of this package.
var (
	// ErrOffset: the bytes do not follow those that are here. Length says where to go on.
	ErrOffset = errors.New("wrong upload offset")

	// ErrTakenOver: another Append of the same beginning came later.
	ErrTakenOver = errors.New("the same upload was restarted elsewhere")
)

// Owner names one upload.
type Owner struct {
	Area   string // where the blob is going
	Key    task.Key
	Digest task.Digest
	Size   int64 // of the whole blob, in bytes
}

// ID returns the name of the upload. It reveals nothing about the upload.
func (o Owner) ID() string {
	b := append([]byte("sheaf partial 1\n"+o.Area+"\n"), o.Key[:]...)
	b = append(b, o.Digest[:]...)
	return task.Sum(binary.BigEndian.AppendUint64(b, uint64(o.Size))).String()
}

// fileName begins with the first eight bytes of the digest, for Reclaim.
func (o Owner) fileName() string { return fmt.Sprintf("%x-%s", o.Digest[:8], o.ID()) }

// Store keeps beginnings in a directory that is its own. Open one, and Close it.
type Store struct {
	root *os.Root

	mu     sync.Mutex
	turns  map[string]*turn // of the uploads that somebody is at
	most   int              // files that are kept
	files  int
	dropAt int        // beyond so many files some are dropped
	drops  sync.Mutex // held by who does that
}

// mostKept is how many beginnings are kept. Anybody can make some, and a disk has room for a limited number of files,
// however small.
const mostKept = 1 << 14

// turn is whose turn it is to write a beginning.
type turn struct {
	mu    sync.Mutex // held while a part is written
	last  uint64     // the newest Append
	users int
}

// Open opens a directory, and makes it if there is none.
func Open(path string) (*Store, error) {
	if err := fsutil.MkdirAllSync(path, 0o700); err != nil {
		return nil, fmt.Errorf("unfinished uploads: %w", err)
	}
	root, err := os.OpenRoot(path)
	if err != nil {
		return nil, fmt.Errorf("unfinished uploads: %w", err)
	}
	entries, err := fs.ReadDir(root.FS(), ".")
	if err != nil {
		return nil, errors.Join(fmt.Errorf("unfinished uploads: %w", err), root.Close())
	}
	return &Store{root: root, turns: map[string]*turn{}, most: mostKept, files: len(entries), dropAt: mostKept}, nil
}

// Close gives the directory back. No call may be running.
func (s *Store) Close() error { return s.root.Close() }

// Length is how many bytes of an upload are here.
func (s *Store) Length(o Owner) (int64, error) {
	info, err := s.root.Lstat(o.fileName())
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, o.about(err)
	}
	return min(max(info.Size()-storage.StagedOffset, 0), o.Size), nil // a store may have appended to it
}

// enter takes the turn at an upload; leave must be called.
func (s *Store) enter(name string) (t *turn, mine uint64, leave func()) {
	s.mu.Lock()
	t = s.turns[name]
	if t == nil {
		t = &turn{}
		s.turns[name] = t
	}
	t.users++
	s.mu.Unlock()
	t.mu.Lock()
	t.last++
	mine = t.last
	t.mu.Unlock()
	return t, mine, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		t.users--
		if t.users == 0 {
			delete(s.turns, name)
		}
	}
}

// Append adds what r delivers from byte offset on, and returns how many bytes are here then, also when r fails: what
// came is kept. More bytes than the blob has are storage.ErrMismatch. An error of r is storage.ErrSource.
func (s *Store) Append(ctx context.Context, o Owner, offset int64, r io.Reader) (length int64, err error) {
	t, mine, leave := s.enter(o.fileName())
	defer leave()
	f := &file{store: s, name: o.fileName(), turn: t, mine: mine}
	at, err := s.Length(o)
	if err != nil {
		return 0, err
	}
	length, err = s.fill(ctx, f, at, o, offset, r)
	return length, errors.Join(err, o.about(f.close()))
}

// bufferSize is how much is read before it is written, and firstBytes how much must have come, or the end, before there
// is memory for that.
const (
	bufferSize = 256 << 10
	firstBytes = 4 << 10
)

func (s *Store) fill(ctx context.Context, f *file, at int64, o Owner, offset int64, r io.Reader) (int64, error) {
	if at != offset || at > o.Size {
		return at, fmt.Errorf("upload of blob %s: %w: expected %d, got %d", o.Digest.Short(), ErrOffset, at, offset)
	}
	body := bufio.NewReaderSize(r, firstBytes)
	_, _ = body.Peek(firstBytes) // an error comes again when it is read up to there
	buf := make([]byte, bufferSize)
	for {
		if err := ctx.Err(); err != nil {
			return at, o.about(err)
		}
		n, readErr := fillBuffer(body, buf)
		if int64(n) > o.Size-at {
			return at, fmt.Errorf("blob %s: received more than the expected %d bytes: %w", o.Digest, o.Size, storage.ErrMismatch)
		}
		if err := f.write(buf[:n], at); err != nil {
			return at, o.about(err)
		}
		at += int64(n)
		switch {
		case readErr == io.EOF: // bare: a wrapped one is a failure
			return at, nil
		case readErr != nil:
			return at, fmt.Errorf("upload of blob %s: %w after %d bytes: %w", o.Digest.Short(), storage.ErrSource, at, readErr)
		}
	}
}

// fillBuffer reads until buf is full or r ends, and says how r ended.
func fillBuffer(r io.Reader, buf []byte) (n int, err error) {
	for n < len(buf) && err == nil {
		var k int
		k, err = r.Read(buf[n:])
		n += k
	}
	return n, err
}

// Finish hands the whole of an upload to store, which verifies and keeps it. If it does, or if the bytes are not the
// blob's, they are forgotten here.
func (s *Store) Finish(o Owner, store func(storage.Staged) error) error {
	_, _, leave := s.enter(o.fileName())
	defer leave()
	f, err := s.root.Open(o.fileName())
	if errors.Is(err, fs.ErrNotExist) && o.Size == 0 {
		return store(storage.Staged{Reader: strings.NewReader("")}) // nothing had to come
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("upload of blob %s: %w: no partial upload found", o.Digest.Short(), ErrOffset)
	}
	if err != nil {
		return o.about(err)
	}
	err = store(storage.Staged{Reader: io.NewSectionReader(f, storage.StagedOffset, o.Size), Path: f.Name()})
	if e := f.Close(); err == nil && e != nil {
		return o.about(e)
	}
	if err == nil || errors.Is(err, storage.ErrMismatch) {
		if e := s.remove(o.fileName()); e != nil {
			return errors.Join(err, o.about(e))
		}
	}
	return err
}

// about names the upload that an error is about. nil stays nil.
func (o Owner) about(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("upload of blob %s: %w", o.Digest.Short(), folder.NoSpace(err))
}

// file is that of a beginning while somebody sends more of it.
type file struct {
	store *Store
	name  string
	turn  *turn
	mine  uint64
	on    *os.File // nil until the first write
}

// write writes a part, if it is still the caller's turn.
func (f *file) write(b []byte, at int64) error {
	f.turn.mu.Lock()
	defer f.turn.mu.Unlock()
	if f.turn.last != f.mine {
		return ErrTakenOver
	}
	if len(b) == 0 {
		return nil
	}
	if f.on == nil {
		on, err := f.store.open(f.name)
		if err != nil {
			return err
		}
		f.on = on
	}
	_, err := f.on.WriteAt(b, storage.StagedOffset+at)
	if err == nil && at%storage.SyncEvery+int64(len(b)) >= storage.SyncEvery {
		return f.on.Sync()
	}
	return err
}

// close returns when all is on the disk.
func (f *file) close() error {
	if f.on == nil {
		return nil
	}
	return errors.Join(f.on.Sync(), f.on.Close())
}

// open opens the file of an upload. If it creates the file, it drops others when there are too many. The caller has the turn.
func (s *Store) open(name string) (*os.File, error) {
	on, err := s.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return s.root.OpenFile(name, os.O_WRONLY, 0)
	}
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	s.files++
	s.mu.Unlock()
	if s.tooMany() {
		s.drops.Lock() // who makes more meanwhile waits
		defer s.drops.Unlock()
		if s.tooMany() {
			err = s.dropLeast()
		}
	}
	if err != nil {
		return nil, errors.Join(err, on.Close())
	}
	return on, nil
}

func (s *Store) tooMany() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.files > s.dropAt
}

// dropLeast drops beginnings that nobody is at until there are an eighth fewer than may be, so that it need not look
// again soon. Those of which the least has come go first, and of these the oldest.
func (s *Store) dropLeast() error {
	all, err := s.list()
	if err != nil {
		return err
	}
	slices.SortFunc(all, func(a, b fs.FileInfo) int {
		return cmp.Or(cmp.Compare(a.Size(), b.Size()), a.ModTime().Compare(b.ModTime()))
	})
	some := s.most / 8
	left := len(all)
	for i := 0; i < len(all) && left > s.most-some; i++ {
		removed, err := s.removeIdle(all[i].Name())
		if err != nil {
			return err
		}
		if removed {
			left--
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropAt = s.most
	if s.files > s.most { // somebody is at each
		s.dropAt = s.files + some
	}
	return nil
}

// removeIdle removes a beginning unless somebody is at it.
func (s *Store) removeIdle(name string) (removed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.turns[name] != nil {
		return false, nil
	}
	return true, s.removeLocked(name)
}

func (s *Store) remove(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.removeLocked(name)
}

// removeLocked removes a beginning, if there is one. The caller holds mu.
func (s *Store) removeLocked(name string) error {
	err := s.root.Remove(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		s.files--
	}
	return err
}
