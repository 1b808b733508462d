package task

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// SplitKind says how a job becomes tasks.
type SplitKind string

// The ways to split a job.
const (
	SplitRange SplitKind = "range" // a range of integers, Step a task
	SplitGrid  SplitKind = "grid"  // every combination of named values
	SplitLines SplitKind = "lines" // a file, so many lines a task
	SplitTable SplitKind = "table" // a row of named values for each task
	SplitExams SplitKind = "exams" // results of another job: what coordinators alone submit
)

// Split says how a job becomes tasks. Only the field that Kind names counts.
type Split struct {
	Kind  SplitKind `msgpack:"k"`
	Range Range     `msgpack:"r,omitempty"`
	Grid  []Axis    `msgpack:"g,omitempty"`
	Lines Lines     `msgpack:"l,omitempty"`
	Exams Exams     `msgpack:"x,omitempty"`
	Table *Table    `msgpack:"t,omitempty"`
}

// Index is the digest of the list of pages that describe the tasks, if the split has one.
func (s *Split) Index() Digest {
	if s.Kind == SplitTable {
		return s.Table.Index
	}
	if s.Kind == SplitExams {
		return s.Exams.Index
	}
	return s.Lines.Index
}

// paths are those of the inputs that the split gives a task.
func (s *Split) paths() (paths []string) {
	if s.Kind == SplitLines {
		return []string{s.Lines.Path}
	}
	if s.Kind == SplitTable && s.Table != nil && s.Table.PerTask > 1 {
		return []string{CallsInput}
	}
	for _, c := range s.InputColumns() {
		paths = append(paths, c.Input)
	}
	return paths
}

// Range covers the integers From ≤ x < To. Task i covers Step of them, from From + i·Step; the last one may cover
// fewer. Arguments may name {from} and {to}, of which {to} is not part of the task.
type Range struct {
	From int64 `msgpack:"f" json:"from"`
	To   int64 `msgpack:"t" json:"to"`
	Step int64 `msgpack:"s" json:"step"`
}

func (r *Range) count() uint64 {
	width := uint64(r.To) - uint64(r.From) // exact even where the signed difference overflows
	step := uint64(r.Step)
	return width/step + min(1, width%step)
}

func (r *Range) validate(field string) error {
	switch {
	case r.Step < 1:
		return refuse("%s.step: got %d; expected at least 1", field, r.Step)
	case r.To <= r.From:
		return refuse("%s: the range from %d to %d is empty; its end must be larger than its start", field, r.From, r.To)
	case r.count() > MaxTasks:
		return refuse("%s: got %d tasks, but the limit is %d; use a larger step", field, r.count(), MaxTasks)
	}
	return nil
}

// Axis is one parameter of a grid. The last axis varies fastest.
type Axis struct {
	Name   string   `msgpack:"n" json:"name"`
	Values []string `msgpack:"v" json:"values"`
	Range  *Range   `msgpack:"r,omitempty" json:"range,omitempty"` // in place of more integers than Values can list: From, From + Step, …
}

// Len is how many values the parameter has.
func (a *Axis) Len() uint64 {
	if a.Range != nil {
		return a.Range.count()
	}
	return uint64(len(a.Values))
}

func (a *Axis) value(k uint64) argValue {
	if a.Range != nil {
		return numberValue(a.Range.From + int64(k)*a.Range.Step)
	}
	return argValue{text: a.Values[k]}
}

// Lines is a file cut into consecutive groups of PerTask lines. An index says where they begin.
type Lines struct {
	Path    string `msgpack:"p" json:"path"`     // where a task finds its lines under /in
	Blob    Digest `msgpack:"b" json:"blob"`     // the whole file
	Size    int64  `msgpack:"z" json:"size"`     // bytes of the whole file
	PerTask uint32 `msgpack:"n" json:"per_task"` // lines a task; the last may have fewer
	Tasks   uint64 `msgpack:"t" json:"tasks"`
	Index   Digest `msgpack:"x" json:"index"` // digest of the list of the pages' digests
}

// Count is how many tasks a level of the job has; level 0 is the split itself, the levels above it are the reduction's.
// It is 0 where there is no such level.
func (s *JobSpec) Count(level uint8) uint64 {
	n := s.Only.Count()
	if n == 0 {
		n = s.Split.count()
	}
	if level == 0 {
		return n
	}
	if s.Reduce == nil {
		return 0
	}
	fan := uint64(s.Reduce.FanIn)
	for l := uint8(1); ; l++ {
		n = (n + fan - 1) / fan
		if l == level {
			return n
		}
		if n == 1 {
			return 0
		}
	}
}

// Levels is how many levels the job has: 1 without a reduction.
func (s *JobSpec) Levels() uint8 {
	l := uint8(1)
	for s.Count(l) > 0 {
		l++
	}
	return l
}

func (s *Split) count() uint64 {
	switch s.Kind {
	case SplitRange:
		return s.Range.count()
	case SplitGrid:
		n := uint64(1)
		for _, a := range s.Grid {
			n *= a.Len()
		}
		return n
	case SplitLines:
		return s.Lines.Tasks
	case SplitTable:
		return (s.Table.Rows + s.Table.perTask() - 1) / s.Table.perTask()
	case SplitExams:
		return uint64(s.Exams.Count)
	}
	return 0
}

func (s *Split) validate() error {
	switch s.Kind {
	case SplitRange:
		return s.Range.validate("split.range")
	case SplitTable:
		return s.Table.validate()
	case SplitGrid:
		return validateGrid(s.Grid)
	case SplitLines:
		return s.Lines.validate()
	case SplitExams:
		return s.Exams.validate()
	}
	return refuse("split: unknown kind %q; expected range, grid, lines or table", clip(string(s.Kind)))
}

func validateGrid(grid []Axis) error {
	if len(grid) == 0 || len(grid) > MaxAxes {
		return refuse("split.grid: got %d parameters; expected 1 to %d", len(grid), MaxAxes)
	}
	n, bytes, seen := uint64(1), 0, map[string]bool{}
	for _, a := range grid {
		if err := validateParameter("split.grid", a.Name, seen); err != nil {
			return err
		}
		if a.Range != nil {
			if err := a.Range.validate("split.grid." + a.Name); err != nil {
				return err
			}
		} else if len(a.Values) == 0 || len(a.Values) > MaxAxisValues {
			return refuse("split.grid.%s: got %d values; expected 1 to %d", a.Name, len(a.Values), MaxAxisValues)
		}
		for _, v := range a.Values {
			bytes += len(v)
			if !printable(v) {
				return refuse("split.grid.%s: the value %q is not printable text", a.Name, clip(v))
			}
		}
		n *= a.Len()
		if n > MaxTasks {
			return refuse("split.grid: got at least %d tasks, but the limit is %d; use fewer values", n, MaxTasks)
		}
	}
	if bytes > MaxGridBytes {
		return refuse("split.grid: got %d bytes of values, but the limit is %d; put long values into a file and split by lines", bytes, MaxGridBytes)
	}
	return nil
}

func (l *Lines) validate() error {
	if err := CheckPath(l.Path); err != nil {
		return refuse("split.lines: %v", err)
	}
	switch {
	case l.PerTask == 0:
		return refuse("split.lines: each task needs at least 1 line")
	case l.Size == 0 || l.Tasks == 0:
		return refuse("split.lines: the file %q is empty, so there is nothing to compute", l.Path)
	case l.Size < 0 || l.Size > MaxInputSize:
		return refuse("split.lines: got %d bytes, but the limit is %d", l.Size, MaxInputSize)
	case l.Tasks > MaxLineTasks:
		return refuse("split.lines: got %d tasks, but the limit is %d; put more lines into a task", l.Tasks, MaxLineTasks)
	case l.Blob.IsZero() || l.Index.IsZero():
		return refuse("split.lines: the file or its index has no digest")
	}
	return nil
}

// placeholders are the names that arguments of the split's tasks may use.
func (s *Split) placeholders() []placeholder {
	known := []placeholder{{"index", numberWidth}}
	switch s.Kind {
	case SplitRange:
		known = append(known, placeholder{"from", numberWidth}, placeholder{"to", numberWidth})
	case SplitGrid:
		for _, a := range s.Grid {
			longest := 0
			if a.Range != nil {
				longest = numberWidth
			}
			for _, v := range a.Values {
				longest = max(longest, len(v))
			}
			known = append(known, placeholder{a.Name, longest})
		}
	case SplitTable:
		if s.Table == nil { // which is refused
			break
		}
		for _, c := range s.Table.Columns {
			known = append(known, placeholder{c.Name, int(c.Width) + len(c.Input)})
		}
	}
	return known
}

// value is what stands for a placeholder at point i, whose row it is given in a table. Names were validated before.
func (s *Split) value(name string, i uint64, row []string) argValue {
	if s.Kind == SplitTable && s.Table.PerTask > 1 {
		return argValue{text: "{" + name + "}"}
	}
	if name == "index" {
		return numberValue(int64(i)) // see MaxTasks
	}
	switch s.Kind {
	case SplitRange:
		from := s.Range.From + int64(i)*s.Range.Step
		if name == "from" {
			return numberValue(from)
		}
		to := s.Range.To
		if uint64(to)-uint64(from) > uint64(s.Range.Step) {
			to = from + s.Range.Step
		}
		return numberValue(to)
	case SplitGrid:
		for k := len(s.Grid) - 1; k >= 0; k-- {
			a := &s.Grid[k]
			n := a.Len()
			if a.Name == name {
				return a.value(i % n)
			}
			i /= n
		}
	case SplitTable:
		k := slices.IndexFunc(s.Table.Columns, func(c Column) bool { return c.Name == name })
		if path := s.Table.Columns[k].Input; path != "" && row[k] != "" {
			return argValue{text: "/in/" + path}
		}
		return argValue{text: row[k]}
	}
	return argValue{}
}

// Task makes task i of a level. For a level that has an index (HasIndex) it needs the page PageOf names; otherwise page
// is not looked at. The task is the same wherever and whenever it is made.
func (s *JobSpec) Task(job JobID, level uint8, i uint64, page []byte) (Task, error) {
	if n := s.Count(level); i >= n {
		return Task{}, fmt.Errorf("task %d of level %d of job %s: the level has %d tasks", i, level, job, n)
	}
	t := Task{Job: job, Level: level, Index: i}
	switch {
	case level > 0:
		return s.reduceTask(t, page)
	case s.Split.Kind == SplitExams:
		return s.examine(t, page)
	}
	if err := s.splitTask(&t, page); err != nil {
		return Task{}, fmt.Errorf("task %d of job %s: %w", i, job, err)
	}
	return t, nil
}

func (s *JobSpec) splitTask(t *Task, page []byte) (err error) {
	point := s.Point(t.Index)
	t.Program, t.Meter, t.Limits, t.Inputs = s.Program, s.Meter, s.Limits, whole(s.Inputs, s.Results)
	t.Stdin = s.Stdin
	var row []string
	switch s.Split.Kind {
	case SplitTable:
		if row, err = s.Split.Table.row(point, page); err == nil {
			s.Split.Table.addFiles(t, row)
		}
	case SplitLines:
		var lines InputRange
		lines, err = lineRange(&s.Split.Lines, point, page)
		t.Inputs = append(t.Inputs, lines)
	}
	if err != nil {
		return err
	}
	value := func(name string) argValue { return s.Split.value(name, point, row) }
	t.Args = expandArgs(s.Args, value)
	if s.Setup != nil {
		t.Setup = s.Setup.withEnv(expandArgs(s.Setup.Env, value))
	}
	if s.Packed() {
		if err := s.addCalls(t, point, page); err != nil {
			return err
		}
	}
	if !s.Reuse {
		t.Seed = taskSeed(s.Seed, 0, point)
		return nil
	}
	identity, err := s.Identity(t.Index, page)
	t.Seed = identitySeed(s.Seed, identity)
	return err
}

// whole is how a task names inputs of which it may read all.
func whole(lists ...[]Input) (ranges []InputRange) {
	for _, inputs := range lists {
		for _, in := range inputs {
			ranges = append(ranges, InputRange{Path: in.Path, Blob: in.Blob, Length: in.Size, Digest: in.Blob, Pieces: in.Pieces})
		}
	}
	return ranges
}

// taskSeed depends on the specification alone: a job submitted twice has the same tasks and result root.
func taskSeed(seed uint64, level uint8, i uint64) uint64 {
	b := make([]byte, 0, 32)
	b = append(append(b, "sheaf seed 1\n"...), level)
	b = binary.BigEndian.AppendUint64(b, seed)
	b = binary.BigEndian.AppendUint64(b, i)
	sum := Sum(b)
	return binary.BigEndian.Uint64(sum[:8])
}
