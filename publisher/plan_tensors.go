package publisher

import (
	"encoding/json"
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// modelNeeds is what the runtime's check prints about a model that runs on tensors.
type modelNeeds struct {
	Tensors    uint64 `json:"tensors"` // the recommended limit, in bytes
	Least      uint64 `json:"least"`   // the smallest limit that works
	LoadWork   uint64 `json:"load_work"`
	TokenWork  uint64 `json:"token_work"`
	Longest    uint64 `json:"longest"`     // tokens that one sequence may have
	Requests   uint64 `json:"requests"`    // the good ones among those that were checked
	Tokens     uint64 `json:"tokens"`      // of their prompts and their expected answers
	MostTokens uint64 `json:"most_tokens"` // that one of them can reach

	start float64 // the work of a task before its first request
}

const (
	restarts = 3 // a request may cost this many times its tokens, because growing answers are restarted

	// The expected bytes of an answer. Limits have partMargin times as much, which covers embeddings and logprobs.
	answerBytes = 8 << 10
	tokenBytes  = 256

	hour = 3_600_000 // in milliseconds
)

// planTensors sets the default limit on tensors, if the runtime's check has said what the model needs.
func (pl *planner) planTensors(l *task.Limits, check Trial) error {
	k := slices.IndexFunc(check.Outputs, func(f task.OutputFile) bool { return f.Name == task.OutputStdout })
	if k < 0 {
		return nil
	}
	needs := &modelNeeds{}
	err := json.Unmarshal(check.Contents[k], needs)
	switch {
	case err != nil || needs.Tensors == 0: // a runtime of the user's own may print anything
		return nil
	case l.Tensors == 0:
		l.Tensors = needs.Tensors
	case l.Tensors < needs.Least:
		return pl.Fail("limits.tensors", "the model needs at least %s; raise the limit, or leave it to Sheaf", quantity.BytesText(needs.Least))
	}
	needs.start = float64(check.Work) + float64(needs.LoadWork)
	pl.needs = needs
	if pl.choosesWall() { // until limitTasks knows the size of the tasks
		l.Wall = task.MaxDeadline / 2
	}
	return nil
}

func (pl *planner) choosesWall() bool {
	return pl.limitIsDefault("limits", "wall") && pl.limitIsDefault("limits", "deadline") && pl.ChosenLimits.Wall == 0
}

// cost returns what trials would show. A task's last batches are nearly empty, which wastes about one request's work.
func (n *modelNeeds) cost() cost {
	tokens := float64(n.Tokens) / float64(max(1, n.Requests))
	item := tokens * float64(n.TokenWork)
	return cost{start: n.start + item, item: item, output: answerBytes + tokenBytes*tokens, room: math.Inf(1)}
}

// limitTasks raises the default limits on work and time to what a task with so many requests can take at worst. If their
// file has too many bytes for the check to have seen them all, any request may be as long as the model allows.
func (pl *planner) limitTasks(l *task.Limits, requests uint64, fileBytes int64) {
	tokens := pl.needs.MostTokens
	if fileBytes > checkedBytes {
		tokens = max(tokens, pl.needs.Longest)
	}
	work := 2*pl.needs.start + restarts*float64(requests)*float64(tokens)*float64(pl.needs.TokenWork)
	work = min(work, float64(task.MaxWork))
	if pl.limitIsDefault("limits", "work") && pl.ChosenLimits.Work == 0 {
		l.Work = max(l.Work, uint64(work))
	}
	if pl.choosesWall() {
		l.Wall = min(l.Wall, max(pl.Limits.Wall, task.Millis(math.Ceil(work/workPerMilli/hour))*hour))
		l.Deadline = max(l.Deadline, 2*l.Wall)
	}
}
