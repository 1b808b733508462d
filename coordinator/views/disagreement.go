package views

import (
	"bytes"
	"context"
	"slices"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/coordinator/pinned"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
	"github.com/sheafgrid/sheaf/validation"
)

const maxCompared = 1 << 20 // bytes of an output that is searched for the first differing line

// conflict is two results of one task that do not agree.
type conflict struct {
	index   uint64
	state   state.TaskState
	votes   [2]validation.Vote
	byClass bool       // the task is accepted, and the other result is from another CPU class and was not penalized
	classes pinned.Set // of the results, while a task of a pinned image is undecided
}

// rank orders conflicts by how much they tell the publisher about the program.
func (c *conflict) rank() int {
	switch {
	case c.state != state.TaskAccepted:
		return 2
	case c.byClass:
		return 1
	}
	return 0
}

// searchedChunk is a chunk that may have conflicts.
type searchedChunk struct {
	stage                    task.StageID
	number                   uint64
	level                    uint8
	native, pinned, released bool
	spread                   validation.Spread
}

// Disagreement reports the tasks of a job whose results differ. It refuses everyone but the job's publisher (T3).
func (s *Reader) Disagreement(ctx context.Context, id string, reader task.Key) (d protocol.Disagreement, err error) {
	var chunks []searchedChunk
	owner := false
	err = s.WithResults(id, reader, func(v *state.State, n task.JobNumber) {
		j, _ := v.Job(n)
		owner = owns(v, j, reader)
		if owner {
			chunks, d.Partial = chunksToSearch(v, n)
		}
	})
	if err != nil {
		return d, err
	}
	if !owner {
		return d, protocol.Refuse(protocol.CodeNotAllowed, "only the job's publisher may see whether its results differ; sign the request with the publisher's key")
	}
	counts := map[state.TaskState]uint64{}
	var example *conflict
	var place searchedChunk
	for _, chunk := range chunks {
		found, err := s.conflicts(ctx, chunk)
		if err != nil {
			return d, err
		}
		for _, c := range found {
			if c.byClass {
				d.ByClass++
			} else {
				counts[c.state]++
			}
			if example == nil || c.rank() > example.rank() {
				example, place = &c, chunk
			}
		}
	}
	d.Undecided, d.Failed, d.Settled = counts[state.TaskLive], counts[state.TaskFailed], counts[state.TaskAccepted]
	if example != nil {
		d.Example = s.difference(ctx, place, example)
	}
	return d, nil
}

// chunksToSearch returns up to chunksAsked released chunks and as many others, and reports whether it left any out.
func chunksToSearch(v *state.State, n task.JobNumber) (chunks []searchedChunk, partial bool) {
	j, spec := v.Job(n)
	taken := map[bool]int{}
	for _, id := range j.Stages {
		st := v.Stage(id)
		for k := uint64(0); k*state.ChunkTasks < st.Cursor && mustAgree(spec, st.Level); k++ {
			switch chunk, ok := v.Chunk(id, k); {
			case !ok || chunk.Released && st.Failed+j.Wrong == 0 && j.Classes.Apart == 0:
			case taken[chunk.Released] == chunksAsked:
				partial = true
			default:
				taken[chunk.Released]++
				chunks = append(chunks, searchedChunk{id, k, st.Level, v.Work.Native(id), v.Work.Pinned(id), chunk.Released, v.Work.SpreadOf(id)})
			}
		}
	}
	return chunks, partial
}

// mustAgree reports whether the results of a level are compared with each other. Results with proofs are not.
func mustAgree(spec *task.JobSpec, level uint8) bool { return spec.Prove == nil || level > 0 }

func (s *Reader) conflicts(ctx context.Context, chunk searchedChunk) (found []conflict, err error) {
	search := func(conflictAt func(i uint64) (conflict, bool)) {
		for k := range uint64(state.ChunkTasks) {
			if c, ok := conflictAt(chunk.number*state.ChunkTasks + k); ok {
				found = append(found, c)
			}
		}
	}
	if !chunk.released {
		s.Node.View(func(v *state.State) {
			search(func(i uint64) (conflict, bool) { return recordedConflict(v, chunk.stage, i) })
		})
		return found, nil
	}
	sheaf, err := s.Archive.Chunk(ctx, chunk.stage, chunk.number)
	if err != nil {
		return nil, err
	}
	search(func(i uint64) (conflict, bool) { return releasedConflict(sheaf.Task(i), i, chunk) })
	return found, nil
}

// recordedConflict looks for a conflict at a task whose record is in the state.
func recordedConflict(v *state.State, stage task.StageID, i uint64) (conflict, bool) {
	t, ok := v.Task(stage, i)
	if !ok || t.State == state.TaskLive && len(v.Trust.Unsorted(stage, i)) > 0 { // the comparison program may yet find them equivalent
		return conflict{}, false
	}
	var votes, excused []validation.Vote
	var classes pinned.Set
	rival := state.AttemptReported
	if t.State == state.TaskAccepted && t.Accepted != 0 {
		a := v.AcceptedResult(t)
		votes, rival = append(votes, validation.Vote{Exit: a.Exit, Output: a.Output, Work: a.Work}), state.AttemptWrong
	}
	v.Attempts(stage, i, func(id task.AttemptID, a *state.Attempt) {
		if a.State == rival {
			votes = append(votes, v.Trust.VoteOf(id))
			classes |= v.Trust.ClassOf(id)
		} else if v.Work.Pinned(stage) && (a.State == state.AttemptValid || a.State == state.AttemptReported) {
			excused = append(excused, v.Trust.VoteOf(id))
		}
	})
	c, ok := conflictAmong(votes, excused, v.Work.SpreadOf(stage), i, t.State)
	if t.State == state.TaskLive {
		c.classes = classes
	}
	return c, ok
}

// releasedConflict looks for a conflict at a task of a sheaf. t may be nil.
func releasedConflict(t *sheaves.Task, i uint64, chunk searchedChunk) (conflict, bool) {
	if t == nil {
		return conflict{}, false
	}
	var votes, excused []validation.Vote
	verdict, rival := state.TaskFailed, sheaves.Reported
	if t.Fail == 0 {
		votes, verdict, rival = append(votes, voteOf(t.Result)), state.TaskAccepted, sheaves.Wrong
	}
	for _, a := range t.Attempts {
		if a.End == rival {
			votes = append(votes, voteOf(a.Result))
		} else if chunk.pinned && t.Fail == 0 && a.End.HasResult() {
			excused = append(excused, voteOf(a.Result))
		}
	}
	return conflictAmong(votes, excused, chunk.spread, i, verdict)
}

func voteOf(r sheaves.Result) validation.Vote {
	return validation.Vote{Exit: r.Exit, Output: r.Output, Work: r.Work}
}

// conflictAmong finds a result that differs from the first vote. It prefers the excused results: those of a pinned image
// that were not penalized.
func conflictAmong(votes, excused []validation.Vote, spread validation.Spread, i uint64, is state.TaskState) (conflict, bool) {
	for k, other := range slices.Concat(excused, votes) {
		if !other.Agrees(votes[0], spread) {
			return conflict{index: i, state: is, votes: [2]validation.Vote{votes[0], other}, byClass: k < len(excused)}, true
		}
	}
	return conflict{}, false
}

// waitsOnConflict reports whether the first task that needs another result has results that differ.
func waitsOnConflict(v *state.State, stage task.StageID, spec *task.JobSpec) bool {
	i, ok := v.Work.Waiting(stage, 0, validation.Checks)
	if ok {
		_, ok = recordedConflict(v, stage, i)
	}
	return ok && mustAgree(spec, v.Stage(stage).Level)
}

// difference locates a conflict as closely as it can: rejected outputs are deleted some time after the release.
func (s *Reader) difference(ctx context.Context, chunk searchedChunk, c *conflict) *protocol.Difference {
	a, b := c.votes[0], c.votes[1]
	d := &protocol.Difference{Level: chunk.level, Task: c.index, Native: chunk.native, Pinned: chunk.pinned, Exit: a.Exit != b.Exit, Outputs: a.Output != b.Output}
	if len(c.classes.Names()) > 1 {
		d.Classes = classNames(c.classes)
	}
	listA, errA := s.OutputList(ctx, chunk.stage, c.index, a.Output)
	listB, errB := s.OutputList(ctx, chunk.stage, c.index, b.Output)
	if errA != nil || errB != nil {
		return d
	}
	files := differingFile(listA, listB)
	if len(files) > 0 {
		d.File, d.Missing = files[0].Name, len(files) == 1
	}
	if len(files) < 2 {
		return d
	}
	textA, errA := s.Archive.ReadOutput(ctx, chunk.stage, c.index, files[0].Digest, maxCompared)
	textB, errB := s.Archive.ReadOutput(ctx, chunk.stage, c.index, files[1].Digest, maxCompared)
	if errA == nil && errB == nil && utf8.Valid(textA) && utf8.Valid(textB) {
		d.Line = 1 + bytes.Count(textA[:commonPrefix(textA, textB)], []byte("\n"))
	}
	return d
}

// differingFile returns the versions of the first output that differs: two, or one if the other list lacks it.
func differingFile(a, b task.OutputList) task.OutputList {
	n := commonPrefix(a, b)
	next := slices.Concat(a[n:min(n+1, len(a))], b[n:min(n+1, len(b))])
	switch {
	case len(next) < 2 || next[0].Name == next[1].Name:
		return next
	case next[0].Name < next[1].Name: // lists are sorted by name
		return next[:1]
	}
	return next[1:]
}

func commonPrefix[T comparable](a, b []T) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}
