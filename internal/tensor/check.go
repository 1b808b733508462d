package tensor

import (
	"errors"
	"fmt"
	"slices"
)

// A Checker's errors wrap one of these. They are the same on every machine.
var (
	ErrInvalid = errors.New("invalid list of tensor operations")
	ErrMemory  = errors.New("the tensors exceed their memory limit")
)

// Checker validates the lists of one program, in the order in which they run.
type Checker struct {
	shapes []Shape // by handle
	room   uint64
	files  []int64
}

// NewChecker allows tensors of room bytes in all, which may be loaded from files of the given sizes.
func NewChecker(room uint64, files []int64) *Checker {
	return &Checker{shapes: make([]Shape, 1), room: room, files: files}
}

// Cost is what a list takes.
type Cost struct {
	Work  uint64 // in the meter's units
	Reply int    // bytes
}

// The work for one value, and the terms of a product that count as one unit, like those of matmul_i8.
const (
	opWork       = 256
	loadWork     = 8
	valueWork    = 8
	logitWork    = 16
	termsPerUnit = 16
)

// Check validates a list, and counts its cost from the shapes. After an error, the program must end.
func (c *Checker) Check(l List) (Cost, error) {
	var cost Cost
	for i := range l.Ops {
		op := &l.Ops[i]
		work, err := c.check(l, op)
		if err != nil {
			return Cost{}, fmt.Errorf("operation %d, with code %d: %w", i, op.Code, err)
		}
		cost.Work += opWork + work
		if op.Code == Read {
			cost.Reply += 4 * int(op.Rows) * c.shapes[op.A].Width
		}
	}
	if cost.Reply > MaxData {
		return Cost{}, fmt.Errorf("%w: it reads %d bytes, but the limit is %d", ErrInvalid, cost.Reply, MaxData)
	}
	return cost, nil
}

func (c *Checker) check(l List, op *Op) (work uint64, err error) {
	sources := []Handle{op.A, op.B, op.C}
	switch {
	case op.Code == Create || op.Code == Load:
		return c.add(op)
	case op.Rows == 0 || op.Rows > MaxRows:
		return 0, fmt.Errorf("%w: it has %d rows; expected 1 to %d", ErrInvalid, op.Rows, MaxRows)
	case int(max(op.Out, slices.Max(sources))) >= len(c.shapes):
		return 0, fmt.Errorf("%w: it names a tensor that does not exist", ErrInvalid)
	case op.Out != 0 && slices.Contains(sources, op.Out):
		return 0, fmt.Errorf("%w: it writes to a tensor that it reads", ErrInvalid)
	}
	o := operands{op, int(op.Rows), c.shapes[op.Out], c.shapes[op.A], c.shapes[op.B], c.shapes[op.C]}
	if !o.fit() {
		return 0, fmt.Errorf("%w: its parameters do not fit its tensors, which are %v, %v, %v and %v", ErrInvalid, o.out, o.a, o.b, o.c)
	}
	if !o.dataFits(l) {
		return 0, fmt.Errorf("%w: its data is missing or out of range", ErrInvalid)
	}
	return o.work(l), nil
}

// add takes note of a new tensor.
func (c *Checker) add(op *Op) (work uint64, err error) {
	s := op.Shape()
	switch {
	case int(op.Out) != len(c.shapes) || op.Out > MaxTensors:
		return 0, fmt.Errorf("%w: the new tensor has the number %d; expected %d, and at most %d", ErrInvalid, op.Out, len(c.shapes), MaxTensors)
	case !s.valid() || (op.Code == Load) != (s.Kind >= Weights) || s.Bytes() > MaxBytes:
		return 0, fmt.Errorf("%w: it cannot make a tensor of %v", ErrInvalid, s)
	case op.Code == Load && !c.holds(op.File, op.Offset, s.Stored()):
		return 0, fmt.Errorf("%w: it reads outside of its file", ErrInvalid)
	case s.Bytes() > c.room:
		return 0, ErrMemory
	}
	c.shapes = append(c.shapes, s)
	c.room -= s.Bytes()
	if s.Kind == Weights {
		return loadWork * s.Bytes(), nil
	}
	return s.Bytes() / 8, nil
}

func (c *Checker) holds(file uint32, offset uint64, size int64) bool {
	return int(file) < len(c.files) && size <= c.files[file] && offset <= uint64(c.files[file]-size)
}

// operands is an operation with the shapes of its tensors.
type operands struct {
	*Op
	rows         int
	out, a, b, c Shape
}

// fit reports whether the shapes and parameters are valid.
func (o operands) fit() bool {
	rows := o.rows
	out := o.out
	a := o.a
	b := o.b
	first := int(o.First)
	switch o.Code {
	case Write:
		return out.has(Floats, first+rows, out.Width)
	case Read:
		return a.has(Floats, first+rows, a.Width)
	case Copy:
		return out.takes(rows) && a.has(Floats, rows, a.Width) && a.Width%16 == 0 && first%16 == 0 && first+out.Width <= a.Width
	case Pick:
		return out.takes(rows) && (a.has(Floats, 1, out.Width) || a.has(Table, 1, out.Width))
	case Add, Multiply, Normalize, Activate, Turn:
		return out.takes(rows) && a.has(Floats, rows, out.Width) && o.restFits()
	case Product:
		return b.has(Weights, 1, a.Width) && a.has(Levels, rows, a.Width) && out.has(Floats, rows, b.Rows)
	case Store:
		return out.Kind == Cache && a.has(Floats, rows, out.Width) && b.has(Floats, rows, out.Width)
	case Attend:
		return b.Kind == Cache && a.takes(rows) && a.Kind == Floats && a.Width%b.Width == 0 && out.has(Floats, rows, a.Width) &&
			o.Number >= 0x1p-16 && o.Number <= 0x1p8
	case Choose:
		return a.has(Floats, rows, a.Width) && out.has(Floats, rows, out.Width) && out.Width%2 == 1 && out.Width <= rankColumn+2*min(MaxRanks, a.Width)
	}
	return false
}

// restFits is fit for what follows A in the operations from Add to Turn.
func (o operands) restFits() bool {
	rows := o.rows
	b := o.b
	width := o.out.Width
	switch o.Code {
	case Normalize:
		head := int(o.Head)
		divides := head > 0 && head%16 == 0 && width%head == 0 && (head == width || o.out.Kind == Floats)
		return divides && (o.B == 0 || b.has(Floats, 1, head)) && o.Mode <= Centered && o.Number >= 0x1p-60 && o.Number <= 1
	case Activate:
		return (o.B == 0 || b.has(Floats, rows, width)) && o.Mode <= GELU
	case Turn:
		return b.has(Floats, rows, b.Width) && o.c.has(Floats, rows, b.Width) && b.Width%16 == 0 && width%b.Width == 0 &&
			(o.Mode == 1 || o.Mode > 0 && o.Mode%4 == 0 && b.Width%(2*int(o.Mode)) == 0)
	}
	return b.has(Floats, min(rows, b.Rows), width) && (b.Rows == 1 || b.Rows >= rows)
}

// dataFits reports whether the list's data has what the operation refers to, and whether its indexes are in range.
func (o operands) dataFits(l List) bool {
	has := func(wordsPerRow int) bool {
		return o.Offset <= uint64(len(l.Data)) && o.rows*wordsPerRow <= len(l.Data)-int(o.Offset)
	}
	switch o.Code {
	case Write:
		return has(o.out.Width)
	case Pick:
		return has(1) && int(slices.Max(l.Indexes(o.Op))) < o.a.Rows
	case Store:
		return has(1) && rising(l.Indexes(o.Op)) && int(l.Indexes(o.Op)[o.rows-1]) < o.out.Rows
	case Attend:
		longest := min(MaxSpan, MaxScores/o.a.Width)
		outside := func(s Span) bool { return s.First >= s.End || int(s.End) > o.b.Rows || int(s.End-s.First) > longest }
		return has(2) && !slices.ContainsFunc(l.Spans(o.Op), outside)
	case Choose:
		return has(RuleWords)
	}
	return true
}

// rising rules out two rows for one cell, which a card would write at the same time.
func rising(cells []uint32) bool {
	for i := 1; i < len(cells); i++ {
		if cells[i] <= cells[i-1] {
			return false
		}
	}
	return true
}

func (o operands) work(l List) uint64 {
	rows, width := uint64(o.rows), uint64(o.a.Width)
	switch o.Code {
	case Write, Read:
		return rows * uint64(max(o.out.Width, o.a.Width))
	case Product:
		const least = 4 // a CPU computes several rows in the time that it takes to fetch the weights
		return (rows + least) * uint64(o.b.Rows) * (width/termsPerUnit + 1)
	case Attend:
		blocks := uint64(0)
		for _, s := range l.Spans(o.Op) {
			blocks += uint64(s.Blocks())
		}
		heads := width / uint64(o.b.Head)
		return rows*width*valueWork + blocks*Block*(4*width/termsPerUnit+heads*valueWork)
	case Choose:
		return rows * width * logitWork
	}
	return rows * uint64(o.out.Width) * valueWork
}
