package publisher

import (
	"encoding/json"
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// modelNeeds is what the runtime's check prints about a model that runs on tensors.
type modelNeeds struct {
	Tensors    uint64 `json:"tensors"`   // the recommended limit, in bytes
	Least      uint64 `json:"least"`     // the smallest limit that works
	Stored     uint64 `json:"stored"`    // the bytes of its files
	LoadWork   uint64 `json:"load_work"` // 8 for each weight, and an eighth of Tensors
	TokenWork  uint64 `json:"token_work"`
	MostWork   uint64 `json:"most_token_work"` // for a token that is alone in its batch, at the end of the longest sequence
	Longest    uint64 `json:"longest"`         // tokens that one sequence may have
	Requests   uint64 `json:"requests"`        // the good ones among those that were checked
	Tokens     uint64 `json:"tokens"`          // of their prompts and their expected answers
	MostTokens uint64 `json:"most_tokens"`     // that one of them can reach

	start   float64 // the work of a task before its first request
	verbose bool    // see software.Models.CheckRequests
}

const (
	restarts = 2 // a request may cost this many times as much, because growing answers are restarted

	// The expected bytes of an answer. Limits have partMargin times as much.
	answerBytes       = 8 << 10
	tokenBytes        = 8
	verboseTokenBytes = 256

	cardTaskWork = 2.7e14 // three minutes of a card that computes 3,000 tokens a second with 8 billion weights

	// A full batch has so many requests, or else so many tokens.
	batchRequests = 64
	batchTokens   = 32 << 10

	hour = 3_600_000 // in milliseconds
)

// planTensors sets the default limit on tensors, if the runtime's check has said what the model needs.
func (pl *planner) planTensors(l *task.Limits, check Trial, verbose bool) error {
	k := slices.IndexFunc(check.Outputs, func(f task.OutputFile) bool { return f.Name == task.OutputStdout })
	if k < 0 {
		return nil
	}
	needs := &modelNeeds{verbose: verbose}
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
	if pl.choosesWork() {
		l.Work = task.MaxWork
	}
	return nil
}

func (pl *planner) choosesWork() bool {
	return pl.limitIsDefault("limits", "work") && pl.ChosenLimits.Work == 0
}

func (pl *planner) choosesWall() bool {
	return pl.limitIsDefault("limits", "wall") && pl.limitIsDefault("limits", "deadline") && pl.ChosenLimits.Wall == 0
}

// cost returns what trials would show. A task's last batches are nearly empty, which wastes about one request's work.
func (n *modelNeeds) cost() cost {
	tokens := float64(n.Tokens) / float64(max(1, n.Requests))
	item := tokens * float64(n.TokenWork)
	c := cost{start: n.start + item, item: item, output: answerBytes + tokenBytes*tokens, room: math.Inf(1)}
	if n.verbose {
		c.output = answerBytes + verboseTokenBytes*tokens
	}
	c.batch = min(batchRequests, batchTokens/tokens)
	c.enough = cardTaskWork
	return c
}

// modelCost keeps tasks small if this machine must run whole ones, in a trial or in the sample.
func (pl *planner) modelCost() cost {
	c := pl.needs.cost()
	if pl.Tried || pl.Reduce != nil || pl.Proof != nil || pl.Compare != nil {
		c.batch, c.enough = 0, 0
	}
	return c
}

// forecast describes a task with so many requests. On a CPU, each weight takes a byte.
func (n *modelNeeds) forecast(requests uint64) task.Forecast {
	work := n.start + float64(requests)*n.cost().item
	weights := (n.LoadWork - min(n.LoadWork, n.Tensors/8)) / 8
	return task.Forecast{Work: uint64(min(work, float64(task.MaxWork))), Packed: weights - min(weights, n.Stored)}
}

// limitTasks sets the forecast and the default limits for tasks with so many requests. The limit on work covers the worst
// case: if their file has too many bytes for the check to have seen them all, any request may be as long as the model allows.
// The timeout is 16 times what a usual core needs, or beyond a day, 4 times. Slower machines do not get the tasks.
func (pl *planner) limitTasks(spec *task.JobSpec, requests uint64, fileBytes int64) {
	spec.Forecast = pl.needs.forecast(requests)
	l := &spec.Limits
	tokens := pl.needs.MostTokens
	if fileBytes > checkedBytes {
		tokens = max(tokens, pl.needs.Longest)
	}
	work := 2*pl.needs.start + restarts*float64(requests)*float64(tokens)*float64(pl.needs.MostWork)
	work = min(work, float64(task.MaxWork))
	if pl.choosesWork() {
		l.Work = max(pl.Limits.Work, uint64(work))
	}
	if pl.choosesWall() {
		model := protocol.ModelOf(spec, 0)
		usual := model.Takes(protocol.Hardware{})
		wall := min(16*usual, max(4*usual, 24*hour))
		l.Wall = min(l.Wall, max(pl.Limits.Wall, (wall/hour+1)*hour))
		l.Deadline = max(l.Deadline, 2*l.Wall)
	}
}
