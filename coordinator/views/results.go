package views

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
	"github.com/sheafgrid/sheaf/validation"
)

const maxListBytes = 1 << 20 // bounds a list of outputs

var failReasons = map[uint8]string{
	uint8(state.FailDisagree): "the attempts ran out, and too few results were equal",
	uint8(state.FailNoResult): "the attempts ran out, and none brought a result",
	uint8(state.FailProof):    "the attempts ran out, and the proof of no result held",
}

var attemptEnds = map[sheaves.End]string{
	sheaves.Reported: "reported", sheaves.Valid: "valid", sheaves.Alike: "valid", sheaves.Wrong: "wrong",
	sheaves.Expired: "expired", sheaves.Returned: "returned", sheaves.Dropped: "dropped", sheaves.Void: "void", sheaves.Told: "told",
}

// Level selects a page of the tasks at one level of a job.
type Level struct {
	Stage task.StageID
	Count uint64 // tasks in the level
	From  uint64 // first task of the page
	Limit int

	Provisional bool        // include results that are not final; only for the job's publisher and the cluster's referees
	Owner       bool        // the reader is the job's publisher
	Inline      bool        // include small standard outputs and errors
	Brief       bool        // leave out the lists of files
	Known       task.Digest // tag of the page that the reader already has

	sites  bool // the job asks for trusted sites
	native bool
	named  bool // the reader may learn who returned provisional results
}

// Level finds a level of a job. It sets Provisional if the reader may be the job's referee.
func (s *Reader) Level(id string, number uint64, reader task.Key) (l Level, err error) {
	var missing error
	err = s.WithResults(id, reader, func(v *state.State, n task.JobNumber) {
		j, spec := v.Job(n)
		if number >= uint64(len(j.Stages)) {
			missing = protocol.Refuse(protocol.CodeNotFound, "level %d of job %s has not begun", number, j.ID)
			return
		}
		l.Stage, l.sites = j.Stages[number], spec.Check.TrustedSites
		l.Count = v.Stage(l.Stage).Count
		l.Provisional = !reader.IsZero() && v.Registry.MayReferee(reader, j.Account)
		l.Owner = owns(v, j, reader)
		l.named = j.Sampled()
		l.native = v.Work.Native(l.Stage)
	})
	return l, cmp.Or(err, missing)
}

// owns reports whether the reader is the publisher of a job. Nobody owns a job that examines the results of another.
func owns(v *state.State, j *state.Job, reader task.Key) bool {
	return !reader.IsZero() && reader == v.Account(j.Account).Key && j.Of == 0
}

// Decided calls fn for each task of a page whose result the reader may see (T3), and returns the start of the next page.
func (s *Reader) Decided(ctx context.Context, l Level, fn func(i uint64, chunk *sheaves.Sheaf, final bool)) (next uint64, done bool, err error) {
	var begun uint64
	var archived bool
	s.Node.View(func(v *state.State) { begun, archived = v.Stage(l.Stage).Cursor, v.Stage(l.Stage).Job == 0 })
	if archived {
		return 0, false, protocol.Refuse(protocol.CodeNotFound, "the job has just been forgotten, and its results deleted; submit it again to recompute them")
	}
	for i := l.From; i < begun; {
		if i-l.From >= uint64(l.Limit) {
			return i, false, nil
		}
		chunkEnd := min((i/state.ChunkTasks+1)*state.ChunkTasks, l.Count)
		end := min(chunkEnd, l.From+uint64(l.Limit))
		var provisional *sheaves.Sheaf
		if l.Provisional { // first, so that a release in between hides nothing
			if provisional, err = s.Archive.Provisional(ctx, l.Stage, i, end); err != nil {
				return 0, false, err
			}
		}
		released, err := s.Archive.Chunk(ctx, l.Stage, i/state.ChunkTasks)
		if err != nil {
			return 0, false, err
		}
		if released == nil && !l.Provisional {
			i = chunkEnd
		}
		for ; i < end; i++ {
			if released.Task(i) != nil {
				fn(i, released, true)
			} else if provisional.Task(i) != nil {
				fn(i, provisional, false)
			}
		}
	}
	return l.Count, true, nil
}

// Results returns a page of results. It leaves them out if the reader already has the same page.
func (s *Reader) Results(ctx context.Context, l Level) (page protocol.ResultPage, err error) {
	page.Results = []protocol.ResultView{}
	tag := hashing.New()
	page.Next, page.Done, err = s.Decided(ctx, l, func(i uint64, chunk *sheaves.Sheaf, final bool) {
		r := Result(i, chunk.Task(i))
		r.Provisional, r.Site = !final, s.siteOf(l, chunk, i)
		page.Results = append(page.Results, r)
		tag.Write(strconv.AppendBool(task.Leaf(i, r.Exit, r.Output), final))
	})
	page.Tag = tag.Digest()
	if page.Tag == l.Known {
		page.Results, page.Unchanged = page.Results[:0], true
	}
	room := int64(protocol.MaxInlinePage)
	for k := range page.Results {
		if r := &page.Results[k]; err == nil && r.Verdict == protocol.VerdictAccepted && !l.Brief {
			if err = s.addOutputs(ctx, l, r, &room); err != nil {
				err = fmt.Errorf("task %d: %w", r.Index, err)
			}
		}
	}
	return page, err
}

// addOutputs adds a result's list of outputs. It inlines small outputs on request, until room bytes are used up.
func (s *Reader) addOutputs(ctx context.Context, l Level, r *protocol.ResultView, room *int64) (err error) {
	if r.Files, err = s.OutputList(ctx, l.Stage, r.Index, r.Output); err != nil || !l.Inline {
		return err
	}
	places := map[string]*[]byte{task.OutputStdout: &r.Stdout, task.OutputStderr: &r.Stderr}
	for _, f := range r.Files {
		if into := places[f.Name]; into != nil && f.Size <= min(protocol.MaxInlineOutput, *room) {
			*room -= f.Size
			if *into, err = s.Archive.ReadOutput(ctx, l.Stage, r.Index, f.Digest, f.Size); err != nil {
				return answer.Unreadable("output", f.Digest, err)
			}
		}
	}
	return nil
}

// Result returns the view of a decided task, without its outputs.
func Result(i uint64, t *sheaves.Task) protocol.ResultView {
	out := protocol.ResultView{Index: i, Attempts: len(t.Attempts), Agreed: t.Agreed()}
	if t.Reused() {
		out.ReusedFrom = &protocol.TaskName{Job: t.Origin.Job, Task: t.Origin.Index}
	}
	for _, a := range t.Attempts {
		if a.End == sheaves.Wrong {
			out.Wrong++
		}
	}
	if t.Fail != 0 {
		out.Verdict, out.Why, out.Exit = protocol.VerdictFailed, failReasons[t.Fail], task.ExitFailed
	} else {
		out.Verdict, out.Exit, out.Output, out.Work = protocol.VerdictAccepted, t.Result.Exit, t.Result.Output, t.Result.Work
	}
	out.Ended = out.Exit.String()
	return out
}

// OutputList reads the list of outputs of a decided task.
func (s *Reader) OutputList(ctx context.Context, stage task.StageID, i uint64, digest task.Digest) (task.OutputList, error) {
	b, err := s.Archive.ReadOutput(ctx, stage, i, digest, maxListBytes)
	if err != nil {
		return nil, answer.Unreadable("list of outputs", digest, err)
	}
	return task.DecodeOutputList(b)
}

// Attempts returns a page of the attempts at tasks whose results the reader may see.
func (s *Reader) Attempts(ctx context.Context, l Level) (page protocol.AttemptPage, err error) {
	page.Attempts = []protocol.AttemptView{}
	l.Provisional = l.Provisional && l.named
	page.Next, page.Done, err = s.Decided(ctx, l, func(i uint64, chunk *sheaves.Sheaf, _ bool) {
		for _, a := range chunk.Task(i).Attempts {
			page.Attempts = append(page.Attempts, attemptView(i, chunk, a))
		}
	})
	s.Node.View(func(v *state.State) {
		for k := range page.Attempts {
			a := &page.Attempts[k]
			nameHost(v, a)
			if _, h, ok := v.Registry.Author(a.Host); ok && l.native {
				a.CPU = h.Facts.CPU
			}
		}
	})
	return page, err
}

func attemptView(i uint64, chunk *sheaves.Sheaf, a sheaves.Attempt) protocol.AttemptView {
	out := protocol.AttemptView{
		Index: i, Attempt: a.ID, Host: chunk.Hosts[a.Host], State: attemptEnds[a.End], Exit: a.Result.Exit, Output: a.Result.Output, Work: a.Result.Work,
	}
	if a.End.Right() {
		out.Credit = validation.Credit(a.Result.Work)
	}
	return out
}

func nameHost(v *state.State, a *protocol.AttemptView) {
	if _, h, ok := v.Registry.Author(a.Host); ok {
		a.HostName, a.Account = h.Name, v.Account(h.Account).Name
	}
}

// Sheaves returns a page of a level's sheaves.
func (s *Reader) Sheaves(_ context.Context, l Level) (protocol.SheafPage, error) {
	page := protocol.SheafPage{Sheaves: []protocol.SheafView{}}
	first := l.From / state.ChunkTasks
	if l.From >= l.Count {
		first = (l.Count + state.ChunkTasks - 1) / state.ChunkTasks // after the last chunk
	}
	end := first + uint64(l.Limit)
	s.Node.View(func(v *state.State) {
		page.Done = !v.SealedParts(l.Stage, first, end, func(p state.Part) { page.Sheaves, page.Private = append(page.Sheaves, Sheaf(p)), p.Private })
	})
	page.Next = end * state.ChunkTasks
	return page, nil
}

// Sheaf returns the view of a sealed part of a level.
func Sheaf(p state.Part) protocol.SheafView {
	return protocol.SheafView{First: p.Chunk * state.ChunkTasks, Late: p.Late, Sheaf: p.Sheaf}
}

// Errata returns a page of a job's released results that turned out to be wrong, level by level.
func (s *Reader) Errata(ctx context.Context, id string, reader task.Key, from uint64, limit int) (protocol.ErratumPage, error) {
	page := protocol.ErratumPage{Errata: []protocol.ErratumView{}}
	var found []erratum
	err := s.WithResults(id, reader, func(v *state.State, n task.JobNumber) { found, page.Done = corrections(v, n, from, limit) })
	page.Next = from + uint64(len(found))
	for _, e := range found {
		was, err := s.Archive.Task(ctx, e.stage, e.view.Index)
		if err != nil {
			return page, err
		}
		now, err := s.Archive.Task(ctx, e.exam, e.view.By.Task)
		if err != nil {
			return page, err
		}
		if was == nil || now == nil {
			continue // its records are being sealed
		}
		e.view.Was = protocol.Outcome{Exit: was.Result.Exit, Output: was.Result.Output}
		e.view.Now = protocol.Outcome{Exit: now.Result.Exit, Output: now.Result.Output}
		page.Errata = append(page.Errata, e.view)
	}
	return page, err
}

type erratum struct {
	view  protocol.ErratumView
	stage task.StageID // of the wrong result
	exam  task.StageID // of the right one
}

// corrections returns a page of a job's corrections, and reports whether it is the last page.
func corrections(v *state.State, n task.JobNumber, from uint64, limit int) (found []erratum, last bool) {
	j, _ := v.Job(n)
	for _, stage := range j.Stages {
		all := v.Trust.Errata(stage)
		if from >= all {
			from -= all
			continue
		}
		v.Trust.Corrections(stage, from, func(c *state.Correction) bool {
			if len(found) == limit {
				return false
			}
			exam, _ := v.Job(c.Exam)
			found = append(found, erratum{
				stage: stage, exam: exam.Stages[0],
				view: protocol.ErratumView{Level: v.Stage(stage).Level, Index: c.Index, By: protocol.TaskName{Job: exam.ID, Task: c.Task}},
			})
			from++
			return true
		})
		if from < all {
			return found, false
		}
		from = 0
	}
	return found, true
}
