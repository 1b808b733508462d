// Package private decides who may have the files of private jobs.
//
// Those files never enter the public area. They are stored with the outputs, which no route serves by digest alone. A digest
// is never permission: a reader needs a job that has the file, and a volunteer a task that reads it. To put a file into a job or a
// result, the sender needs either of those or a receipt, which only an upload of all its bytes creates.
package private

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/coordinator/lru"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Node is the replicated state machine.
type Node interface{ View(fn func(*state.State)) }

// Store holds the files that requests refer to.
type Store interface {
	Open(ctx context.Context, digest task.Digest) (storage.Blob, error)
	ReadAll(ctx context.Context, digest task.Digest, limit int64) ([]byte, error)
	// Keep makes a majority keep blobs until an entry that refers to them is logged.
	Keep(ctx context.Context, digests ...task.Digest) error
}

// TaskMaker makes a job's tasks.
type TaskMaker interface {
	Of(ctx context.Context, job task.JobID, spec *task.JobSpec, level uint8, index task.Digest, i uint64) (task.Task, error)
}

// Files answers on the leader.
type Files struct {
	node     Node
	store    blobs.Part
	tasks    TaskMaker
	indexed  lru.Cache[task.JobID, map[task.Digest]bool] // the files that each job's index leads to
	found    lru.Cache[task.Digest, task.JobID]          // where each file was last found, since it is read in many parts
	made     lru.Cache[attempted, task.Task]
	searches *semaphore.Weighted
	public   *semaphore.Weighted // searches for strangers, which must not keep accounts waiting
}

const (
	maxSearches = 2 // at a time, since each may go through all private jobs
	searchWait  = 5 * time.Second
	maxIndexed  = 1 << 20 // digests in the cache
	maxFound    = 1 << 16
	maxMade     = 1 << 17  // tasks and their inputs
	maxPage     = 64 << 20 // bytes of an index's list, or of a page
)

// New returns a Files.
func New(node Node, outputs blobs.Part, tasks TaskMaker) *Files {
	f := &Files{node: node, store: outputs, tasks: tasks, searches: semaphore.NewWeighted(maxSearches), public: semaphore.NewWeighted(1)}
	f.indexed.Capacity, f.found.Capacity = maxIndexed, maxFound
	f.made.Capacity = maxMade
	return f
}

// MayRead reports whether a file belongs to a private job that the reader may see. The zero key stands for the public.
func (f *Files) MayRead(ctx context.Context, reader task.Key, digest task.Digest) (may bool, _ error) {
	if job, ok := f.found.Get(digest); ok {
		f.node.View(func(v *state.State) {
			n, ok := v.JobByID(job)
			may = ok && !v.Forgotten(n) && v.MayRead(n, reader)
		})
	}
	if may {
		return true, nil
	}
	job, err := f.search(ctx, reader, digest)
	if job.IsZero() {
		return false, err
	}
	f.found.Put(digest, job, 1)
	return true, nil
}

// search returns a job that has the file and that the reader may see, or the zero ID.
func (f *Files) search(ctx context.Context, reader task.Key, digest task.Digest) (job task.JobID, _ error) {
	turns := f.public
	f.node.View(func(v *state.State) {
		_, isAccount := v.AccountByKey(reader)
		if _, _, isHost := v.HostByKey(reader); isAccount || isHost { // anyone can make a key to sign with
			turns = f.searches
		}
	})
	waiting, cancel := context.WithTimeout(ctx, searchWait)
	defer cancel()
	if turns.Acquire(waiting, 1) != nil {
		return job, fmt.Errorf("%w: the leader is busy with other private files", storage.ErrUnavailable)
	}
	defer turns.Release(1)
	var ids []task.JobID
	var splits []*task.JobSpec
	f.node.View(func(v *state.State) {
		for _, n := range slices.Backward(slices.Collect(v.Work.PrivateJobs())) { // most reads are of recent jobs
			if !job.IsZero() {
				return
			}
			if v.Forgotten(n) || !v.MayRead(n, reader) {
				continue
			}
			j, spec := v.Job(n)
			if spec.IsPublicFile(digest) {
				continue
			}
			check := func(d task.Digest) {
				if d == digest {
					job = j.ID
				}
			}
			state.JobPrograms(spec, check)
			state.InputDigests(spec, check)
			for _, stage := range j.Stages {
				v.SealedParts(stage, 0, v.Stage(stage).Count, func(p state.Part) { check(p.Sheaf) })
			}
			if spec.HasIndex(0) {
				ids, splits = append(ids, j.ID), append(splits, spec)
			}
		}
	})
	for i := 0; i < len(splits) && job.IsZero(); i++ {
		files, err := f.filesOf(ctx, ids[i], splits[i])
		if err != nil && !storage.IsMissingOrDamaged(err) { // the inputs of a finished job may be gone
			return job, err
		}
		if files[digest] {
			job = ids[i]
		}
	}
	return job, nil
}

// filesOf returns the index of a job's split, its pages, and the files that those name.
func (f *Files) filesOf(ctx context.Context, job task.JobID, spec *task.JobSpec) (map[task.Digest]bool, error) {
	if files, ok := f.indexed.Get(job); ok {
		return files, nil
	}
	files := map[task.Digest]bool{}
	err := f.addIndex(ctx, spec, files)
	if err == nil || errors.Is(err, storage.ErrNotFound) {
		f.indexed.Put(job, files, 1+len(files))
	}
	return files, err
}

func (f *Files) addIndex(ctx context.Context, spec *task.JobSpec, files map[task.Digest]bool) error {
	list, err := f.store.Look(ctx, spec.Split.Index(), maxPage)
	files[spec.Split.Index()] = true
	for k := uint64(0); err == nil && k < spec.Pages(0); k++ {
		var digest task.Digest
		if digest, err = task.PageDigest(list, k); err == nil {
			files[digest], err = true, f.addNamed(ctx, spec, digest, files)
		}
	}
	return err
}

func (f *Files) addNamed(ctx context.Context, spec *task.JobSpec, page task.Digest, files map[task.Digest]bool) error {
	if spec.Split.Kind != task.SplitExams && len(spec.Split.InputColumns()) == 0 {
		return nil
	}
	b, err := f.store.Look(ctx, page, maxPage)
	if err != nil {
		return err
	}
	if spec.Split.Kind == task.SplitExams {
		exams, err := task.DecodeExams(b)
		for _, e := range exams {
			for _, in := range e.Inputs {
				files[in.Blob], files[in.Pieces] = true, true
			}
		}
		return err
	}
	cells, _, err := spec.Split.Table.Files(b)
	for _, c := range cells {
		files[c.Blob] = true
	}
	return err
}

// attempted names the task of an open attempt.
type attempted struct {
	job   task.JobID
	level uint8
	index task.Digest
	i     uint64
}

// Needs reports whether an open attempt of a host reads the bytes from ≤ i < to of a file.
func (f *Files) Needs(ctx context.Context, host task.Key, digest task.Digest, from, to int64) (_ bool, unknown error) {
	open := map[attempted]*task.JobSpec{}
	f.node.View(func(v *state.State) {
		id, _, ok := v.HostByKey(host)
		if !ok {
			return
		}
		v.OpenOf(id, func(_ task.AttemptID, a *state.Attempt) {
			st := v.Stage(a.Stage)
			j, spec := v.Job(st.Job)
			if !spec.IsPublicFile(digest) {
				open[attempted{j.ID, st.Level, st.Index, uint64(a.Index)}] = spec
			}
		})
	})
	for a, spec := range open {
		t, err := f.taskOf(ctx, a, spec)
		unknown = cmp.Or(unknown, err) // another job's task may still need the file
		isLayer := spec.Image != nil && slices.ContainsFunc(spec.Image.Layers, func(l task.Input) bool { return l.Blob == digest })
		isInput := slices.ContainsFunc(t.Inputs, func(in task.InputRange) bool {
			return in.Pieces == digest || in.Blob == digest && (in.Digest == digest || in.Offset <= from && to <= in.Offset+in.Length)
		})
		if isLayer || isInput || err == nil && t.Program == digest {
			return true, nil
		}
	}
	return false, unknown
}

// taskOf returns a task's program and inputs. They are cached, because making a task can mean hashing a whole page.
func (f *Files) taskOf(ctx context.Context, a attempted, spec *task.JobSpec) (task.Task, error) {
	if t, ok := f.made.Get(a); ok {
		return t, nil
	}
	t, err := f.tasks.Of(ctx, a.job, spec, a.level, a.index, a.i)
	if err != nil {
		return task.Task{}, err
	}
	t = task.Task{Program: t.Program, Inputs: t.Inputs}
	f.made.Put(a, t, 1+len(t.Inputs))
	return t, nil
}

// Of returns the private files that an account may put into a job. All others are missing from it.
func (f *Files) Of(account task.Key) Store { return &owned{f, account, map[task.Digest]bool{}} }

type owned struct {
	*Files
	account task.Key
	checked map[task.Digest]bool
}

func (o *owned) check(ctx context.Context, digest task.Digest) error {
	if o.checked[digest] {
		return nil
	}
	var receipt storage.Small
	o.node.View(func(v *state.State) { receipt = AccountReceipt(v, o.account, digest) })
	_, err := o.store.Look(ctx, receipt.Digest, int64(len(receipt.Bytes))) // unlike Has, it asks no peer if the receipt is here
	known := err == nil
	if storage.IsMissingOrDamaged(err) {
		known, err = o.MayRead(ctx, o.account, digest)
	}
	if o.checked[digest] = known; err == nil && !known {
		err = storage.ErrNotFound
	}
	return err
}

func (o *owned) Open(ctx context.Context, digest task.Digest) (storage.Blob, error) {
	if err := o.check(ctx, digest); err != nil {
		return nil, err
	}
	return o.store.Open(ctx, digest)
}

func (o *owned) ReadAll(ctx context.Context, digest task.Digest, limit int64) ([]byte, error) {
	if err := o.check(ctx, digest); err != nil {
		return nil, err
	}
	return o.store.ReadAll(ctx, digest, limit)
}

func (o *owned) Keep(ctx context.Context, digests ...task.Digest) error {
	for _, digest := range digests {
		if err := o.check(ctx, digest); err != nil {
			return err
		}
	}
	return o.store.Keep(ctx, digests...)
}
