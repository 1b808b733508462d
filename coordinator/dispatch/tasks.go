package dispatch

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/lru"
	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Pages reads index pages, which are public blobs.
type Pages interface {
	ReadAll(ctx context.Context, digest task.Digest, limit int64) ([]byte, error)
}

// maxPageBytes bounds an index page or list. A list of the pages of the largest job split by lines has 2 MiB.
const maxPageBytes = 64 << 20

// maxCached bounds the bytes of pages and lists that are kept in memory.
const maxCached = 64 << 20

// Tasks makes the tasks of jobs, with the pages of their indexes where they have one. It keeps the pages it used last.
type Tasks struct {
	Private Pages // has the pages of private jobs
	pages   Pages

	cache lru.Cache[task.Digest, []byte]
}

// NewTasks reads index pages from pages.
func NewTasks(pages Pages) *Tasks {
	return &Tasks{pages: pages, cache: lru.Cache[task.Digest, []byte]{Capacity: maxCached}}
}

// Of makes task i of a level of a job. index is the stage's list of pages.
func (t *Tasks) Of(ctx context.Context, job task.JobID, spec *task.JobSpec, level uint8, index task.Digest, i uint64) (task.Task, error) {
	if !spec.HasIndex(level) {
		return spec.Task(job, level, i, nil)
	}
	list, err := t.read(ctx, spec, index)
	if err != nil {
		return task.Task{}, fmt.Errorf("index of level %d of job %s: %w", level, job, err)
	}
	digest, err := task.PageDigest(list, spec.PageOf(level, i))
	if err != nil {
		return task.Task{}, fmt.Errorf("job %s: %w", job, err)
	}
	page, err := t.read(ctx, spec, digest)
	if err != nil {
		return task.Task{}, fmt.Errorf("page %d of the index of level %d of job %s: %w", spec.PageOf(level, i), level, job, err)
	}
	return spec.Task(job, level, i, page)
}

func (t *Tasks) read(ctx context.Context, spec *task.JobSpec, digest task.Digest) ([]byte, error) {
	if b, ok := t.cache.Get(digest); ok {
		return b, nil
	}
	from := t.pages
	if spec.Private != nil {
		from = t.Private
	}
	b, err := from.ReadAll(ctx, digest, maxPageBytes)
	if err == nil {
		t.cache.Put(digest, b, len(b))
	}
	return b, err
}

// assigned is a task as the state knows it: what Tasks makes the whole of.
type assigned struct {
	stage task.StageID
	job   task.JobID
	spec  *task.JobSpec
	level uint8
	index task.Digest
	i     uint64
}

func assignedAt(s *state.State, stage task.StageID, i uint64) assigned {
	st := s.Stage(stage)
	j, spec := s.Job(st.Job)
	return assigned{stage: stage, job: j.ID, spec: spec, level: st.Level, index: st.Index, i: i}
}

// whole is a task that was made, with its checksum. Nobody changes it.
type whole struct {
	stage task.StageID
	task  task.Task
	sum   task.Digest
}

// made remembers the tasks that were made last: each is handed out several times, mostly within milliseconds. A task
// has one place, which it shares with others; the one that came last is there. What is remembered for longer costs more
// than it saves: the collector of garbage goes through all of it.
type made [1 << 12]atomic.Pointer[whole]

// spread puts tasks that are near each other into different places.
func (a *assigned) spread() uint64 { return a.i + uint64(a.stage)*0x9e3779b97f4a7c15 }

// passOverUnreadable is how long a job gets no hosts after its index could not be read.
const passOverUnreadable task.Millis = 30_000

// errNoIndex says that a task cannot be made until its job is repaired.
var errNoIndex = errors.New("the index of a job is lost")

func (d *Dispatcher) taskOf(ctx context.Context, a *assigned) (*whole, error) {
	place := &d.made[a.spread()%uint64(len(d.made))]
	if w := place.Load(); w != nil && w.stage == a.stage && w.task.Index == a.i {
		return w, nil
	}
	t, err := d.tasks.Of(ctx, a.job, a.spec, a.level, a.index, a.i)
	if storage.IsMissingOrDamaged(err) { // let other jobs have their turn
		until := d.node.Now() + passOverUnreadable
		d.mu.Lock()
		d.unreadable[a.stage] = until
		d.mu.Unlock()
		return nil, errNoIndex
	}
	if err != nil {
		return nil, answer.Later(1000, "%v", err)
	}
	w := &whole{stage: a.stage, task: t}
	var known bool
	if w.sum, known = d.sums.get(a); !known {
		w.sum = t.Sum()
		d.sums.put(a, w.sum)
	}
	place.Store(w)
	return w, nil
}

// sumOf is the checksum of a task.
func (d *Dispatcher) sumOf(ctx context.Context, a *assigned) (task.Digest, error) {
	if sum, ok := d.sums.get(a); ok {
		return sum, nil
	}
	w, err := d.taskOf(ctx, a)
	if err != nil {
		return task.Digest{}, err
	}
	return w.sum, nil
}

// replyTasks bounds the tasks of one reply, in bytes; the rest of it is small.
const replyTasks = protocol.MaxReply * 3 / 4

// makeTasks makes the tasks of what was picked before it is given away: an attempt whose task cannot be made, or does
// not fit into the reply, would be lost. What does not fit is picked again at the next exchange.
func (d *Dispatcher) makeTasks(ctx context.Context, c *contact, picks []schedule.Pick) ([]state.Assignment, error) {
	d.node.View(func(s *state.State) {
		for _, p := range picks {
			c.tasks = append(c.tasks, assignedAt(s, p.Stage, p.Index))
		}
	})
	total := 0
	for i := range c.tasks {
		w, err := d.taskOf(ctx, &c.tasks[i])
		if errors.Is(err, errNoIndex) {
			return nil, answer.Later(1000, "%v; ask again for another job's tasks", err)
		}
		if err != nil {
			return nil, err
		}
		spec := c.tasks[i].spec
		total += size(&w.task) + 40*len(spec.PublicFiles) + task.MaxHubFile*len(spec.HubFiles)
		if total > replyTasks && i > 0 {
			break
		}
		c.assign = append(c.assign, state.Assignment{Stage: picks[i].Stage, Index: picks[i].Index})
	}
	return c.assign, nil
}

// size is no less than what an attempt at a task takes in a reply, in bytes.
func size(t *task.Task) int {
	n := 1024
	setup := t.Setup.OrZero()
	for _, list := range [][]string{t.Args, setup.Env, setup.Dirs, t.Setup.Space().Results, {setup.Archive, t.Setup.Space().Progress}} {
		for _, text := range list {
			n += len(text) + 8
		}
	}
	for i := range t.Inputs {
		n += len(t.Inputs[i].Path) + 160
	}
	return n
}

// sums remembers the checksums of tasks that were made: all that is needed of a task when its results come. Tasks are
// out for much longer than it takes to hand them out; remembering all of each was most of what the garbage collector
// had to go through. Here it finds no pointer.
type sums struct {
	mu     sync.Mutex
	places [1 << 17]struct { // that of a task that came earlier is taken
		stage task.StageID // 0: none was there yet
		i     uint64
		sum   task.Digest
	}
}

func (s *sums) get(a *assigned) (task.Digest, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := &s.places[a.spread()%uint64(len(s.places))]
	return at.sum, at.stage == a.stage && at.i == a.i
}

func (s *sums) put(a *assigned, sum task.Digest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := &s.places[a.spread()%uint64(len(s.places))]
	at.stage, at.i, at.sum = a.stage, a.i, sum
}
