package local

import (
	"bytes"
	"context"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
)

// NewRunner returns a sandbox for a user who is waiting for the result. It keeps compiled code and unpacked images in
// the user's cache directory, and tells say about slow steps.
func NewRunner(say func(format string, args ...any)) (r sandbox.Runner, err error) {
	if !initialized {
		return r, publisher.CodeUsage.Errorf("local.Init has not been called; call it at the start of main")
	}
	r.Eager = true
	// Without a writable cache every task compiles, so each note is given once.
	var first, unsaved sync.Once
	r.Compiling = func(q *sandbox.Request) {
		first.Do(func() {
			say("compiling %s for this machine (first time only); starting may take up to half a minute", programName(q.Module))
		})
	}
	r.Compiled = sync.OnceFunc(func() { say("compiled enough to start") })
	r.CompiledUnit = unitProgress(say)
	r.Admit = admitWithin(Memory())
	addNative(&r, say)
	if cache := userdir.Cache(); cache != "" {
		r.Code = sandbox.NewCodeCache(filepath.Join(cache, "code"), userdir.CodeCacheSize)
		r.Code.Unsaved = func(err error) {
			unsaved.Do(func() {
				say("compiled code could not be saved, so every task will compile it again (%v); check that %s is writable and has free space", err, cache)
			})
		}
	}
	r.Command, err = sandbox.ChildCommand()
	return r, err
}

// admitWithin returns a sandbox.Runner's Admit for a machine with so many bytes for tasks, or 0 if that is unknown. Each
// core would otherwise load its own copy of a model. A task that needs more than all the room runs alone.
func admitWithin(room uint64) func(context.Context, uint64) (func(), error) {
	free := semaphore.NewWeighted(int64(room))
	return func(ctx context.Context, memory uint64) (func(), error) {
		taken := int64(min(memory, room))
		return func() { free.Release(taken) }, free.Acquire(ctx, taken)
	}
}

// unitProgress returns a function that counts the parts that are compiled while tasks run. It reports the count whenever
// tasks have waited for another few seconds, so a task that needs little new code causes no note.
func unitProgress(say func(format string, args ...any)) func(time.Duration) {
	const every = 5 * time.Second
	var mu sync.Mutex
	var units int
	var waited time.Duration
	return func(took time.Duration) {
		mu.Lock()
		defer mu.Unlock()
		units++
		waited += took
		if waited >= every {
			waited = 0
			say("compiled %s of the program so far; each is compiled once, when a task first uses it", terminal.Plural(units, "more part"))
		}
	}
}

// programName returns what a note calls a module. It recognizes Python by a message that CPython contains.
func programName(module []byte) string {
	if bytes.Contains(module, []byte("Fatal Python error")) {
		return "Python"
	}
	return "the program"
}
