package referee

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"strings"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// A sample is drawn from units: the smallest parts of a job that can be recomputed alone. The calls of a packed task and
// the requests to a model do not depend on their neighbours, so the referee puts the drawn ones into tasks of its own.
// That can only confirm a unit. If one differs, its whole task is recomputed, and that decides, except in
// the jobs that requests.go describes.

// The units other than tasks; see protocol.Statement.
const (
	unitCall    = "call"
	unitRequest = "request"
)

// place is a unit of a task, or the whole task.
type place struct {
	task uint64
	part int
}

const whole = -1

func (p place) String() string { return fmt.Sprintf("%d/%d", p.task, p.part) }

// units numbers the units of a level's tasks, or of those that have a result.
type units struct {
	name  string // "" if each task is one unit
	count uint64
	tasks uint64
	spans []span
}

// span is a run of consecutive tasks that have the same number of units.
type span struct{ firstUnit, firstTask, tasks, each uint64 }

// add appends some consecutive tasks.
func (u *units) add(first, tasks, each uint64) {
	if k := len(u.spans) - 1; k >= 0 && u.spans[k].each == each && u.spans[k].firstTask+u.spans[k].tasks == first {
		u.spans[k].tasks += tasks
	} else if each > 0 {
		u.spans = append(u.spans, span{u.count, first, tasks, each})
	}
	u.count += tasks * each
	u.tasks += tasks
}

func (u *units) at(i uint64) place {
	s := u.spans[sort.Search(len(u.spans), func(k int) bool { return u.spans[k].firstUnit > i })-1]
	return u.part(s.firstTask+(i-s.firstUnit)/s.each, int((i-s.firstUnit)%s.each))
}

// part returns the place of a task's kth unit.
func (u *units) part(task uint64, k int) place {
	if u.name == "" {
		k = whole
	}
	return place{task, k}
}

// size returns the number of units at a place.
func (u *units) size(p place) uint64 {
	k := sort.Search(len(u.spans), func(k int) bool { return u.spans[k].firstTask > p.task }) - 1
	switch {
	case k < 0 || p.task >= u.spans[k].firstTask+u.spans[k].tasks:
		return 0
	case p.part != whole:
		return 1
	}
	return u.spans[k].each
}

// unitOf returns the name of a level's units.
func unitOf(spec *task.JobSpec, level uint8) string {
	switch {
	case spec.Packed():
		return unitCall
	case level == 0 && table.CheckedByRequest(spec):
		return unitRequest
	}
	return ""
}

// survey finds the level's units.
func (s *sampler) survey(ctx context.Context) error {
	s.units = units{name: unitOf(s.spec, s.level)}
	tasks, calls := s.spec.Count(s.level), s.spec.Rows()
	files := s.filesFor()
	defer files.Close()
	if s.examination() && s.spec.Limits.Tensors > 0 { // only its tasks show what they repeat
		t, err := files.Task(ctx, 0, 0, nil)
		if err != nil {
			return err
		}
		if n := len(t.Inputs); n > 0 && len(t.Args) == 0 && t.Inputs[n-1].Path == table.RequestsPath {
			s.units.name = unitRequest
		}
	}
	if s.units.name == "" && !s.cancelled {
		s.units.add(0, tasks, 1)
		return nil
	}
	var failed error
	add := func(i uint64, _ result) {
		each := uint64(1)
		if s.units.name == unitCall {
			each = min(s.spec.PerTask(), calls-i*s.spec.PerTask())
		} else if s.units.name == unitRequest && failed == nil {
			var requests [][]byte
			_, requests, failed = s.linesOf(ctx, files, i)
			each = uint64(len(requests))
		}
		s.units.add(i, 1, each)
	}
	if s.cancelled {
		err := s.results(ctx, s.level, false, add)
		return cmp.Or(err, failed)
	}
	for i := range tasks {
		add(i, result{})
	}
	return failed
}

// linesOf returns a task, and the line for each of its units. They are in its last input.
func (s *sampler) linesOf(ctx context.Context, files *local.Files, i uint64) (t task.Task, lines [][]byte, err error) {
	if t, err = files.Task(ctx, 0, i, nil); err != nil {
		return t, nil, err
	}
	in := t.Inputs[len(t.Inputs)-1]
	file, err := s.openFile(ctx, in.Blob, s.largestInput())
	if err != nil {
		return t, nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.NewSectionReader(file, in.Offset, in.Length))
	for line := range bytes.Lines(text) {
		if s.units.name == unitCall || len(bytes.Trim(line, " \t\r\n")) > 0 {
			lines = append(lines, append(bytes.TrimSuffix(line, []byte("\n")), '\n'))
		}
	}
	return t, lines, err
}

// pieces groups places into what one run of the program computes. A quarter of a task's calls make its start worthwhile.
func (s *sampler) pieces(places []place) (pieces [][]place) {
	most := (int(s.spec.Split.Lines.PerTask) + 3) / 4
	if slices.Contains(s.spec.Args, task.ScatteredCalls) {
		most = min(maxScattered, (int(s.spec.PerTask())+3)/4)
	} else if s.units.name == unitRequest {
		most = s.requestsPerPiece(len(places))
		places = slices.SortedStableFunc(slices.Values(places), func(a, b place) int { return cmp.Compare(a.task, b.task) }) // so few drafts wait
	}
	var parts []place
	for _, p := range places {
		if p.part == whole {
			pieces = append(pieces, []place{p})
		} else {
			parts = append(parts, p)
		}
	}
	return slices.AppendSeq(pieces, slices.Chunk(parts, max(1, most)))
}

// requestsPerPiece spreads some requests over the cores. 16 of them pay for loading a model, and a 64th of a card's task
// takes a core some minutes.
func (j *job) requestsPerPiece(requests int) int {
	perTask := int(j.spec.Split.Lines.PerTask)
	return max(1, min(perTask, max(16, perTask/64), (requests+j.parallel()-1)/j.parallel()))
}

// maxScattered bounds the row numbers in a task's arguments.
const maxScattered = 256

// computeParts runs some units in one task, and returns the digests of their answers. It returns none if that task fails.
func (s *sampler) computeParts(ctx context.Context, parts []place, drafts []byte, where sandbox.Place) ([]task.Digest, error) {
	files := s.filesFor()
	defer files.Close()
	o, err := s.run(ctx, 0, func() (q sandbox.Request, err error) {
		var t task.Task
		var text []byte
		var lines [][]byte
		for k, p := range parts {
			if k == 0 || p.task != parts[k-1].task {
				t, lines, err = s.linesOf(ctx, files, p.task)
				if err != nil {
					return q, err
				}
			}
			text = append(text, lines[p.part]...)
		}
		input := func(path string, content []byte) task.InputRange {
			digest := task.Sum(content)
			files.Add(digest, bytes.NewReader(content))
			return task.InputRange{Path: path, Blob: digest, Length: int64(len(content)), Digest: digest}
		}
		last := &t.Inputs[len(t.Inputs)-1]
		*last = input(last.Path, text)
		if drafts != nil {
			t.Inputs = append(t.Inputs, input(draftsPath, drafts))
		}
		if s.units.name == unitCall {
			var numbers []uint64
			for _, row := range s.rowsAt(parts) {
				numbers = append(numbers, row.Point())
			}
			t.Args[len(t.Args)-1] = s.spec.CallsArg(numbers...)
		}
		q, err = files.Request(ctx, &t)
		q.Place = where
		return q, err
	})
	if errors.Is(err, sandbox.ErrWallLimit) || errors.Is(err, sandbox.ErrOutgrown) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	open := func(ctx context.Context, k int) (io.ReadCloser, error) { return fromMemory(o.Contents[k])(ctx) }
	return s.answers(ctx, result{Outcome: protocol.Outcome{Exit: o.Exit}, Files: o.Outputs, open: open}, parts, nil)
}

// partsOf returns the places of all of a task's units.
func (s *sampler) partsOf(i uint64) (parts []place) {
	for k := range s.units.size(place{i, whole}) {
		parts = append(parts, s.units.part(i, int(k)))
	}
	return parts
}

func (s *sampler) rowsAt(places []place) (rows []table.Row) {
	for _, p := range places {
		rows = append(rows, table.Row{Spec: s.spec, Task: p.task, Call: uint32(max(0, p.part))})
	}
	return rows
}

// answers returns a digest of each unit's answer in a result, as users read it. It returns none if the result does not
// have exactly one answer for each. saw, if it is not nil, gets the answers to requests.
func (s *sampler) answers(ctx context.Context, r result, parts []place, saw func(place, []byte)) (digests []task.Digest, _ error) {
	if s.units.name == unitRequest {
		lines, err := s.answerLines(ctx, r, len(parts))
		for k, line := range lines {
			digests = append(digests, task.Sum(line))
			if saw != nil {
				saw(parts[k], line)
			}
		}
		return digests, err
	}
	rows := s.rowsAt(parts)
	if err := r.readRows(ctx, table.Reader{Stdout: true}, rows); err != nil || rows[0].Lost {
		return nil, err
	}
	for _, row := range rows {
		dir := row.CallDir()
		files := slices.DeleteFunc(slices.Clone(r.Files), func(f task.OutputFile) bool { return !strings.HasPrefix(f.Name, dir) })
		digests = append(digests, task.Sum(fmt.Appendf(nil, "%d %s %q %q", row.Exit, files.Digest(), *row.Stdout, row.Stderr)))
	}
	return digests, nil
}
