// Package task is Sheaf's vocabulary: what a job, a task, an attempt and a result are, and how each is named and
// checksummed.
//
// It promises that splitting is a pure function: from a job's specification, at most one page of an index, and a
// number, it makes the same task, with the same checksum, on every machine and in every later version (T1). The
// encodings that are hashed here are therefore frozen; docs/build/layouts.md lists them, and golden values in the tests
// hold them still.
//
// It does no I/O, reads no clock, draws no random number, starts no goroutine.
package task

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// ErrBadJob is wrapped by every refusal of a job specification. The text says which field and what would be accepted.
var ErrBadJob = errors.New("job cannot be accepted")

// Bounds of a job: generous for science, and small enough for its specification to fit into one log entry.
const (
	MaxTasks      = 1_000_000_000 // tasks of one job
	MaxLineTasks  = 1 << 26       // tasks of a job split by lines: its index is a blob
	MaxReplicate  = 15            // hosts asked for one task
	MaxAttempts   = 100           // attempts at one task before it ends failed
	MaxArgs       = 256           // arguments of a program
	MaxArgBytes   = 32 << 10      // bytes of all arguments together, after placeholders
	MaxInputs     = 64            // files that every task sees
	MaxAxes       = 16            // parameters of a grid
	MaxAxisValues = 4096          // values of one parameter
	MaxGridBytes  = 64 << 10      // bytes of all values together
	MaxFanIn      = 4096          // outputs that one task of a reduction reads
	MaxNameBytes  = 200           // a job's name
	MaxInputSize  = int64(1) << 40
	WasmPage      = 64 << 10                      // bytes; memory limits are multiples of it
	MaxMemory     = uint64(4) << 30               // bytes of a program's memory: 32-bit WebAssembly has no more
	MaxWork       = uint64(1) << 60               // counted instructions of one task
	MaxOutput     = uint64(1) << 30               // bytes of one task's outputs
	MinDeadline   = Millis(1_000)                 // shortest deadline of an attempt
	MaxDeadline   = Millis(30 * 24 * 3600 * 1000) // longest: 30 days
	MinSlack      = Millis(3600 * 1000)           // shortest time that a job may be given for cleaner hours
	MaxSlack      = MaxDeadline                   // longest
)

// JobSpec is one submitted workload. It is in the log as it was submitted and never changes; everything about each of
// its tasks follows from it (and, for a split by lines, from an index that it names).
type JobSpec struct {
	Name    string   `msgpack:"n"`           // for people
	Program Digest   `msgpack:"p"`           // the WebAssembly module, as its publisher signed it
	Meter   uint16   `msgpack:"m"`           // version of the function that counts work
	Args    []string `msgpack:"a,omitempty"` // with {placeholders}
	Inputs  []Input  `msgpack:"i,omitempty"` // files that every task finds under /in
	Split   Split    `msgpack:"s"`           // how the job becomes tasks
	Check   Check    `msgpack:"c"`           // how results are checked
	Limits  Limits   `msgpack:"l"`           // of each task
	Seed    uint64   `msgpack:"e"`           // from which each task's own seed is made
	Prove   *Prove   `msgpack:"v,omitempty"` // what checks each result, where that comes with a proof; nil: hosts are compared
	Compare *Compare `msgpack:"q,omitempty"` // what tells whether results are equal; nil: their bytes are
	Reduce  *Reduce  `msgpack:"r,omitempty"` // what is done with the accepted outputs
	Collect Collect  `msgpack:"o,omitempty"` // how a fetch lays the outputs out
	Regions *Regions `msgpack:"w,omitempty"` // where its tasks may run; nil: anywhere
	Slack   Millis   `msgpack:"k,omitempty"` // time that it has from its submission on, in which cleaner hours may be waited for; 0: none

	Continues JobID     `msgpack:"j,omitempty"` // the first job of the sweep that this one adds to, in the same project
	Only      Selection `msgpack:"y,omitempty"` // the points of the split that are computed; empty: all
	Reuse     bool      `msgpack:"u,omitempty"` // results of equal tasks (Task.Key) are taken over, and seeds follow from parameters

	Results []Input `msgpack:"f,omitempty"` // of earlier jobs, which its tasks and its reduction read; only a Step sets them

	Stdin string `msgpack:"d,omitempty"` // the path of the input that tasks of level 0 read as standard input; "": that is empty
	Image *Image `msgpack:"g,omitempty"` // what Program needs, where that is a container image

	Setup *Setup `msgpack:"x,omitempty"` // for the tasks of level 0, and the program that checks their proofs

	BOINC *BOINCApp `msgpack:"b,omitempty" since:"4"` // nil: BOINC clients get its tasks only if they are WebAssembly

	// Part is how many lines or files each task but the last gets, if the tasks share out one input, and the files that they
	// write are to be joined. Otherwise it is 0.
	Part uint64 `msgpack:"t,omitempty" since:"4"`

	// Joins say how some of those files are joined. If a file's format cannot be joined, its entry says that no task's
	// copy is the whole. They have no effect on tasks or their results.
	Joins []Join `msgpack:"J,omitempty" since:"5"`

	// Columns names the values that tasks print without names, for tables. It has no effect on tasks or their results.
	Columns []string `msgpack:"h,omitempty" since:"4"`

	Private *Privacy `msgpack:"P,omitempty" since:"4"` // nil: the job is public

	// PublicFiles lists the programs and inputs of a private job that are public blobs, such as Sheaf's runtimes.
	PublicFiles []Digest `msgpack:"F,omitempty" since:"5"`

	HubFiles []HubFile `msgpack:"H,omitempty" since:"5"`

	Forecast Forecast `msgpack:"E,omitempty" since:"5"` // zero unless the job runs a language model on tensors
}

// InputBytes returns the size of the inputs that all tasks of level 0 share.
func (s *JobSpec) InputBytes() (n int64) {
	for _, in := range slices.Concat(s.Inputs, s.Results) {
		n += in.Size
	}
	return n
}

// Input is a file that every task of a job finds at /in/Path.
type Input struct {
	Path   string `msgpack:"p" json:"path"`
	Blob   Digest `msgpack:"b" json:"blob"`
	Size   int64  `msgpack:"z" json:"size"`
	Pieces Digest `msgpack:"c,omitempty" json:"pieces,omitzero"` // of its PieceList, which is a blob; zero: tasks fetch it whole
}

// Check says how results are checked. Without a bound each task is computed by Replicate disjoint hosts and accepted
// when more than half of that number agree. With one, each is computed once, some are checked by others, drawn by lot,
// and results are released when no more of them than the bound can be wrong (package validation); Replicate is 1 then.
type Check struct {
	Replicate   uint8  `msgpack:"r" json:"replicate"`
	MaxAttempts uint8  `msgpack:"x" json:"max_attempts"`                          // attempts at a task after which it ends failed
	Bound       uint32 `msgpack:"b,omitempty" json:"bound_per_billion,omitempty"` // wrong results that are tolerated, for each BoundScale; 0: no bound

	// TrustedSites lets different machines of a site that the operator trusts count like different accounts (T2).
	TrustedSites bool `msgpack:"t,omitempty" json:"trusted_sites,omitempty"`
}

// BoundScale is what a bound counts wrong results in: parts per 10⁹.
const BoundScale = 1_000_000_000

// The smallest and the largest bound that a job may ask for.
const (
	MinBound = BoundScale / 1_000_000
	MaxBound = BoundScale / 10
)

// Quorum is how many equal results accept a task: 1 of 1, 2 of 2, 2 of 3.
func (c Check) Quorum() int { return int(c.Replicate)/2 + 1 }

// reduceReplicate is for reductions of jobs with a bound or proofs: their few tasks hold many results each.
const reduceReplicate = 2

// CheckOf says how the tasks of a level of the job are checked.
func (s *JobSpec) CheckOf(level uint8) Check {
	if level > 0 && (s.Check.Bound > 0 || s.Prove != nil) {
		return Check{Replicate: reduceReplicate, MaxAttempts: max(reduceReplicate, s.Check.MaxAttempts)}
	}
	return s.Check
}

// Limits bound one task. Work, Memory and Tensors stop it at the same point everywhere; Wall and Deadline end an attempt.
type Limits struct {
	Work     uint64 `msgpack:"w" json:"work"`        // counted instructions
	Memory   uint64 `msgpack:"m" json:"memory"`      // bytes, a multiple of WasmPage
	Output   uint64 `msgpack:"o" json:"output"`      // bytes of standard output and files together
	Wall     Millis `msgpack:"t" json:"wall_ms"`     // time one attempt may run
	Deadline Millis `msgpack:"d" json:"deadline_ms"` // time from assignment until the task may go elsewhere

	Tensors uint64 `msgpack:"T,omitempty" json:"tensors,omitempty" since:"5"` // bytes of tensors, in addition to Memory
}

// MeterOf is the meter of the program that computes a level of the job.
func (s *JobSpec) MeterOf(level uint8) uint16 {
	if level > 0 {
		return s.Reduce.Meter
	}
	return s.Meter
}

// LimitsOf are those of each task of a level of the job.
func (s *JobSpec) LimitsOf(level uint8) Limits {
	if level > 0 {
		return s.Reduce.Limits
	}
	return s.Limits
}

// Collect says how fetched outputs are laid out.
type Collect string

// The ways to lay out outputs. The zero value means CollectFiles.
const (
	CollectFiles  Collect = "files"  // one folder a task
	CollectConcat Collect = "concat" // standard outputs one after the other, in task order
	CollectTable  Collect = "table"  // as CollectFiles, and a table of parameters and what each task printed
)

// Validate reports the first thing wrong with a specification, as a whole sentence for its author. A specification that
// passes can be split: no task of it fails to be made.
func (s *JobSpec) Validate() error {
	for err := range s.Mistakes() {
		return err
	}
	return nil
}

// Mistakes are what Validate refuses, the first of each part of the specification.
func (s *JobSpec) Mistakes() iter.Seq[error] {
	return func(yield func(error) bool) {
		for _, part := range []func() error{
			s.validateHead, s.validateSplit, s.validatePacking, s.validateInputColumns, s.validateInputs, s.validateStdin, s.Check.validate,
			func() error { return s.Limits.validate("limits", s.Meter, s.Setup.MemoryLimit()) },
			func() error { return validateArgs("args", s.Args, s.Split.placeholders()) },
			func() error { return s.Prove.validate(s) },
			func() error { return s.Compare.validate(s) },
			s.Reduce.validate, s.Regions.validate, s.validateResults, s.validateImage, s.validateSetup, s.validateWorkspace, s.validateSites, s.validateBOINC, s.validatePrivacy, s.validateJoins,
			s.validateHubFiles,
		} {
			if err := part(); err != nil && !yield(err) {
				return
			}
		}
	}
}

func (s *JobSpec) validateHead() error {
	switch {
	case len(s.Name) > MaxNameBytes || !printable(s.Name):
		return refuse("name: got %d bytes; expected at most %d bytes of printable text", len(s.Name), MaxNameBytes)
	case s.Program.IsZero():
		return refuse("program: no program is specified")
	case s.Collect != "" && s.Collect != CollectFiles && s.Collect != CollectConcat && s.Collect != CollectTable:
		return refuse("collect: unknown value %q; expected %q, %q or %q", clip(string(s.Collect)), CollectFiles, CollectConcat, CollectTable)
	case len(s.Columns) > MaxColumns || slices.ContainsFunc(s.Columns, badColumn):
		return refuse("columns: expected at most %d names, each with 1 to %d bytes of printable text", MaxColumns, maxColumnBytes)
	case s.Slack != 0 && (s.Slack < MinSlack || s.Slack > MaxSlack):
		return refuse("slack: %s is out of range; expected 1 hour to 30 days", quantity.ExactMillisText(s.Slack))
	}
	return nil
}

const maxColumnBytes = 64 // of a name in JobSpec.Columns

func badColumn(name string) bool { return name == "" || len(name) > maxColumnBytes || !printable(name) }

func (s *JobSpec) validateSplit() error {
	if err := s.Split.validate(); err != nil {
		return err
	}
	return s.Only.validate(s.Split.count())
}

// AllInputs are the inputs of all of the job's programs, and the layers of its image.
func (s *JobSpec) AllInputs() []Input {
	all := slices.Concat(s.Inputs, s.Results)
	if s.Reduce != nil {
		all = append(all, s.Reduce.Inputs...)
	}
	if s.Prove != nil {
		all = append(all, s.Prove.Inputs...)
	}
	if s.Compare != nil {
		all = append(all, s.Compare.Inputs...)
	}
	if s.Image != nil {
		all = append(all, s.Image.Layers...)
	}
	return all
}

func (s *JobSpec) validateInputs() error {
	return validateInputs("inputs", s.Inputs, s.Split.paths()...)
}

// validateStdin leaves examinations alone: their tasks bring their own inputs.
func (s *JobSpec) validateStdin() error {
	if s.Stdin == "" || s.Split.Kind == SplitExams || slices.Contains(s.Split.paths(), s.Stdin) ||
		slices.ContainsFunc(s.Inputs, func(in Input) bool { return in.Path == s.Stdin }) {
		return nil
	}
	return refuse("stdin: %q is neither an input nor the file named in split.lines", clip(s.Stdin))
}

// validateInputs checks files that a program finds beside those with some other paths.
func validateInputs(field string, inputs []Input, seen ...string) error {
	if len(inputs) > MaxInputs {
		return refuse("%s: got %d files, but the limit is %d; pack them into an archive", field, len(inputs), MaxInputs)
	}
	for i, in := range inputs {
		if err := CheckPath(in.Path); err != nil {
			return refuse("%s[%d]: %v", field, i, err)
		}
		for _, other := range seen {
			if strings.EqualFold(other, in.Path) {
				return refuse("%s[%d]: the path %q is used twice", field, i, in.Path)
			}
			if folderOf(other, in.Path) {
				return refuse("%s[%d]: the path %q conflicts with %q", field, i, in.Path, other)
			}
		}
		if in.Size < 0 || in.Size > MaxInputSize {
			return refuse("%s[%d] %q: got %d bytes; expected 0 to %d", field, i, in.Path, in.Size, MaxInputSize)
		}
		if in.Blob.IsZero() {
			return refuse("%s[%d] %q: no digest", field, i, in.Path)
		}
		if !in.Pieces.IsZero() && in.Size == 0 {
			return refuse("%s[%d] %q: an empty file cannot have a list of pieces", field, i, in.Path)
		}
		seen = append(seen, in.Path)
	}
	return nil
}

func (c Check) validate() error {
	if c.Replicate < 1 || c.Replicate > MaxReplicate {
		return refuse("check.replicate: got %d; expected 1 to %d", c.Replicate, MaxReplicate)
	}
	if c.MaxAttempts < c.Replicate || c.MaxAttempts > MaxAttempts {
		return refuse("check.max_attempts: got %d; expected %d (replicate) to %d", c.MaxAttempts, c.Replicate, MaxAttempts)
	}
	if c.Bound == 0 {
		return nil
	}
	if c.Bound < MinBound || c.Bound > MaxBound {
		return refuse("check.bound: got %s; expected %s to %s", BoundText(c.Bound), BoundText(MinBound), BoundText(MaxBound))
	}
	if c.Replicate != 1 {
		return refuse("check.replicate: %d cannot be combined with a bound; set either the number of hosts per task or a bound on the error rate", c.Replicate)
	}
	return nil
}

func (l Limits) validate(field string, meter uint16, maxMemory uint64) error {
	switch {
	case l.Work == 0 || l.Work > MaxWork:
		return refuse("%s.work: got %d instructions; expected 1 to %d", field, l.Work, MaxWork)
	case l.Memory == 0 || l.Memory > maxMemory || l.Memory%WasmPage != 0:
		return refuse("%s.memory: got %s; expected a multiple of 64 KiB, up to %s", field, quantity.ExactBytesText(l.Memory), quantity.ExactBytesText(maxMemory))
	case l.Output > MaxOutput:
		return refuse("%s.output: got %s", field, quantity.Excess(l.Output, MaxOutput))
	case l.Wall < MinDeadline || l.Wall > MaxDeadline:
		return refuse("%s.wall: got %s; expected 1 s to 30 days", field, quantity.ExactMillisText(l.Wall))
	case l.Deadline < MinDeadline || l.Deadline > MaxDeadline:
		return refuse("%s.deadline: got %s; expected 1 s to 30 days", field, quantity.ExactMillisText(l.Deadline))
	}
	return l.CheckTensors(field, meter)
}

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrBadJob, fmt.Sprintf(format, args...))
}

// BoundText says a bound as people read it: 1 in 1,000.
func BoundText(bound uint32) string {
	among := uint64(BoundScale)
	for bound > 0 && bound%10 == 0 {
		bound, among = bound/10, among/10
	}
	return quantity.Grouped(uint64(bound)) + " in " + quantity.Grouped(among)
}
