package task

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
)

// Reduce is a second program, run as a tree over the accepted outputs: each of its tasks reads up to FanIn outputs of
// the level below, until one is left.
type Reduce struct {
	Program Digest   `msgpack:"p" json:"program"`
	Meter   uint16   `msgpack:"m" json:"meter"`
	Args    []string `msgpack:"a,omitempty" json:"args,omitempty"`
	FanIn   uint32   `msgpack:"f" json:"fan_in"`
	Limits  Limits   `msgpack:"l" json:"limits"`
	Inputs  []Input  `msgpack:"i,omitempty" json:"inputs,omitempty"` // found beside the outputs that it reads
}

func (r *Reduce) validate() error {
	if r == nil {
		return nil
	}
	if r.Program.IsZero() {
		return refuse("reduce.program: no program is specified")
	}
	if r.FanIn < 2 || r.FanIn > MaxFanIn {
		return refuse("reduce.fan_in: got %d; expected 2 to %d", r.FanIn, MaxFanIn)
	}
	if err := r.Limits.validate("reduce.limits", r.Meter, MaxMemory); err != nil {
		return err
	}
	for i, in := range r.Inputs {
		if top, _, _ := strings.Cut(in.Path, "/"); len(top) == len(ReduceInputDir(0)) && strings.Trim(top, "0123456789") == "" {
			return refuse("reduce.inputs[%d]: ten-digit names are reserved for the results being reduced; give %q another path", i, clip(in.Path))
		}
	}
	if err := validateInputs("reduce.inputs", r.Inputs); err != nil {
		return err
	}
	return validateArgs("reduce.args", r.Args, []placeholder{{"index", numberWidth}, {"level", numberWidth}})
}

// ReducePage describes one task of a reduction: the outputs of the level below that it reads, in task order. Tasks that
// ended failed, or whose program ended with an error, have no outputs to read and are left out.
type ReducePage struct {
	Inputs []ReduceInput
}

// ReduceInput is one accepted output of the level below.
type ReduceInput struct {
	Index   uint64
	Outputs OutputList
}

// ReduceGroup is the half-open range of tasks of the level below that task i of a level reads.
func (s *JobSpec) ReduceGroup(level uint8, i uint64) (from, to uint64) {
	fan := uint64(s.Reduce.FanIn)
	return i * fan, min((i+1)*fan, s.Count(level-1))
}

// MaxReduceFiles is how many files a task of a reduction may read: its description must fit into an answer.
const MaxReduceFiles = 16384

// MaxOutputs is how many outputs a task may leave, with streams: fewer if a reduction reads many tasks' at once.
func (s *JobSpec) MaxOutputs(level uint8) int {
	if level+1 >= s.Levels() {
		return MaxOutputFiles + 2
	}
	return min(MaxOutputFiles+2, MaxReduceFiles/int(s.Reduce.FanIn))
}

const reducePageMagic = "sheaf reduce page 1\n"

// Encode is the page's one canonical form.
func (p ReducePage) Encode() []byte {
	b := []byte(reducePageMagic)
	b = binary.AppendUvarint(b, uint64(len(p.Inputs)))
	for _, in := range p.Inputs {
		b = binary.AppendUvarint(b, in.Index)
		b = appendBytes(b, in.Outputs.Encode())
	}
	return b
}

// DecodeReducePage reads what Encode wrote, and nothing else: another encoding of the same page is refused.
func DecodeReducePage(b []byte) (ReducePage, error) {
	r := reader{b: b}
	if !r.literal(reducePageMagic) {
		return ReducePage{}, fmt.Errorf("%w: not a page of a reduction", ErrBadIndex)
	}
	n := r.uvarint()
	if n > MaxFanIn {
		return ReducePage{}, fmt.Errorf("%w: got %d inputs, but the limit is %d", ErrBadIndex, n, MaxFanIn)
	}
	var p ReducePage
	for range n {
		in := ReduceInput{Index: r.uvarint()}
		list := r.bytes()
		if r.bad {
			break
		}
		var err error
		if in.Outputs, err = DecodeOutputList(list); err != nil {
			return ReducePage{}, fmt.Errorf("%w: %w", ErrBadIndex, err)
		}
		p.Inputs = append(p.Inputs, in)
	}
	if r.bad || len(r.b) != 0 || !bytes.Equal(p.Encode(), b) {
		return ReducePage{}, fmt.Errorf("%w: page is cut short or not canonical", ErrBadIndex)
	}
	return p, nil
}

// ReduceInputDir is the folder under /in with the outputs of a task that is reduced. Digits sort as tasks do.
func ReduceInputDir(index uint64) string { return fmt.Sprintf("%010d", index) }

func (s *JobSpec) reduceTask(t Task, page []byte) (Task, error) {
	p, err := DecodeReducePage(page)
	if err != nil {
		return Task{}, fmt.Errorf("task %d of level %d of job %s: %w", t.Index, t.Level, t.Job, err)
	}
	from, to := s.ReduceGroup(t.Level, t.Index)
	next := from
	r := s.Reduce
	t.Program, t.Meter, t.Limits = r.Program, r.Meter, r.Limits
	t.Inputs, t.Seed = whole(r.Inputs, s.Results), taskSeed(s.Seed, t.Level, t.Index)
	t.Args = expandArgs(r.Args, func(name string) argValue {
		if name == "level" {
			return numberValue(int64(t.Level))
		}
		return numberValue(int64(t.Index))
	})
	for _, in := range p.Inputs {
		if in.Index < next || in.Index >= to {
			return Task{}, fmt.Errorf("task %d of level %d of job %s: %w: the page lists task %d, which is outside the range %d to %d",
				t.Index, t.Level, t.Job, ErrBadIndex, in.Index, from, to)
		}
		next = in.Index + 1
		t.Inputs = append(t.Inputs, outputsIn(ReduceInputDir(in.Index), in.Outputs)...)
	}
	return t, nil
}
