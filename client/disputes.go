package client

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// attemptFiles is a folder with a file, or a folder, for each attempt, named by its number.
type attemptFiles struct {
	dir string

	mu    sync.Mutex // guards what follows, and all that its owner has behind it
	limit int64      // bytes of all together
	sizes map[task.AttemptID]int64
}

func fileName(id task.AttemptID) string { return strconv.FormatUint(uint64(id), 10) }

func (f *attemptFiles) path(id task.AttemptID) string { return filepath.Join(f.dir, fileName(id)) }

// used returns the size of all files. The caller holds mu.
func (f *attemptFiles) used() (bytes int64) {
	for _, n := range f.sizes {
		bytes += n
	}
	return bytes
}

func (f *attemptFiles) resize(limit int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.limit = limit
}

// checkpoints keeps the newest state of each task that can be saved. Its methods may be called from any goroutine.
type checkpoints struct {
	attemptFiles               // the sizes are those of the longest states
	every        time.Duration // how often a state is kept
}

func openCheckpoints(dir string, limit int64, every time.Duration) (*checkpoints, error) {
	c := &checkpoints{attemptFiles{dir: dir, limit: limit, sizes: map[task.AttemptID]int64{}}, every}
	return c, fsutil.MkdirAllSync(dir, 0o700)
}

// sweep removes what is no state of one of these attempts. No task may run meanwhile.
func (c *checkpoints) sweep(running []task.AttemptID) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return sweep(c.dir, func(f fs.DirEntry) bool {
		i := slices.IndexFunc(running, func(id task.AttemptID) bool {
			return fileName(id) == strings.TrimSuffix(f.Name(), sandbox.PreviousSuffix)
		})
		info, err := f.Info()
		if i < 0 || err != nil || !info.Mode().IsRegular() {
			return false
		}
		c.sizes[running[i]] = max(c.sizes[running[i]], info.Size())
		return true
	})
}

// sweep removes the entries of a directory for which keep returns false. Files that another program has open stay
// until the next start.
func sweep(dir string, keep func(fs.DirEntry) bool) error {
	files, err := os.ReadDir(dir)
	for _, f := range files {
		if err == nil && !keep(f) {
			err = os.RemoveAll(filepath.Join(dir, f.Name()))
			if fsutil.IsBusy(err) {
				err = nil
			}
		}
	}
	return err
}

func (c *checkpoints) of(a *protocol.Attempt, log *slog.Logger) *sandbox.Checkpoint {
	return &sandbox.Checkpoint{
		Path: c.path(a.ID), Task: a.Task.Sum(), Every: c.every,
		Room: func(size int64) bool { return c.room(a.ID, size) },
		Tell: func(text string) { log.Info("checkpoint", "attempt", a.ID, "text", text) },
	}
}

// room reports whether a state may have so many bytes. It counts twice: the old one stays until the new one is there.
func (c *checkpoints) room(id task.AttemptID, size int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	size = max(size, c.sizes[id])
	if 2*(c.used()+size-c.sizes[id]) > c.limit {
		return false
	}
	c.sizes[id] = size
	return true
}

// begun reports whether an attempt has a checkpoint, or has started to write one.
func (c *checkpoints) begun(id task.AttemptID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.sizes[id]
	return ok
}

func (c *checkpoints) has(id task.AttemptID) bool { return c.begun(id) && fsutil.Exists(c.path(id)) }

func (c *checkpoints) drop(id task.AttemptID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.sizes, id)
	_ = os.Remove(c.path(id)) // there may be none; otherwise sweep tries again at the next start
	_ = os.Remove(c.path(id) + sandbox.PreviousSuffix)
}

// states keeps the states that attempts went through until nobody can dispute their results, as far as there is room.
// Its methods may be called from any goroutine.
type states struct {
	attemptFiles
	reported []task.AttemptID // in the order of their reports, as far as that is known
}

// openStates makes the folder where it is missing. What is in it and not held was reported.
func openStates(dir string, limit int64, held []task.AttemptID) (*states, error) {
	if err := fsutil.MkdirAllSync(dir, 0o700); err != nil {
		return nil, err
	}
	s := &states{attemptFiles: attemptFiles{dir: dir, limit: limit, sizes: map[task.AttemptID]int64{}}}
	err := sweep(dir, func(f fs.DirEntry) bool {
		n, err := strconv.ParseUint(f.Name(), 10, 64)
		id := task.AttemptID(n)
		if err != nil || fileName(id) != f.Name() || !f.IsDir() {
			return false
		}
		s.sizes[id] = s.measure(id)
		if !slices.Contains(held, id) {
			s.reported = append(s.reported, id)
		}
		return true
	})
	slices.Sort(s.reported)
	return s, err
}

func (s *states) measure(id task.AttemptID) (size int64) {
	files, _ := os.ReadDir(s.path(id)) // there may be none
	for _, f := range files {
		if info, err := f.Info(); err == nil {
			size += info.Size()
		}
	}
	return size
}

func (s *states) of(id task.AttemptID) *sandbox.Passed {
	return &sandbox.Passed{Dir: s.path(id), Room: func(size int64) bool { return s.room(id, size) }}
}

// room reports whether a folder may grow by so many bytes, and makes room for them.
func (s *states) room(id task.AttemptID, size int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.used()+size > s.limit && s.sizes[id] > 0 {
		s.sizes[id] = s.measure(id) // some of its states are gone already
	}
	for s.used()+size > s.limit {
		if len(s.reported) == 0 {
			return false
		}
		s.remove(s.reported[0])
	}
	s.sizes[id] += size
	return true
}

func (s *states) report(id task.AttemptID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, has := s.sizes[id]; !has || slices.Contains(s.reported, id) {
		return
	}
	s.sizes[id] = s.measure(id)
	s.reported = append(s.reported, id)
	if len(s.reported) > protocol.MaxKept {
		s.remove(s.reported[0])
	}
}

func (s *states) left() []task.AttemptID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.reported[max(0, len(s.reported)-protocol.MaxKept):])
}

func (s *states) drop(id task.AttemptID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(id)
}

func (s *states) release(id task.AttemptID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.reported, id) {
		s.remove(id)
	}
}

func (s *states) remove(id task.AttemptID) {
	if _, has := s.sizes[id]; !has {
		return
	}
	delete(s.sizes, id)
	s.reported = slices.DeleteFunc(s.reported, func(other task.AttemptID) bool { return other == id })
	_ = os.RemoveAll(s.path(id)) // what is left counts as reported at the next start, and is dropped then
}

func (r *run) settleStates(ctx context.Context, x *protocol.ExchangeReply) {
	for _, id := range x.Drop {
		if r.index[id] == nil {
			r.states.drop(id)
		}
	}
	if len(x.States) == 0 || r.showing {
		return // coordinators ask again
	}
	r.showing = true
	r.work(func() func() error {
		for _, s := range x.States {
			if err := r.show(ctx, s); err != nil && ctx.Err() == nil {
				r.cfg.Logger.Warn("cannot send a checkpoint that the coordinators requested", "attempt", s.Attempt, "state", s.Digest.Short(), "error", err)
			}
		}
		return func() error {
			r.showing = false
			return nil
		}
	})
}

func (r *run) show(ctx context.Context, s protocol.State) error {
	dir := r.states.path(s.Attempt)
	size, err := sandbox.SizeOfPassed(dir, s.Digest)
	if err != nil {
		return err
	}
	r.cfg.Logger.Info("sending a checkpoint that the coordinators requested", "attempt", s.Attempt, "state", s.Digest.Short(), "bytes", size)
	return r.remote.UploadOutput(ctx, r.who.Host, s.Attempt, s.Digest, size, func() (io.ReadCloser, error) {
		return sandbox.OpenPassed(dir, s.Digest)
	})
}

// A referee need not run a whole task where hosts name the states that their programs went through. It starts from the
// last state that all of them name, which one of them sends, and ends where the first of them differs.

const (
	// stateWait is how long a referee waits for a state. A busy machine hears of the request when its rest ends.
	stateWait = time.Duration(protocol.MaxRest)*time.Millisecond + time.Minute
	stateAsks = time.Second // between two requests for it
)

type dispute struct {
	attempts []task.AttemptID
	claims   []validation.Claim
	course   *validation.Course
	from     string // file with the state to start from; "": the beginning
	end      context.CancelFunc
	wrong    []task.AttemptID // once it is known
}

// openDispute prepares to settle a dispute. It is nil where the whole task must run: not all name their states.
func (r *run) openDispute(ctx context.Context, a *protocol.Attempt, end context.CancelFunc) *dispute {
	if r.cfg.Referee == "" || r.saved.has(a.ID) {
		return nil
	}
	var v protocol.TaskView
	if err := r.remote.GetJSON(ctx, fmt.Sprintf("%s%d", protocol.PathDisputes, a.ID), &v, r.who.Host); err != nil || len(v.Attempts) < 2 {
		return nil
	}
	d := &dispute{end: end}
	for _, t := range v.Attempts {
		if len(t.States) == 0 {
			return nil
		}
		d.attempts = append(d.attempts, t.Attempt)
		d.claims = append(d.claims, validation.Claim{
			Vote:  validation.Vote{Exit: t.Exit, Output: t.Output, Work: t.Work},
			Trail: task.Trail{Every: t.Every, States: t.States},
		})
	}
	course, common := validation.NewCourse(d.claims)
	d.course = course
	if common.IsZero() {
		return d
	}
	file, work, err := r.receiveState(ctx, common, d.attempts)
	if err != nil {
		r.cfg.Logger.Info("running a disputed task from the start, because no machine sent the checkpoint where the results diverge", "attempt", a.ID, "error", err)
		return d
	}
	d.from = file
	course.Begin(common, work)
	return d
}

func (d *dispute) passed(state task.Digest, work uint64) {
	if d.wrong != nil {
		return
	}
	for _, k := range d.course.Pass(state, work) {
		d.wrong = append(d.wrong, d.attempts[k])
	}
	if d.wrong != nil {
		d.end()
	}
}

// ended takes the result of a program that started from a state. All of those who disagree name that state, but nobody
// has checked it: so the result does not show what is right, only who is wrong.
func (d *dispute) ended(v validation.Vote) {
	if d == nil || d.from == "" || d.wrong != nil {
		return
	}
	for k, c := range d.claims {
		if c.Vote != v {
			d.wrong = append(d.wrong, d.attempts[k])
		}
	}
}

func (d *dispute) report(t *task.Task) *journal.Result {
	if d == nil || d.wrong == nil {
		return nil
	}
	return &journal.Result{Report: protocol.Report{Task: t.Sum(), Refuted: d.wrong}}
}

// saved is where the program's own states are kept. After a restart they are not used.
func (d *dispute) saved() string { return d.from + ".next" }

func (d *dispute) close() {
	if d != nil && d.from != "" {
		_ = os.Remove(d.from) // the next start sweeps the folder
		_ = os.Remove(d.saved())
	}
}

// receiveState gets a state from a machine that went through it. work is how much had been done then.
func (r *run) receiveState(ctx context.Context, state task.Digest, from []task.AttemptID) (path string, work uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, stateWait)
	defer cancel()
	for turn := 0; ; turn++ {
		want := protocol.State{Attempt: from[turn%len(from)], Digest: state}
		size, body, err := r.remote.Open(ctx, protocol.StatePath(want), 0, r.who.Host)
		if err == nil && size > r.saved.limit {
			err = errors.Join(fmt.Errorf("the checkpoint is %d bytes long, but there is only space for %d bytes", size, r.saved.limit), body.Close())
		}
		if err == nil {
			defer body.Close()
			return r.keepState(body, state)
		}
		if !pace.Sleep(ctx, stateAsks) {
			return "", 0, err
		}
	}
}

func (r *run) keepState(body io.Reader, state task.Digest) (path string, work uint64, err error) {
	f, err := os.CreateTemp(r.saved.dir, "dispute-*")
	if err != nil {
		return "", 0, err
	}
	sum := hashing.New()
	_, err = io.Copy(io.MultiWriter(f, sum), io.LimitReader(body, r.saved.limit))
	if err == nil && sum.Digest() != state {
		err = errors.New("the downloaded checkpoint does not match its digest")
	}
	if err == nil {
		work, err = binary.ReadUvarint(bufio.NewReader(io.NewSectionReader(f, 0, sum.Size))) // it begins with that
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return "", 0, errors.Join(err, os.Remove(f.Name()))
	}
	return filepath.Clean(f.Name()), work, nil
}
