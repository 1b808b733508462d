package reserve_test

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sheafgrid/sheaf/lab/storagetest"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/reserve"
	"github.com/sheafgrid/sheaf/task"
)

// arriving is a body that tells how much has come.
type arriving struct {
	r    io.Reader
	came func(int)
}

func (a arriving) Read(p []byte) (int, error) {
	n, err := a.r.Read(p)
	a.came(n)
	return n, err
}

// Whoever announces much and sends little keeps nobody else out.
func TestWhatDoesNotComeTakesNoRoom(t *testing.T) {
	const room, senders = 16 << 20, 5
	disk := reserve.NewDisk(1<<30, func() (int64, error) { return 1<<30 + room, nil })
	s := reserve.NewStore(inMemory(t), disk)
	var slow sync.WaitGroup
	var ends []*io.PipeWriter
	for i := range senders {
		r, w := io.Pipe()
		ends = append(ends, w)
		slow.Go(func() {
			err := s.Put(t.Context(), task.Digest{byte(i)}, room/2, r)
			if !errors.Is(err, storage.ErrSource) {
				t.Errorf("a slow upload: %v, want ErrSource", err)
			}
			_ = r.CloseWithError(err)
		})
		if _, err := w.Write(make([]byte, 16<<10)); err != nil {
			t.Errorf("slow upload %d: %v", i, err)
		}
	}
	b := storagetest.Random(room/2, 1)
	if err := s.Put(t.Context(), task.Sum(b), int64(len(b)), bytes.NewReader(b)); err != nil {
		t.Errorf("an honest upload beside slow ones: %v", err)
	}
	for _, w := range ends {
		_ = w.CloseWithError(errors.New("the connection was cut"))
	}
	slow.Wait()
}

// A blob that takes nearly all room is written; one that others leave too little for is
// refused for that reason as soon as it is known, and gives back what it took.
func TestRoomIsTakenAsBytesCome(t *testing.T) {
	const floor, size = 1 << 30, 6 << 20
	b := storagetest.Random(size, 1)
	for what, c := range map[string]struct {
		room, others int64 // others take that much when half has come
		want         error
		atMost       int64 // bytes that are read
	}{
		"nearly all":       {room: size + 2<<20, atMost: size},
		"never enough":     {room: size - 1, want: storage.ErrNoSpace},
		"others are first": {room: size + 2<<20, others: 4 << 20, want: storage.ErrNoSpace, atMost: size/2 + 2*reserve.Piece},
	} {
		t.Run(what, func(t *testing.T) {
			var came, others atomic.Int64
			disk := reserve.NewDisk(floor, func() (int64, error) {
				written := max(came.Load()-reserve.Piece, 0)
				return floor + c.room - written - others.Load(), nil
			})
			s := reserve.NewStore(inMemory(t), disk)
			err := s.Put(t.Context(), task.Sum(b), size, arriving{bytes.NewReader(b), func(n int) {
				if came.Add(int64(n)) >= size/2 {
					others.Store(c.others)
				}
			}})
			if !errors.Is(err, c.want) || errors.Is(err, storage.ErrSource) || came.Load() > c.atMost {
				t.Errorf("%v after %d bytes, want %v after %d at most", err, came.Load(), c.want, c.atMost)
			}
			came.Store(0)
			others.Store(0)
			release, err := disk.Take(1, c.room-16<<10)
			if err != nil {
				t.Fatalf("something is still set aside: %v", err)
			}
			release()
		})
	}
}
