package protocol

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/task"
)

// MaxChain bounds an encoded chain, in bytes.
const MaxChain = 2 << 20

// SubmitChain submits a chain. Its programs must be published versions of apps of the project. The answer's job is the
// chain's id, which Cancel, JobPath and SpecPath take like a job's.
type SubmitChain struct {
	Project string      `msgpack:"p"`
	Chain   []byte      `msgpack:"c,omitempty"` // EncodeChain
	Keep    task.Millis `msgpack:"k,omitempty"` // as in Submit

	Refereeing Refereeing `msgpack:"r,omitempty"` // as in Submit
}

// EncodeChain is a chain as it is submitted and logged, and as SpecPath gives it.
func EncodeChain(c *task.Chain) []byte { return wire.Marshal(c) }

// DecodeChain reads and validates a chain.
func DecodeChain(b []byte) (*task.Chain, error) {
	if len(b) > MaxChain {
		return nil, Refuse(CodeTooLarge, "the chain's specification has %d bytes, but the limit is %d; put long lists into files", len(b), MaxChain)
	}
	var c task.Chain
	if err := wire.Unmarshal(b, &c); err != nil {
		return nil, Refuse(CodeInvalid, "the chain's specification cannot be read: %v", err)
	}
	if err := c.Validate(); err != nil {
		return nil, Refuse(CodeInvalid, "%v", err)
	}
	for i := range c.Steps {
		if n := len(EncodeSpec(&c.Steps[i].Job)); n > MaxSpec/2 { // the rest is for the results that it reads
			return nil, Refuse(CodeTooLarge, "step %q has %d bytes, but the limit is %d; put long lists into files", c.Steps[i].Name, n, MaxSpec/2)
		}
	}
	return &c, nil
}

// CheckRound refuses results that are too much for a round to read. Its error wraps task.ErrResultTooLarge.
func CheckRound(step *task.Step, round uint32, results []task.Input) error {
	if err := task.CheckResults(results); err != nil {
		return err
	}
	if len(EncodeSpec(step.Round(round, results))) > MaxSpec {
		return fmt.Errorf("%w: the list of their %d files is too long", task.ErrResultTooLarge, len(results))
	}
	return nil
}

// ChainView is what a chain has beside a JobView's id, name, project, state and times. Its state may also be "stopped";
// WaitsFor and Helps then say why, and what to do. It has no levels; its ResultRoot is task.ChainRoot, once it is done.
type ChainView struct {
	AllSteps  int        `json:"all_steps"`
	StepsDone int        `json:"steps_done"`
	Rounds    int        `json:"rounds"`           // that are done, of all steps; a step without rounds has one
	MaxRounds int        `json:"max_rounds"`       // the most that there can be
	Reused    int        `json:"reused,omitempty"` // of Rounds: jobs of earlier chains that were taken over
	Marked    int        `json:"marked,omitempty"` // jobs that went on from a result which was corrected later
	Steps     []StepView `json:"steps,omitempty"`  // not in lists
	Stop      *StopView  `json:"stop,omitempty"`   // set if the chain has stopped

	Certified int `json:"certified,omitempty"` // jobs that a sample has certified; not in lists
	Refuted   int `json:"refuted,omitempty"`   // jobs whose sample has the state refuted; not in lists
}

// StopView tells programs why a chain has stopped.
type StopView struct {
	Cause string     `json:"cause"`        // cancelled, round_failed, source_failed, empty_result, never_enough, too_large, corrected or not_allowed
	Job   task.JobID `json:"job,omitzero"` // the job that caused the stop, if known
}

var stopCauses = map[task.StopCause]string{
	task.StopCancelled: "cancelled", task.StopRoundFailed: "round_failed", task.StopSourceFailed: "source_failed",
	task.StopNothing: "empty_result", task.StopNeverEnough: "never_enough", task.StopTooLarge: "too_large",
	task.StopCorrected: "corrected", task.StopNotAllowed: "not_allowed",
}

// SetStop records why the chain has stopped, both for people and for programs.
func (j *JobView) SetStop(s *task.Stop) {
	j.WaitsFor, j.Helps = s.Explain()
	j.Chain.Stop = &StopView{stopCauses[s.Cause], s.Job}
}

// Progress counts the chain's jobs as a level's tasks are counted, for RunningView.
func (c *ChainView) Progress() LevelCount {
	return LevelCount{Tasks: uint64(c.MaxRounds), Begun: uint64(c.Rounds), Released: uint64(c.Rounds)}
}

// StepView is one step of a chain.
type StepView struct {
	Name      string      `json:"name"`
	State     string      `json:"state"` // waiting, running, done; in a chain that has ended also cancelled
	After     []string    `json:"after,omitempty"`
	MaxRounds uint32      `json:"max_rounds,omitempty"` // 0: it is one plain job
	Rounds    []RoundView `json:"rounds"`               // that were begun
}

// RoundView is one job of a chain.
type RoundView struct {
	Job     task.JobID `json:"job"`
	State   string     `json:"state"`
	Reused  bool       `json:"reused,omitempty"`  // it is an earlier chain's, and cost nothing
	Printed string     `json:"printed,omitempty"` // the last line that its result printed, if that is one task's; at most MaxPrinted bytes
	Marked  bool       `json:"marked,omitempty"`  // it went on from a result that was corrected later, directly or not
	Failed  bool       `json:"failed,omitempty"`  // some of its tasks failed

	Sample *Statement `json:"sample,omitempty"` // as in JobView
}

// MaxPrinted bounds RoundView.Printed.
const MaxPrinted = 256

// LastLine makes RoundView.Printed of a task's standard output. A line that is too long is none, since a cut one may
// end in half a number.
func LastLine(stdout []byte) string {
	text := bytes.TrimSpace(stdout)
	line := bytes.TrimSpace(text[bytes.LastIndexByte(text, '\n')+1:])
	if len(line) > MaxPrinted || !utf8.Valid(line) {
		return ""
	}
	return string(line)
}

// ChainPlace says where a job stands in the chain that began it.
type ChainPlace struct {
	Chain task.JobID `json:"chain"`
	Step  string     `json:"step"`
	Round uint32     `json:"round,omitempty"` // 0: the step has no rounds
}
