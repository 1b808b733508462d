package requests

import (
	"cmp"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// rule checks a referee's rulings. Released tasks have left the state, so it looks up who returned their results.
func (c *checker) rule(p *protocol.Rule) (state.Command, error) {
	if len(p.Rulings) > protocol.MaxRulings {
		return nil, protocol.Refuse(protocol.CodeTooLarge, "the request has %d rulings, but the limit is %d", len(p.Rulings), protocol.MaxRulings)
	}
	if err := cmp.Or(CheckText("architecture", p.Arch, 32), CheckText("CPU class", p.CPU, 64)); err != nil {
		return nil, err
	}
	var stage task.StageID
	var refused *state.Refusal
	var final []protocol.Ruling
	c.Node.View(func(v *state.State) {
		stage, refused = v.RefereedStage(c.q.Key, p.Job, p.Level)
		for _, r := range p.Rulings {
			if refused == nil && !r.Outcome.Output.IsZero() && v.TaskReleased(stage, r.Index) && !v.Forgotten(v.JobOf(stage)) {
				final = append(final, r)
			}
		}
	})
	if refused != nil {
		return nil, refused.Worded()
	}
	command := &state.Rule{Request: c.q, Rule: *p}
	for _, r := range final {
		chunk, err := c.Archive.Chunk(c.ctx, stage, r.Index/state.ChunkTasks)
		if err != nil {
			return nil, answer.Later(1000, "could not read the final results: %v", err)
		}
		t := chunk.Task(r.Index)
		if t.Fail != 0 || (r.Outcome == protocol.Outcome{Exit: t.Result.Exit, Output: t.Result.Output}) != r.Rejects {
			continue
		}
		wrong := state.FinalResult{Index: r.Index, Output: t.Result.Output}
		for _, a := range t.Attempts {
			if a.End.Right() {
				wrong.Hosts = append(wrong.Hosts, chunk.Hosts[a.Host])
			}
		}
		command.Final = append(command.Final, wrong)
	}
	return command, nil
}
