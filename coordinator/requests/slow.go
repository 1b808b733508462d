package requests

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/lru"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Checking a request's files can take much longer than a request may. Such a check continues in the background, and its
// sender repeats the request until the outcome is known. Only a request proposes the command, so nothing is submitted
// after its sender has left.

const (
	answerWithin = 5 * time.Second
	longestCheck = 24 * time.Hour // uploads are not kept any longer
	maxSlow      = 32             // checks in the background, for guests and again for others; the rest end with their requests
)

// slowChecks remembers the checks that have outlived a request, and the files that have been read.
type slowChecks struct {
	slots    map[bool]chan struct{} // semaphores, by sender.guest
	pending  lru.Cache[state.Request, *slowCheck]
	readings lru.Cache[readingKey, *reading]
}

func newSlowChecks() *slowChecks {
	s := &slowChecks{slots: map[bool]chan struct{}{false: make(chan struct{}, maxSlow), true: make(chan struct{}, maxSlow)}}
	s.pending.Capacity, s.readings.Capacity = 4*maxSlow, maxChecked
	return s
}

// slowCheck is one run of checker.prepare.
type slowCheck struct {
	*checker
	done    chan struct{} // closed when command and err are set
	command state.Command
	err     error
}

// prepareSlowly is prepare for a request that its sender repeats while the answer is protocol.CodeChecking.
func (c *checker) prepareSlowly(e *protocol.Envelope) (state.Command, error) {
	request := c.ctx
	if run, _ := c.slow.pending.Get(c.q); run != nil {
		return run.await(request)
	}
	ctx, cancel := context.WithTimeout(c.Lifetime, longestCheck)
	c.ctx = ctx
	run := &slowCheck{checker: c, done: make(chan struct{})}
	go run.check(e, cancel)
	slots := c.slow.slots[c.by.guest]
	for {
		select {
		case <-run.done:
			return run.command, run.err
		case <-request.Done():
			cancel()
			return nil, request.Err()
		case <-time.After(answerWithin):
		}
		select {
		case slots <- struct{}{}:
			context.AfterFunc(ctx, func() { <-slots })
			c.slow.pending.Put(c.q, run, 1)
			return nil, c.progress()
		default:
		}
	}
}

func (s *slowCheck) check(e *protocol.Envelope, cancel func()) {
	defer cancel()
	defer close(s.done)
	defer func() {
		if p := recover(); p != nil { // net/http does not guard this goroutine
			s.err = fmt.Errorf("checking the request's files: panic: %v", p)
		}
	}()
	s.command, s.err = s.prepare(e)
	if s.ctx.Err() != nil { // the node is stopping, which is no fault of the files
		s.err = consensus.ErrNotLeader
	}
}

// await answers a repeated request. It keeps the files again, because reclaiming space waits only for requests.
func (s *slowCheck) await(ctx context.Context) (state.Command, error) {
	select {
	case <-s.done:
	case <-time.After(answerWithin):
		return nil, s.progress()
	}
	s.slow.pending.Put(s.q, nil, 1)
	if s.err != nil {
		return nil, s.err
	}
	return s.command, keepRefusal(s.blobs.Keep(ctx, s.kept...))
}

func (c *checker) progress() error {
	r := c.reading.Load()
	if r == nil {
		return protocol.Refuse(protocol.CodeChecking, "the cluster is checking the files")
	}
	return protocol.Refuse(protocol.CodeChecking, "the cluster is checking input %s: %d %% of %s", r.path, 100*r.read.Load()/max(r.size, 1), quantity.BytesText(r.size))
}

// readingKey names a comparison of a file with its index. Accounts share none, so they learn nothing of each other's files.
type readingKey struct {
	account task.Key
	index   any
}

// reading is the state of such a comparison.
type reading struct {
	path   string
	size   int64
	read   atomic.Int64
	lock   chan struct{} // held during the comparison
	passed bool
}

// Write counts the bytes that were read.
func (r *reading) Write(b []byte) (int, error) {
	r.read.Add(int64(len(b)))
	return len(b), nil
}

// compareOnce passes a whole file to compare, unless it has matched the same index before. The steps of a chain often
// share large files, and so do later jobs.
func (j *submission) compareOnce(index any, path string, file storage.Blob, compare func(io.Reader) error) error {
	key := readingKey{j.by.key, index}
	r, ok := j.slow.readings.Get(key)
	if !ok {
		r = &reading{path: path, size: file.Size(), lock: make(chan struct{}, 1)}
		j.slow.readings.Put(key, r, 1)
	}
	j.reading.Store(r)
	j.endTurn() // the lock's holder may be waiting for it
	if !acquire(j.ctx, r.lock) {
		return j.ctx.Err()
	}
	defer func() { <-r.lock }()
	if r.passed {
		return j.takeTurn()
	}
	j.bytes += r.size
	if err := j.takeTurn(); err != nil {
		return err
	}
	r.read.Store(0)
	err := compare(io.TeeReader(io.NewSectionReader(file, 0, r.size), r))
	r.passed = err == nil
	return err
}
