// Package diskwatch notices a disk that fails or hangs, so that its process can end: it must not go on as if what it
// takes were kept. A supervisor starts it again, and its peers have the data.
//
// Whoever writes says so with Begin, and End when the write has come back. The first error that is set counts, for
// ever: an fsync that failed once may seem to succeed when it is tried again, and the bytes be lost all the same.
//
// It starts no goroutine; Run, on its caller's, looks once a second. A write's age is the number of times that Run has
// seen it, not wall time, so a process that was stopped or got no CPU does not blame its disk.
package diskwatch

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// Hangs is how long one write may take before the disk counts as broken.
const Hangs = 10 * time.Second

// Watch knows of the writes that are under way.
type Watch struct {
	failed context.Context // its cause is the first error
	fail   context.CancelCauseFunc

	mu    sync.Mutex
	begun map[*Write]struct{}
}

// New watches nothing yet.
func New() *Watch {
	failed, fail := context.WithCancelCause(context.Background())
	return &Watch{failed: failed, fail: fail, begun: map[*Write]struct{}{}}
}

// Write is one write that is under way.
type Write struct {
	watch *Watch
	what  string
	path  string
	began time.Time

	// Guarded by watch.mu:
	ticks     int  // for which it has waited for the disk
	elsewhere bool // it waits for something other than the disk
}

// Begin notes that something is being written to a path. End must follow.
func (w *Watch) Begin(what, path string) *Write {
	op := &Write{watch: w, what: what, path: path, began: time.Now()}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.begun[op] = struct{}{}
	return op
}

// End notes that the write has come back.
func (o *Write) End() {
	o.watch.mu.Lock()
	defer o.watch.mu.Unlock()
	delete(o.watch.begun, o)
}

// Elsewhere runs what belongs to a write and waits for something else than the disk, such as a sender. Its time does
// not count.
func (o *Write) Elsewhere(fn func()) {
	o.set(true)
	fn()
	o.set(false)
}

func (o *Write) set(elsewhere bool) {
	o.watch.mu.Lock()
	defer o.watch.mu.Unlock()
	o.ticks, o.elsewhere = 0, elsewhere
}

// Excuse restarts the age of all writes. It is called again and again by a wait that holds them up and is not the disk's
// fault.
func (w *Watch) Excuse() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for o := range w.begun {
		o.ticks = 0
	}
}

// tick ages the writes by a second. It returns an error that names a write which has taken too long, or nil.
func (w *Watch) tick() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for o := range w.begun {
		if o.elsewhere {
			continue
		}
		o.ticks++
		if time.Duration(o.ticks)*time.Second > Hangs {
			return fmt.Errorf("writing %s in %s has been blocked for %s: the disk is not responding; check the disk, then restart the node", o.what, o.path, Hangs)
		}
	}
	return nil
}

// Fail sets the error that ends the process, unless there is one, and returns the one that counts.
// err must not be nil.
func (w *Watch) Fail(err error) error {
	w.fail(err)
	return w.Err()
}

// Err is the error that was set, or nil.
func (w *Watch) Err() error { return context.Cause(w.failed) }

// Failed is closed when an error has been set.
func (w *Watch) Failed() <-chan struct{} { return w.failed.Done() }

// Run returns the first error that is set, and sets one when a write hangs. It returns nil when ctx ends before.
func (w *Watch) Run(ctx context.Context) error {
	w.mu.Lock()
	for o := range w.begun { // nobody has counted for these yet
		o.ticks = int(time.Since(o.began) / time.Second)
	}
	w.mu.Unlock()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-w.Failed():
			return w.Err()
		case <-tick.C:
			if err := w.tick(); err != nil {
				return w.Fail(err)
			}
		}
	}
}
