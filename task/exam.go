package task

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// An examination is a job of the cluster's own that checks another job's results: a program says whether each is right,
// or whether two are equal, or the task is computed once more. Volunteers compute it like any other.

// Prove is the program that checks a job's results. It finds what the task found under /in, with the outputs in the
// folder ProofDir, and has the same arguments. It ends with 0 where the result is right.
type Prove struct {
	Program Digest `msgpack:"p" json:"program"`
	Meter   uint16 `msgpack:"m" json:"meter"`
	Limits  Limits `msgpack:"l" json:"limits"`

	// These let an interpreter run another script than the task's.
	Inputs []Input  `msgpack:"i,omitempty" json:"inputs,omitempty"` // each replaces the task's input of the same path, if there is one
	Args   []string `msgpack:"a,omitempty" json:"args,omitempty"`   // before the task's arguments, without placeholders
	Skip   uint8    `msgpack:"s,omitempty" json:"skip,omitempty"`   // how many of the task's first arguments are left out
}

const (
	// ProofDir is the folder under /in in which the outputs lie that are checked.
	ProofDir = "result"
	// MaxExams is how many results one examination checks.
	MaxExams = 4096
	// ExamsPerPage is how many of them one page of its index describes.
	ExamsPerPage = 64
	// examReplicate is how many accounts check a result: the word of one is not enough to refuse somebody's work, nor
	// to accept it.
	examReplicate = 2
	// examAttempts are enough for two to agree, be there some who err or leave.
	examAttempts = 16
)

func (p *Prove) validate(s *JobSpec) error {
	switch {
	case p == nil:
		return nil
	case p.Program.IsZero():
		return refuse("check.proof: no program is named")
	case PlatformOf(p.Meter).Native():
		return refuse("check.proof: native programs cannot check results; build the checker for WebAssembly")
	case s.has(ProofDir):
		return refuse("check.proof: /in/%s is reserved for the result being checked, so no input can have that name", ProofDir)
	case s.Check.Replicate != 1 || s.Check.Bound != 0:
		return refuse("check.proof: a proof checks each result on its own, so it cannot be combined with replicate or bound")
	case int(p.Skip) > len(s.Args) || strings.ContainsAny(strings.Join(p.Args, ""), "{}"):
		return refuse("check.proof: the checker skips more arguments than the tasks have, or its own arguments contain braces")
	}
	beside := append(s.Split.paths(), ProofDir)
	for _, in := range s.Inputs {
		if !p.replaces(in.Path) {
			beside = append(beside, in.Path)
		}
	}
	err := cmp.Or(validateInputs("check.proof.inputs", p.Inputs, beside...), p.Limits.validate("check.proof", p.Meter, MaxMemory))
	if err == nil && len(p.Args) > 0 {
		err = validateArgs("check.proof.args", slices.Concat(p.Args, s.Args[p.Skip:]), s.Split.placeholders())
	}
	return err
}

func (p *Prove) replaces(path string) bool {
	return slices.ContainsFunc(p.Inputs, func(in Input) bool { return in.Path == path })
}

// Proof is the task that checks the outputs of a task of level 0.
func (p *Prove) Proof(t *Task, outputs OutputList) Exam {
	e := ExamOf(t, outputs)
	e.Args = slices.Concat(p.Args, e.Args[p.Skip:])
	e.Inputs = append(slices.DeleteFunc(e.Inputs, func(in InputRange) bool { return p.replaces(in.Path) }), whole(p.Inputs)...)
	return e
}

// has reports whether tasks find an input of that name, or one in a folder of it.
func (s *JobSpec) has(name string) bool {
	is := func(path string) bool {
		return strings.EqualFold(path, name) || folderOf(strings.ToLower(name), strings.ToLower(path))
	}
	return slices.ContainsFunc(s.Split.paths(), is) || slices.ContainsFunc(s.Inputs, func(in Input) bool { return is(in.Path) })
}

// Compare is the program that says whether two results of a task are equal enough, where their bytes differ. It finds
// one of them in the folder ProofDir under /in, the other in ReferenceDir, and ends with 0 where they are. Volunteers
// run it (JobSpec.Examine): so it is a WebAssembly program, which says the same on every machine.
type Compare struct {
	Program Digest   `msgpack:"p" json:"program"`
	Meter   uint16   `msgpack:"m" json:"meter"`
	Args    []string `msgpack:"a,omitempty" json:"args,omitempty"`
	Limits  Limits   `msgpack:"l" json:"limits"`
	Inputs  []Input  `msgpack:"i,omitempty" json:"inputs,omitempty"`           // found beside the two results
	Ignore  []string `msgpack:"x,omitempty" since:"4" json:"ignore,omitempty"` // patterns, like Workspace.Results, for outputs that are kept but not compared
}

// Compared returns the outputs that the program is given.
func (c *Compare) Compared(outputs OutputList) OutputList {
	return slices.DeleteFunc(slices.Clone(outputs), func(f OutputFile) bool { return len(c.Ignore) > 0 && Workspace{Results: c.Ignore}.Counts(f.Name) })
}

// ReferenceDir is the folder under /in with the result that came first, of two that are compared.
const ReferenceDir = "reference"

func (c *Compare) validate(s *JobSpec) error {
	switch {
	case c == nil:
		return nil
	case c.Program.IsZero():
		return refuse("compare.program: no program is specified")
	case PlatformOf(c.Meter).Native():
		return refuse("compare.program: a native program is not deterministic, so it cannot compare results; build it for WebAssembly")
	case s.Prove != nil:
		return refuse("compare: there is nothing to compare, because check.proof checks each result on its own")
	case s.Check.Replicate == 1 && s.Check.Bound == 0:
		return refuse("compare: there is nothing to compare, because each task is computed only once (replicate: 1)")
	case len(c.Args) > MaxArgs || len(strings.Join(c.Args, "")) > MaxArgBytes || slices.ContainsFunc(c.Args, func(a string) bool { return !utf8.ValidString(a) || strings.ContainsRune(a, 0) }):
		return refuse("compare.args: got %d arguments and %d bytes; expected at most %d arguments and %d bytes of text, with no NUL bytes",
			len(c.Args), len(strings.Join(c.Args, "")), MaxArgs, MaxArgBytes)
	}
	if err := checkPatterns("compare.ignore", c.Ignore); err != nil {
		return refuse("%v", err)
	}
	return cmp.Or(validateInputs("compare.inputs", c.Inputs, ProofDir, ReferenceDir), c.Limits.validate("compare.limits", c.Meter, MaxMemory))
}

// Comparison is the task that compares two results.
func (c *Compare) Comparison(result, reference OutputList) Exam {
	return Exam{Args: c.Args, Inputs: slices.Concat(outputsIn(ProofDir, c.Compared(result)), outputsIn(ReferenceDir, c.Compared(reference)), whole(c.Inputs))}
}

// outputsIn are outputs as inputs that lie in a folder.
func outputsIn(dir string, outputs OutputList) (in []InputRange) {
	for _, f := range outputs {
		in = append(in, InputRange{Path: dir + "/" + f.Name, Blob: f.Digest, Length: f.Size, Digest: f.Digest})
	}
	return in
}

// Exams is the split of an examination: its tasks are listed one by one.
type Exams struct {
	Count uint32 `msgpack:"n"`
	Index Digest `msgpack:"x"` // digest of the list of the pages' digests
}

func (e *Exams) validate() error {
	if e.Count == 0 || e.Count > MaxExams || e.Index.IsZero() {
		return refuse("split.exams: got %d tasks; expected 1 to %d tasks and an index", e.Count, MaxExams)
	}
	return nil
}

// Examine is the specification of the job that checks so many results of a level: their proofs, if they have any, or
// pairs of them, where a program compares them, or else by computing their tasks once more.
func (s *JobSpec) Examine(level uint8, e Exams) *JobSpec {
	exam := &JobSpec{
		Name: "revision", Program: s.Program, Meter: s.Meter, Limits: s.Limits,
		Split: Split{Kind: SplitExams, Exams: e}, Check: Check{Replicate: examReplicate, MaxAttempts: max(examAttempts, s.Check.MaxAttempts)},
		Regions: s.Regions, Private: s.Private, PublicFiles: s.PublicFiles, HubFiles: s.HubFiles,
	}
	if p := s.Prove; p != nil {
		exam.Name, exam.Program, exam.Meter, exam.Limits = "proofs", p.Program, p.Meter, p.Limits
	} else if c := s.Compare; c != nil {
		exam.Name, exam.Program, exam.Meter, exam.Limits = "comparisons", c.Program, c.Meter, c.Limits
	} else if r := s.Reduce; level > 0 {
		exam.Program, exam.Meter, exam.Limits = r.Program, r.Meter, r.Limits
	} else {
		exam.Stdin = s.Stdin
		exam.Forecast = s.Forecast
	}
	if level == 0 && s.Compare == nil {
		exam.Setup = s.Setup
	}
	if s.Prove != nil { // the workspace is for the job's own program
		exam.Setup = exam.Setup.WithWorkspace(nil)
	}
	if IsImage(exam.Meter) {
		exam.Image = s.Image
	}
	return exam
}

// Examiner is the program that examines the job's results, and its meter: zero where their bytes are compared.
func (s *JobSpec) Examiner() (program Digest, meter uint16) {
	switch {
	case s.Prove != nil:
		return s.Prove.Program, s.Prove.Meter
	case s.Compare != nil:
		return s.Compare.Program, s.Compare.Meter
	}
	return Digest{}, 0
}

// Exam is one task of an examination.
type Exam struct {
	Args   []string
	Inputs []InputRange
	Seed   uint64
	Env    []string
}

// ExamOf is the task that checks the outputs of another one; without outputs it is the same task once more.
func ExamOf(t *Task, outputs OutputList) Exam {
	return Exam{Args: t.Args, Inputs: slices.Concat(t.Inputs, outputsIn(ProofDir, outputs)), Seed: t.Seed, Env: t.Setup.OrZero().Env}
}

const (
	examPageMagic    = "sheaf exam page 1\n"
	examEnvPageMagic = "sheaf exam page 2\n" // for tasks with environment variables
)

// EncodeExams is the one canonical form of a page of an examination's index.
func EncodeExams(exams []Exam) []byte {
	magic, hasEnv := examPageMagic, slices.ContainsFunc(exams, func(e Exam) bool { return len(e.Env) > 0 })
	if hasEnv {
		magic = examEnvPageMagic
	}
	b := binary.AppendUvarint([]byte(magic), uint64(len(exams)))
	for _, e := range exams {
		b = appendArgsAndInputs(b, e.Args, e.Inputs, true)
		b = binary.BigEndian.AppendUint64(b, e.Seed)
		if hasEnv {
			b = appendStrings(b, e.Env)
		}
	}
	return b
}

// DecodeExams reads what EncodeExams wrote, and nothing else.
func DecodeExams(b []byte) ([]Exam, error) {
	r := reader{b: b}
	magic, hasEnv := examPageMagic, bytes.HasPrefix(b, []byte(examEnvPageMagic))
	if hasEnv {
		magic = examEnvPageMagic
	}
	if !r.literal(magic) {
		return nil, fmt.Errorf("%w: not a page of a verification job", ErrBadIndex)
	}
	n := r.uvarint()
	if n > ExamsPerPage {
		return nil, fmt.Errorf("%w: got %d results, but the limit is %d", ErrBadIndex, n, ExamsPerPage)
	}
	var exams []Exam
	for range n {
		exams = append(exams, r.exam(hasEnv))
		if r.bad {
			break
		}
	}
	if r.bad || len(r.b) != 0 || !bytes.Equal(EncodeExams(exams), b) {
		return nil, fmt.Errorf("%w: page is cut short or not canonical", ErrBadIndex)
	}
	return exams, nil
}

func (r *reader) strings() (list []string) {
	for range r.count(1) {
		list = append(list, string(r.bytes()))
	}
	return list
}

func (r *reader) exam(hasEnv bool) (e Exam) {
	e.Args = r.strings()
	for range r.count(3 + 3*len(Digest{})) {
		in := InputRange{Path: string(r.bytes()), Blob: r.digest()}
		in.Offset, in.Length = int64(r.uvarint()), int64(r.uvarint())
		in.Digest, in.Pieces = r.digest(), r.digest()
		e.Inputs = append(e.Inputs, in)
	}
	if seed := r.take(8); !r.bad {
		e.Seed = binary.BigEndian.Uint64(seed)
	}
	if hasEnv {
		e.Env = r.strings()
	}
	return e
}

// count reads how many things follow, each of at least so many bytes.
func (r *reader) count(least int) uint64 {
	n := r.uvarint()
	if n > uint64(len(r.b)/least) {
		r.bad = true
		return 0
	}
	return n
}

func (r *reader) digest() (d Digest) {
	copy(d[:], r.take(len(d)))
	return d
}

func (s *JobSpec) examine(t Task, page []byte) (Task, error) {
	exams, err := DecodeExams(page)
	k := int(t.Index % ExamsPerPage)
	if err == nil && k >= len(exams) {
		err = fmt.Errorf("%w: the page has %d results", ErrBadIndex, len(exams))
	}
	if err != nil {
		return Task{}, fmt.Errorf("task %d of job %s: %w", t.Index, t.Job, err)
	}
	t.Program, t.Meter, t.Limits, t.Stdin = s.Program, s.Meter, s.Limits, s.Stdin
	t.Args, t.Inputs, t.Seed = exams[k].Args, exams[k].Inputs, exams[k].Seed
	t.Setup = s.Setup.withEnv(exams[k].Env)
	return t, nil
}
