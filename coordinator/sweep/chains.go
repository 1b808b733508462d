package sweep

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/protocol/rounds"
	"github.com/sheafgrid/sheaf/task"
)

// chaining moves chains on: it reads the results of their jobs, and begins the jobs that go on from them.
type chaining struct {
	*Sweeper
	rested uint64                         // state.Chains.Events when nothing was due last
	failed map[state.StepNumber]time.Time // when a step was tried in vain; it rests alone, and holds up no other
}

// followChains does what is due whenever something changed.
func (s *Sweeper) followChains(ctx context.Context) error {
	c := &chaining{Sweeper: s, failed: map[state.StepNumber]time.Time{}}
	for ctx.Err() == nil {
		changed := s.node.Changed()
		if c.round(ctx) {
			continue
		}
		var retry <-chan time.Time
		if len(c.failed) > 0 {
			retry = time.After(retryAfter)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-retry:
		}
	}
	return ctx.Err()
}

func (s *chaining) round(ctx context.Context) (busy bool) {
	defer s.rounds.Begin()()
	maps.DeleteFunc(s.failed, func(_ state.StepNumber, at time.Time) bool { return time.Since(at) >= retryAfter })
	for _, m := range s.due() {
		if _, rests := s.failed[m.Step]; rests {
			continue
		}
		c, err := s.command(ctx, m)
		if err == nil {
			err = s.commit(ctx, c)
		}
		busy = busy || err == nil
		if err != nil && ctx.Err() == nil {
			s.log.Warn("cannot advance a chain; retrying", "step", m.Spec.Name, "round", m.Round, "error", err)
			s.failed[m.Step] = time.Now()
		}
	}
	return busy
}

func (s *chaining) due() (due []state.Move) {
	s.node.View(func(st *state.State) {
		if events := st.Chains.Events(); events != s.rested {
			if due = st.Chains.Moves(); len(due) == 0 {
				s.rested = events
			}
		}
	})
	return due
}

func (s *chaining) command(ctx context.Context, m state.Move) (state.Command, error) {
	switch m.Kind {
	case state.MoveBegin:
		return s.begin(ctx, m)
	case state.MoveEnd:
		return s.end(ctx, m)
	}
	return &state.StopChain{Step: m.Step, Stop: m.Stop}, nil
}

// begin makes the results that a round reads readable for volunteers.
func (s *chaining) begin(ctx context.Context, m state.Move) (state.Command, error) {
	files, read := m.Kept, s.publicationFor(&m.Spec.Job)
	for _, from := range m.Reads {
		result, places, err := s.resultOf(ctx, from.Job, task.MaxResultTasks)
		if err != nil {
			return nil, err
		}
		files = append(files, result.ResultFiles(from.Name)...)
		if from.Stop.Cause, from.Stop.Detail = rounds.Unreadable(m.Spec, m.Round, &result, files); from.Stop.Cause != 0 {
			return &state.StopChain{Step: m.Step, Stop: from.Stop}, nil
		}
		for i, t := range result.Outputs {
			if err := s.publishList(ctx, places[i], t.Outputs, &read); err != nil {
				return nil, err
			}
		}
	}
	return &state.BeginRound{Step: m.Step, Round: m.Round, Results: files, Errata: m.Errata}, read.end(ctx)
}

// end reads what a round's result says. Of a step without rounds that matters only where it is one task's.
func (s *chaining) end(ctx context.Context, m state.Move) (state.Command, error) {
	most := uint64(1)
	if m.Spec.Rounds > 0 {
		most = task.MaxResultTasks
	}
	result, places, err := s.resultOf(ctx, m.Reads[0].Job, most)
	if err != nil {
		return nil, err
	}
	c := &state.EndRound{Step: m.Step, Round: m.Round, Enough: result.Enough(), Empty: result.Empty() && result.Tasks <= most, Errata: m.Errata}
	if result.Tasks != 1 || len(result.Outputs) != 1 {
		return c, nil
	}
	for _, f := range result.Outputs[0].Outputs {
		if f.Name == task.OutputStdout && f.Size <= maxPrintedBytes {
			b, err := s.archive.ReadOutput(ctx, places[0].stage, places[0].index, f.Digest, f.Size)
			if err != nil {
				return nil, err
			}
			c.Printed = protocol.LastLine(b)
		}
	}
	return c, nil
}

// maxPrintedBytes is the most printed text whose last line is looked for.
const maxPrintedBytes = 16 << 20

// resultOf reads the result of a job that is done, and where each task's outputs are. Of more than most tasks it reads
// none, and it ends once it has too many files.
func (s *chaining) resultOf(ctx context.Context, job task.JobNumber, most uint64) (result task.JobResult, places []input, err error) {
	var level released
	s.node.View(func(st *state.State) {
		level = withCorrections(st, st.CurrentStage(job))
		result.Tasks = st.Stage(level.stage).Count
	})
	for i, files := uint64(0), 0; i < result.Tasks && result.Tasks <= most && files <= task.MaxResultFiles; i++ {
		t, in, err := s.result(ctx, &level, i)
		if err != nil {
			return result, nil, err
		}
		if t.Fail != 0 || t.Result.Exit != 0 {
			continue
		}
		list, err := s.readList(ctx, in, t.Result.Output)
		if err != nil {
			return result, nil, fmt.Errorf("outputs of task %d: %w", i, err)
		}
		one := task.JobResult{Outputs: []task.ReduceInput{{Index: i, Outputs: list}}}
		if n := len(one.ResultFiles("")); n > 0 {
			result.Outputs, places, files = append(result.Outputs, one.Outputs[0]), append(places, in), files+n
		}
	}
	return result, places, nil
}
