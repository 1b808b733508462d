package views

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Rivals compares the answers in a task's successful results. If the task repeats a final one, the final result comes first.
func (s *Reader) Rivals(ctx context.Context, l Level, index uint64) (out protocol.Rivals, _ error) {
	var onTensors bool
	var final state.Exam
	var examined task.StageID
	s.Node.View(func(v *state.State) {
		j, spec := v.Job(v.JobOf(l.Stage))
		onTensors = j.Sampled() && spec.Limits.Tensors > 0
		if index < uint64(len(j.Exams)) {
			final, examined = j.Exams[index], j.Of
		}
	})
	if !l.Provisional || !onTensors {
		return out, protocol.Refuse(protocol.CodeNotAllowed, "only a referee may compare answers, and only in a job with limits.tensors")
	}
	t, err := s.Task(ctx, l, index)
	if err != nil {
		return out, err
	}
	hasFinal := final.Was != nil && final.Was.Exit == 0
	if hasFinal {
		out.Results = append(out.Results, protocol.Rival{Outcome: *final.Was})
	}
	undecided := slices.ContainsFunc(t.Attempts, func(a protocol.TrailAttempt) bool { return a.State == "reported" })
	for _, a := range t.Attempts {
		r := protocol.Rival{Outcome: protocol.Outcome{Exit: a.Exit, Output: a.Output}}
		counts := a.State == "reported" || !undecided && (a.State == "valid" || a.State == "wrong")
		if counts && a.Exit == 0 && !slices.Contains(out.Results, r) {
			out.Results = append(out.Results, r)
		}
	}
	answers := make([]*bufio.Reader, len(out.Results))
	for k, r := range out.Results {
		stage, i := l.Stage, index
		if k == 0 && hasFinal {
			stage, i = examined, final.Index
		}
		files, err := s.OutputList(ctx, stage, i, r.Outcome.Output)
		if err != nil {
			return out, err
		}
		text := io.MultiReader() // a missing file has no answers
		if at := files.Index(protocol.AnswersOutput); at >= 0 {
			blob, err := s.Archive.OpenOutput(ctx, stage, i, files[at].Digest)
			if err != nil {
				return out, err
			}
			defer blob.Close()
			text = io.NewSectionReader(blob, 0, blob.Size())
		}
		answers[k] = bufio.NewReaderSize(text, 64<<10)
	}
	return firstDiffering(ctx, out, answers)
}

// firstDiffering reads each result's answers until they differ.
func firstDiffering(ctx context.Context, r protocol.Rivals, answers []*bufio.Reader) (protocol.Rivals, error) {
	for ; len(answers) > 1; r.Request++ {
		for k, text := range answers {
			sum, err := hashing.New(), bufio.ErrBufferFull
			for err == bufio.ErrBufferFull {
				var part []byte
				part, err = text.ReadSlice('\n')
				sum.Write(part)
			}
			if err := cmp.Or(ctx.Err(), err); err != nil && err != io.EOF {
				return r, err
			}
			r.Results[k].Answer = sum.Digest()
		}
		first := r.Results[0].Answer
		if slices.ContainsFunc(r.Results, func(other protocol.Rival) bool { return other.Answer != first }) {
			return r, nil
		}
		if first == task.EmptyDigest {
			break
		}
	}
	return protocol.Rivals{}, nil
}
