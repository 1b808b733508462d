package httpapi

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/sheafgrid/sheaf/coordinator/state"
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

type level struct {
	stage task.StageID
	count uint64 // of tasks

	from  uint64 // where the page begins that is asked for
	limit int

	provisional bool        // the job's publisher asks for results that are not final, too
	inline      bool        // small standard outputs and errors are wanted
	known       task.Digest // the tag of the page that the reader has
}

func (s *Server) level(r *http.Request) (l level, err error) {
	number, err := numberInPath(r, "level", 8)
	if err != nil {
		return l, err
	}
	var reader task.Key
	if r.URL.Query().Get("accepted") == "1" {
		reader = s.reader(r)
	}
	err = s.withResults(r, func(v view, n task.JobNumber) error {
		j, _ := v.Job(n)
		if number >= uint64(len(j.Stages)) {
			return protocol.Refuse(protocol.CodeNotFound, "level %d of job %s has not begun", number, j.ID)
		}
		l.stage = j.Stages[number]
		l.count = v.Stage(l.stage).Count
		l.provisional = !reader.IsZero() && reader == v.Account(j.Account).Key
		return nil
	})
	return l, err
}

func (s *Server) pageOf(read func(context.Context, level) (any, error)) reading {
	return func(r *http.Request) (any, error) {
		from, limit, err := pageBounds(r)
		if err != nil {
			return nil, err
		}
		l, err := s.level(r)
		if err != nil {
			return nil, err
		}
		l.from, l.limit, l.inline = from, limit, r.URL.Query().Get("inline") == "1"
		if known := r.URL.Query().Get("known"); known != "" {
			if l.known, err = task.ParseDigest(known); err != nil {
				return nil, protocol.Refuse(protocol.CodeMalformed, "known: want the tag of a page: %v", err)
			}
		}
		return read(r.Context(), l)
	}
}

// decided calls fn for the tasks of a page whose results the reader may see (T3), and says where the next page begins.
func (s *Server) decided(ctx context.Context, l level, fn func(i uint64, chunk *sheaves.Sheaf, final bool)) (next uint64, done bool, err error) {
	var begun uint64
	s.view(func(v view) { begun = v.Stage(l.stage).Cursor })
	for i := l.from; i < begun; {
		if i-l.from >= uint64(l.limit) {
			return i, false, nil
		}
		chunkEnd := min((i/state.ChunkTasks+1)*state.ChunkTasks, l.count)
		end := min(chunkEnd, l.from+uint64(l.limit))
		var provisional *sheaves.Sheaf
		if l.provisional { // first, so that a release in between hides nothing
			if provisional, err = s.cfg.Archive.Provisional(ctx, l.stage, i, end); err != nil {
				return 0, false, err
			}
		}
		released, err := s.cfg.Archive.Chunk(ctx, l.stage, i/state.ChunkTasks)
		if err != nil {
			return 0, false, err
		}
		if released == nil && !l.provisional {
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
	return l.count, true, nil
}

func (s *Server) results(ctx context.Context, l level) (any, error) {
	page := protocol.ResultPage{Results: []protocol.ResultView{}}
	var err error
	tag := sha256.New()
	page.Next, page.Done, err = s.decided(ctx, l, func(i uint64, chunk *sheaves.Sheaf, final bool) {
		r := resultView(i, chunk.Task(i))
		r.Provisional = !final
		page.Results = append(page.Results, r)
		tag.Write(strconv.AppendBool(task.Leaf(i, r.Exit, r.Output), final))
	})
	if page.Tag = task.Digest(tag.Sum(nil)); page.Tag == l.known {
		page.Results, page.Unchanged = page.Results[:0], true
	}
	room := int64(protocol.MaxInlinePage)
	for k := range page.Results {
		if r := &page.Results[k]; err == nil && r.Verdict == protocol.VerdictAccepted {
			if err = s.addOutputs(ctx, l, r, &room); err != nil {
				err = fmt.Errorf("task %d: %w", r.Index, err)
			}
		}
	}
	return page, err
}

// addOutputs adds to a result its list of outputs, and what is wanted of them inline, as far as there is room.
func (s *Server) addOutputs(ctx context.Context, l level, r *protocol.ResultView, room *int64) (err error) {
	if r.Files, err = s.outputList(ctx, l, r.Index, r.Output); err != nil || !l.inline {
		return err
	}
	places := map[string]*[]byte{task.OutputStdout: &r.Stdout, task.OutputStderr: &r.Stderr}
	for _, f := range r.Files {
		if into := places[f.Name]; into != nil && f.Size <= min(protocol.MaxInlineOutput, *room) {
			*room -= f.Size
			if *into, err = s.cfg.Archive.ReadOutput(ctx, l.stage, r.Index, f.Digest, f.Size); err != nil {
				return readRefusal("output", f.Digest, err)
			}
		}
	}
	return nil
}

func resultView(i uint64, t *sheaves.Task) protocol.ResultView {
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

func (s *Server) outputList(ctx context.Context, l level, i uint64, digest task.Digest) (task.OutputList, error) {
	b, err := s.cfg.Archive.ReadOutput(ctx, l.stage, i, digest, maxListBytes)
	if err != nil {
		return nil, readRefusal("list of outputs", digest, err)
	}
	return task.DecodeOutputList(b)
}

func (s *Server) attempts(ctx context.Context, l level) (any, error) {
	page := protocol.AttemptPage{Attempts: []protocol.AttemptView{}}
	var err error
	l.provisional = false // who computed what is told with the release
	page.Next, page.Done, err = s.decided(ctx, l, func(i uint64, chunk *sheaves.Sheaf, _ bool) {
		for _, a := range chunk.Task(i).Attempts {
			page.Attempts = append(page.Attempts, attemptView(i, chunk, a))
		}
	})
	s.view(func(v view) {
		for k := range page.Attempts {
			v.nameHost(&page.Attempts[k])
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

func (v view) nameHost(a *protocol.AttemptView) {
	if _, h, ok := v.HostByKey(a.Host); ok {
		a.HostName = h.Name
	}
}

func (s *Server) sheaves(_ context.Context, l level) (any, error) {
	page := protocol.SheafPage{Sheaves: []protocol.SheafView{}}
	first := l.from / state.ChunkTasks
	if l.from >= l.count {
		first = (l.count + state.ChunkTasks - 1) / state.ChunkTasks // behind the last one
	}
	end := first + uint64(l.limit)
	s.view(func(v view) {
		page.Done = !v.SealedParts(l.stage, first, end, func(p state.Part) { page.Sheaves = append(page.Sheaves, sheafView(p)) })
	})
	page.Next = end * state.ChunkTasks
	return page, nil
}

func sheafView(p state.Part) protocol.SheafView {
	return protocol.SheafView{First: p.Chunk * state.ChunkTasks, Late: p.Late, Sheaf: p.Sheaf}
}

func (s *Server) serveOutput(w http.ResponseWriter, r *http.Request) error {
	index, err1 := numberInPath(r, "index", 64)
	file, err2 := numberInPath(r, "file", 16)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	l, err := s.level(r)
	if err != nil {
		return err
	}
	var t *sheaves.Task
	l.from, l.limit = index, 1
	if _, _, err := s.decided(r.Context(), l, func(_ uint64, chunk *sheaves.Sheaf, _ bool) { t = chunk.Task(index) }); err != nil {
		return err
	}
	want := "released"
	if l.provisional {
		want = "accepted"
		w.Header().Set("Cache-Control", "no-store")
	}
	if t == nil || t.Fail != 0 {
		return protocol.Refuse(protocol.CodeNotFound, "task %d has no %s result", index, want)
	}
	list, err := s.outputList(r.Context(), l, index, t.Result.Output)
	if err != nil {
		return err
	}
	if file >= uint64(len(list)) {
		return protocol.Refuse(protocol.CodeNotFound, "task %d has %d files", index, len(list))
	}
	b, err := s.cfg.Archive.OpenOutput(r.Context(), l.stage, index, list[file].Digest)
	return s.sendBlob(w, r, "output", list[file].Digest, b, err)
}

// errata lists released results of a job that turned out to be wrong, level by level.
func (s *Server) errata(r *http.Request) (any, error) {
	from, limit, err := pageBounds(r)
	if err != nil {
		return nil, err
	}
	page := protocol.ErratumPage{Errata: []protocol.ErratumView{}}
	var found []erratum
	err = s.withResults(r, func(v view, n task.JobNumber) error {
		found, page.Done = v.corrections(n, from, limit)
		return nil
	})
	if err != nil {
		return nil, err
	}
	page.Next = from + uint64(len(found))
	for _, e := range found {
		was, err := s.cfg.Archive.Task(r.Context(), e.stage, e.view.Index)
		if err != nil {
			return nil, err
		}
		now, err := s.cfg.Archive.Task(r.Context(), e.exam, e.view.By.Task)
		if err != nil {
			return nil, err
		}
		if was == nil || now == nil {
			continue // its records are being put away
		}
		e.view.Was = protocol.Outcome{Exit: was.Result.Exit, Output: was.Result.Output}
		e.view.Now = protocol.Outcome{Exit: now.Result.Exit, Output: now.Result.Output}
		page.Errata = append(page.Errata, e.view)
	}
	return page, nil
}

type erratum struct {
	view  protocol.ErratumView
	stage task.StageID // of the wrong result
	exam  task.StageID // of the right one
}

// corrections are those of a job from one of them on, and whether they are the last.
func (v view) corrections(n task.JobNumber, from uint64, limit int) (found []erratum, last bool) {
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
