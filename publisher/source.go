package publisher

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ErrAnswer is wrapped by the error about an answer that contradicts itself, or a digest.
var ErrAnswer = errors.New("invalid response from the coordinator")

// Source is where Fetch gets a job from, from several goroutines at once. It repeats by itself what may succeed later;
// its errors end the fetch. Its answers are checked before they are believed.
type Source interface {
	// Cluster names the cluster that answers.
	Cluster(ctx context.Context) (task.ClusterID, error)

	// Job is GET /v1/jobs/{id}.
	Job(ctx context.Context, job task.JobID) (protocol.JobView, error)

	// Spec returns a job's specification as it was submitted, of protocol.MaxSpec bytes at most.
	Spec(ctx context.Context, job task.JobID) ([]byte, error)

	// Results returns released results of a level from a task's number on, at most limit of them.
	Results(ctx context.Context, job task.JobID, level uint8, from uint64, limit int) (protocol.ResultPage, error)

	// Output returns the bytes of one output of a released task, by its place in the result's list of files. The caller
	// closes it.
	Output(ctx context.Context, job task.JobID, level uint8, index uint64, file int) (io.ReadCloser, error)

	// Errata returns the results that turned out to be wrong after they were released, from one of them on, at most
	// limit.
	Errata(ctx context.Context, job task.JobID, from uint64, limit int) (protocol.ErratumPage, error)

	// Sheaves names the sheaves of a level that there are, from a task's number on, of at most limit chunks.
	Sheaves(ctx context.Context, job task.JobID, level uint8, from uint64, limit int) (protocol.SheafPage, error)

	// Blob returns a public blob of at most limit bytes.
	Blob(ctx context.Context, digest task.Digest, limit int64) ([]byte, error)

	// Keys returns the keys of some epochs of lots, as far as they are public.
	Keys(ctx context.Context, epochs []uint32) (ProvedKeys, error)
}

// ReviewSource is a Source that also has what a reviewer needs. From it, Fetch also saves the job's programs and inputs,
// and the proof of a private job's commitment.
type ReviewSource interface {
	Source

	// Input opens a program or an input at an offset. If the file is gone, its error or the reader's has protocol.CodeNotFound.
	Input(ctx context.Context, digest task.Digest, offset int64) (io.ReadCloser, error)

	// Commitment checks that the public log has this commitment for a job. It returns the proof, in the form of
	// https://c2sp.org/tlog-proof, and the log's key.
	Commitment(ctx context.Context, want protocol.AnnouncedCommitment) (proof []byte, logKey string, err error)
}

func wrongAnswer(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrAnswer, fmt.Sprintf(format, args...))
}

// stateDone is the state of a job of which everything is released.
const stateDone = string(Done)

// cleanText makes text from a coordinator fit to be shown and kept.
func cleanText(s string) string { return quantity.Printable(quantity.Clip(s, 1024)) }

// checkView refuses a job's view that does not fit what was asked for, or the job's specification.
func checkView(view *protocol.JobView, job task.JobID, spec *task.JobSpec) error {
	if view.Job != job {
		return wrongAnswer("requested job %s, but got job %s", job, view.Job)
	}
	if err := task.CheckHandle(view.Project); err != nil {
		return wrongAnswer("the job's project: %v", err)
	}
	if len(view.Levels) > int(spec.Levels()) || view.AllLevels != spec.Levels() {
		return wrongAnswer("job %s has %d levels, but the response lists %d of %d levels", job, spec.Levels(), len(view.Levels), view.AllLevels)
	}
	for i, l := range view.Levels {
		if int(l.Level) != i || l.Tasks != spec.Count(l.Level) {
			return wrongAnswer("level %d of job %s has %d tasks, but the response lists %d for level %d", i, job, spec.Count(uint8(i)), l.Tasks, l.Level)
		}
	}
	return nil
}

// SpecText shows a job's specification in the manifest; spec.bin is the one that counts. Work is in counted
// instructions, sizes in bytes. The JSON names in package task are part of the format, which TestSpecTextIsStable pins.
type SpecText struct {
	Name    string        `json:"name"`
	Program task.Digest   `json:"program"`
	Meter   uint16        `json:"meter"`
	Args    []string      `json:"args,omitempty"`
	Inputs  []task.Input  `json:"inputs,omitempty"`
	Split   SplitText     `json:"split"`
	Check   task.Check    `json:"check"`
	Limits  task.Limits   `json:"limits"`
	Seed    uint64        `json:"seed"`
	Prove   *task.Prove   `json:"prove,omitempty"`
	Compare *task.Compare `json:"compare,omitempty"`
	Reduce  *task.Reduce  `json:"reduce,omitempty"`
	Collect task.Collect  `json:"collect,omitempty"`
	Columns []string      `json:"columns,omitempty"`
	Regions *task.Regions `json:"regions,omitempty"`
	Slack   task.Millis   `json:"slack_ms,omitempty"`

	Continues task.JobID `json:"continues,omitzero"`
	Only      uint64     `json:"only,omitempty"` // how many points of the split are computed; 0: all
	Reuse     bool       `json:"reuse,omitempty"`

	Results []task.Input  `json:"results,omitempty"`
	Stdin   string        `json:"stdin,omitempty"`
	Layers  []task.Digest `json:"layers,omitempty"` // of its image
	Setup   *task.Setup   `json:"setup,omitempty"`

	BOINC *task.BOINCApp `json:"boinc,omitempty"`
}

// SplitText is a task.Split: only what its kind needs is there.
type SplitText struct {
	Kind  task.SplitKind `json:"kind"`
	Range *task.Range    `json:"range,omitempty"`
	Grid  []task.Axis    `json:"grid,omitempty"`
	Lines *task.Lines    `json:"lines,omitempty"`
	Table *TableText     `json:"table,omitempty"`
}

// TableText is a task.Table.
type TableText struct {
	Columns []string    `json:"columns"`
	Rows    uint64      `json:"rows"`
	Index   task.Digest `json:"index"`
	PerTask uint32      `json:"per_task,omitempty"` // of a packed job

	Inputs map[string]string `json:"inputs,omitempty"` // the path under /in for each input column
}

func newSpecText(s *task.JobSpec) SpecText {
	t := SpecText{
		Name: s.Name, Program: s.Program, Meter: s.Meter, Args: s.Args, Inputs: s.Inputs, Split: newSplitText(&s.Split),
		Check: s.Check, Limits: s.Limits, Seed: s.Seed, Prove: s.Prove, Compare: s.Compare, Reduce: s.Reduce,
		Collect: s.Collect, Columns: s.Columns, Regions: s.Regions, Slack: s.Slack,
		Continues: s.Continues, Only: s.Only.Count(), Reuse: s.Reuse,
		Results: s.Results, Stdin: s.Stdin, Setup: s.Setup, BOINC: s.BOINC,
	}
	if s.Image != nil {
		for _, l := range s.Image.Layers {
			t.Layers = append(t.Layers, l.Blob)
		}
	}
	return t
}

func newSplitText(s *task.Split) SplitText {
	t := SplitText{Kind: s.Kind}
	switch s.Kind {
	case task.SplitRange:
		t.Range = new(s.Range)
	case task.SplitGrid:
		t.Grid = s.Grid
	case task.SplitLines:
		t.Lines = new(s.Lines)
	case task.SplitTable:
		t.Table = &TableText{Rows: s.Table.Rows, Index: s.Table.Index, PerTask: s.Table.PerTask}
		for _, c := range s.InputColumns() {
			if t.Table.Inputs == nil {
				t.Table.Inputs = map[string]string{}
			}
			t.Table.Inputs[c.Name] = c.Input
		}
		for _, c := range s.Table.Columns {
			t.Table.Columns = append(t.Table.Columns, c.Name)
		}
	}
	return t
}
