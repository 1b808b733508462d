package wasi

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"math/bits"
	"math/rand/v2"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// newRandom makes the stream of random_get: ChaCha8 as math/rand/v2 defines it, under the SHA-256 of "sheaf random 1\n"
// and the seed's eight bytes, the highest first.
func newRandom(seed uint64) *rand.ChaCha8 {
	return rand.NewChaCha8(sha256.Sum256(binary.BigEndian.AppendUint64([]byte("sheaf random 1\n"), seed)))
}

// randomGet(buffer *u8, n)
func (s *System) randomGet(c call) error {
	w, err := c.window(c.u32(0), uint64(c.u32(1)))
	if err != nil {
		return err
	}
	if err := s.work.spend(s.work.letters(len(w))); err != nil {
		return err
	}
	s.random.Read(w) // never fails
	return nil
}

// procExit(code): codes 0 to 63 are the program's own. Higher ones would be taken for something that the sandbox says.
func (s *System) procExit(c call) error {
	s.exited = true
	if code := c.u32(0); code <= 63 {
		return stop(task.Exit(code))
	}
	return stop(task.ExitBadCode)
}

// textSize is the bytes of all strings, each with a zero byte at its end.
func textSize(list []string) int {
	n := 0
	for _, v := range list {
		n += len(v) + 1
	}
	return n
}

func putSizes(c call, list []string) error {
	count, err := c.result(0, 4)
	if err != nil {
		return err
	}
	bytes, err := c.result(1, 4)
	if err != nil {
		return err
	}
	put32(count, uint32(len(list)))
	put32(bytes, uint32(textSize(list)))
	return nil
}

func (s *System) putStrings(c call, list []string) error {
	pointers, err := c.result(0, 4*len(list))
	if err != nil {
		return err
	}
	text, err := c.result(1, textSize(list))
	if err != nil {
		return err
	}
	if err := s.work.spend(s.work.items(len(list)) + s.work.moved(uint64(len(text)))); err != nil {
		return err
	}
	at := 0
	for i, v := range list {
		put32(pointers[4*i:], c.u32(1)+uint32(at))
		at += copy(text[at:], v)
		text[at] = 0
		at++
	}
	return nil
}

// epoch is the time at which every program starts, and of every file: 2000-01-01T00:00:00Z, in ns since 1970.
const epoch = 946_684_800_000_000_000

// clockStep is how far a reading moves the clock, in nanoseconds.
const clockStep = 1_000

// after is t+d, or the end of time where that does not fit.
func after(t, d uint64) uint64 {
	if d > math.MaxUint64-t {
		return math.MaxUint64
	}
	return t + d
}

// knownClock: realtime, monotonic, process and thread CPU time.
func knownClock(id uint32) bool { return id <= 3 }

// clockResGet(id, resolution *u64)
func (s *System) clockResGet(c call) error {
	w, err := c.result(1, 8)
	if err != nil {
		return err
	}
	if !knownClock(c.u32(0)) {
		return errInvalid
	}
	put64(w, clockStep)
	return nil
}

// clockTimeGet(id, precision u64, time *u64)
func (s *System) clockTimeGet(c call) error {
	w, err := c.result(2, 8)
	if err != nil {
		return err
	}
	if !knownClock(c.u32(0)) {
		return errInvalid
	}
	s.now = after(s.now, clockStep)
	put64(w, s.now)
	return nil
}

// work is what the program has done and may do. Calls add to it before they act, so a program that only calls meets its
// limit, too, at the same call on every machine. What they add follows from what the program sees: saving and restoring
// it changes nothing.
type work struct {
	wasm.CallWeights
	done, limit uint64
}

// spend adds n. It stops the program where that is more than it may do.
func (w *work) spend(n uint64) error {
	w.done += n
	if w.done > w.limit {
		return stop(task.ExitWorkLimit)
	}
	return nil
}

// items is the cost of going through a list.
func (w *work) items(n int) uint64 { return w.Item * uint64(n) }

// sorting is the cost of putting a list in order.
func (w *work) sorting(n int) uint64 { return w.items(n * bits.Len(uint(n))) }

// moved is the cost of copying bytes.
func (w *work) moved(n uint64) uint64 { return n >> w.Moved }

// grown is the cost of a file that becomes longer: it is cleared sooner or later, and has to be read in the end.
func (w *work) grown(n uint64) uint64 { return n >> w.Grown }

// letters is the cost of looking at bytes one by one.
func (w *work) letters(n int) uint64 { return w.Letter * uint64(n) }

// checkpointed(): what lies under /ckpt is complete, and the program begins again from it. It does so on every machine,
// interrupted or not, so that the outcome is the same. Without /ckpt nothing happens.
func (s *System) checkpointed(call) error {
	if s.ckpt == nil {
		return nil
	}
	s.again = true
	return stop(0)
}

// progress(done f64): what is no part of 1 is ignored.
func (s *System) progress(c call) error {
	if done := math.Float64frombits(c.u64(0)); done >= 0 && done <= 1 && s.onProgress != nil {
		s.onProgress(done)
	}
	return nil
}

// Again reports whether the program ended by calling checkpointed, and prepares its next beginning: open files are
// closed, and tensors are dropped. Everything else goes on as it was.
func (s *System) Again() bool {
	if !s.again {
		return false
	}
	s.again = false
	s.tensors.checker = nil
	s.tensors.device = nil
	s.closeAll()
	s.open = s.standard()
	return true
}
