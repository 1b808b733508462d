// Package lineage decides what is known about some results, and about everything that they were computed from. Every
// command, library call and page that gives out a cluster's results gets its protocol.Statement from State.
//
// It follows the steps and rounds of chains, the jobs that a chain comes after, and the results that input columns name.
// It recomputes nothing itself, and starts no goroutines.
package lineage

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// Cluster is where the jobs are.
type Cluster interface {
	Job(context.Context, task.JobID) (protocol.JobView, error)
	// Spec returns the encoded specification of a job or a chain.
	Spec(context.Context, protocol.JobView) ([]byte, error)
	// Page returns a blob of the index of a job's table.
	Page(context.Context, *task.JobSpec, task.Digest) ([]byte, error)
	// Errata returns all of a job's corrections.
	Errata(context.Context, task.JobID) ([]protocol.ErratumView, error)
}

// ErrCovered is what Cluster.Job may return for a source that the caller has a statement for, so that it is left out.
var ErrCovered = errors.New("another statement covers the job")

// Job is one of the jobs behind some results.
type Job struct {
	ID       task.JobID
	Reported protocol.Statement // by the cluster, about this job alone

	Source     bool     // its results are not handed over, but another job has read them
	Read       []uint64 // the tasks whose results an input column names
	Superseded bool     // a later job of its sweep may have retried its failed tasks

	step   *task.Step // of its chain, or else the job itself; nil if its specification cannot be read
	round  uint32
	listed bool // in walk.jobs
}

// Matches reports whether a specification is the one that the job's sources were traced by.
func (j *Job) Matches(spec *task.JobSpec) bool {
	if j.step == nil {
		return false
	}
	want := j.step.Round(j.round, spec.Results)
	want.Private = spec.Private // a reused job has the salt of the chain that began it
	return bytes.Equal(protocol.EncodeSpec(spec), protocol.EncodeSpec(want))
}

// Readable reports whether the cluster still has the job's results, and shows them to the reader.
func (j *Job) Readable() bool { return j.step != nil }

// walk collects the jobs behind some results.
type walk struct {
	Cluster
	jobs    []*Job // each after those that it has read
	byID    map[task.JobID]*Job
	chains  map[task.JobID]*chain
	running bool // some chain has more jobs to come
}

// chain is a chain's specification and its jobs.
type chain struct {
	*task.Chain
	view protocol.JobView
}

// maxJobs bounds a walk, and thereby its depth.
const maxJobs = 200_000

// add walks a job or a chain, and returns the job with its results. That is nil if a chain has not begun.
func (w *walk) add(ctx context.Context, v protocol.JobView) (*Job, error) {
	if known, ok := w.byID[v.Job]; ok {
		return known, nil
	}
	if len(w.byID) >= maxJobs {
		return nil, fmt.Errorf("the results depend on more than %d jobs, which are too many to check", maxJobs)
	}
	j := &Job{ID: v.Job, Reported: Reported(v.Sample, v.Errata > 0), Source: true}
	w.byID[j.ID] = j
	var err error
	switch {
	case v.Withheld():
		j.Reported.Why = "the job is private, so you cannot see whether a sample confirms its results"
		w.list(j)
	case v.Forgotten():
		w.list(j)
	case v.Chain != nil:
		w.running = w.running || publisher.Running.Is(v.State)
		j, err = w.addChain(ctx, v.Job, nil)
		w.byID[v.Job] = j
	case v.PartOf != nil:
		j, err = w.addChain(ctx, v.PartOf.Chain, v.PartOf)
		if err == nil && (j == nil || j.ID != v.Job) {
			err = mismatch(v.PartOf.Chain)
		}
	default:
		err = w.addJob(ctx, j, v)
	}
	return j, err
}

func (w *walk) list(j *Job) { w.jobs, w.byID[j.ID], j.listed = append(w.jobs, j), j, true }

func mismatch(chain task.JobID) error {
	return fmt.Errorf("%w: the steps of chain %s do not match its specification", publisher.ErrAnswer, chain)
}

// Reported returns what the cluster says of a job. It has no statement for one from before cluster version 4.
func Reported(s *protocol.Statement, errata bool) protocol.Statement {
	told := *cmp.Or(s, &protocol.Statement{})
	told.Why, told.Reported = "", told.Checked()
	if told.Checked() {
		told.Grade()
	}
	if !told.Valid() || told.Is(protocol.SampleLocal) {
		return protocol.Statement{State: protocol.SampleUncertified, Errata: errata}
	}
	return told
}

// addSource walks a job or a chain whose results another job has read.
func (w *walk) addSource(ctx context.Context, id task.JobID) (*Job, error) {
	if known, ok := w.byID[id]; ok {
		return known, nil
	}
	v, err := w.Job(ctx, id)
	if err == ErrCovered {
		return nil, nil
	} else if protocol.HasCode(err, protocol.CodeNotFound) || protocol.HasCode(err, protocol.CodeDamaged) {
		v = protocol.JobView{Job: id, Retention: &protocol.Retention{Forgotten: 1}}
	} else if err != nil {
		return nil, fmt.Errorf("the results depend on job %s: %w", id, err)
	}
	return w.add(ctx, v)
}

func (w *walk) addJob(ctx context.Context, j *Job, v protocol.JobView) error {
	encoded, err := w.Spec(ctx, v)
	if err != nil {
		return err
	}
	spec, err := protocol.DecodeSpec(encoded)
	if err != nil {
		return err
	}
	j.step = &task.Step{Job: *spec}
	err = w.addColumns(ctx, spec)
	w.list(j)
	return err
}

// addColumns walks the jobs whose results a job's input columns name.
func (w *walk) addColumns(ctx context.Context, spec *task.JobSpec) error {
	if len(spec.Split.InputColumns()) == 0 {
		return nil
	}
	var page []byte
	blobs := table.Blobs(func(d task.Digest) ([]byte, error) { return w.Page(ctx, spec, d) })
	for i := range spec.Count(0) {
		var err error
		if i == 0 || spec.PageOf(0, i) != spec.PageOf(0, i-1) {
			if page, err = blobs.Page(spec, i); err != nil {
				return err
			}
		}
		rows, err := spec.Calls(i, page)
		for _, row := range rows {
			err = cmp.Or(err, w.addCells(ctx, table.Parameters(spec, row)))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *walk) addCells(ctx context.Context, row table.Fields) error {
	for _, f := range row {
		id, index, _, ok := task.ParseResultName(f.Text)
		if !ok || f.Cell() == f.Text {
			continue
		}
		source, err := w.addSource(ctx, id)
		if err != nil {
			return err
		}
		if source != nil {
			source.Read = append(source.Read, index)
		}
	}
	return nil
}

// chain reads a chain, only once.
func (w *walk) chain(ctx context.Context, id task.JobID) (*chain, error) {
	if known := w.chains[id]; known != nil {
		return known, nil
	}
	v, err := w.Job(ctx, id)
	if err != nil {
		return nil, err
	}
	encoded, err := w.Spec(ctx, v)
	if err != nil {
		return nil, err
	}
	spec, err := protocol.DecodeChain(encoded)
	if err != nil || v.Chain == nil || len(spec.Steps) != len(v.Chain.Steps) {
		return nil, mismatch(id)
	}
	w.chains[id] = &chain{spec, v}
	return w.chains[id], nil
}

// addChain walks a whole chain, or what leads up to one of its jobs. It returns the last job.
func (w *walk) addChain(ctx context.Context, id task.JobID, upTo *protocol.ChainPlace) (last *Job, _ error) {
	c, err := w.chain(ctx, id)
	if err != nil {
		return nil, err
	}
	for k, rounds := range c.rounds(upTo) {
		step := &c.Steps[k]
		for n, r := range rounds {
			if last = w.byID[r.Job]; last != nil && last.listed {
				continue
			}
			if n == 0 {
				err = w.addLinks(ctx, step)
			}
			if err != nil {
				return nil, err
			}
			last = &Job{ID: r.Job, Reported: Reported(r.Sample, false), Source: true, step: step, round: uint32(n + 1)}
			w.list(last)
		}
	}
	return last, nil
}

// addLinks walks the jobs outside a chain that one of its steps reads.
func (w *walk) addLinks(ctx context.Context, step *task.Step) error {
	for _, l := range step.After {
		if l.Job.IsZero() {
			continue
		}
		if _, err := w.addSource(ctx, l.Job); err != nil {
			return err
		}
	}
	return w.addColumns(ctx, &step.Job)
}

// rounds returns, for each step, the jobs that lead up to one of them, or all jobs if that is nil.
func (c *chain) rounds(upTo *protocol.ChainPlace) [][]protocol.RoundView {
	all := make([][]protocol.RoundView, len(c.Steps))
	needed := map[string]bool{}
	for k, step := range slices.Backward(c.Steps) {
		rounds := c.view.Chain.Steps[k].Rounds
		switch {
		case upTo == nil || needed[step.Name]:
			all[k] = rounds
		case step.Name == upTo.Step:
			all[k] = rounds[:min(len(rounds), int(max(1, upTo.Round)))]
		}
		for _, l := range step.After {
			needed[l.Name] = needed[l.Name] || all[k] != nil && l.Job.IsZero()
		}
	}
	return all
}
