package tensor

import (
	"io"
	"slices"

	"github.com/sheafgrid/sheaf/internal/matrix"
)

// CPU is the reference device. It computes on the calling goroutine, and allocates little beyond the tensors.
type CPU struct {
	decoder
	product func(matrix.Product)
	files   []io.ReaderAt
	tensors []*tensor // by handle
	ones    []float32 // a row of the greatest width

	row, other []float32 // scratch
	sums       []int32
	stored     []byte
	rounded    []int8
	attention  attention
	ranked     []uint32
}

// tensor has the slices that its kind needs.
type tensor struct {
	Shape
	floats []float32
	levels []int8
	steps  []float32
	stored []byte
}

// NewCPU returns a device without tensors, which loads them from the given files.
func NewCPU(kernels matrix.Kernels, files []io.ReaderAt) *CPU {
	return &CPU{
		decoder: decoder{vectors: vectorsFor(kernels)}, product: matrix.NewProcessor(kernels).Multiply,
		files: files, tensors: []*tensor{nil}, ones: slices.Repeat([]float32{1}, MaxWidth),
	}
}

// Run implements Device. It fails only if a file cannot be read.
func (d *CPU) Run(l List, reply []byte) error {
	for i := range l.Ops {
		op := &l.Ops[i]
		switch op.Code {
		case Create:
			d.tensors = append(d.tensors, newTensor(op.Shape()))
		case Load:
			if err := d.load(op); err != nil {
				return err
			}
		case Write:
			limit(d.tensors[op.Out].rows(int(op.First), int(op.Rows)), view[float32](l.Data[op.Offset:]))
		case Read:
			n := copy(reply, view[byte](d.tensors[op.A].rows(int(op.First), int(op.Rows))))
			reply = reply[n:]
		case Product:
			d.multiplyByWeights(op)
		case Store:
			d.store(op, l.Indexes(op))
		case Attend:
			d.attend(op, l.Spans(op))
		case Choose:
			d.choose(op, l.Rules(op))
		default:
			d.computeRows(l, op)
		}
	}
	return nil
}

func newTensor(s Shape) *tensor {
	values := s.Rows * s.Width
	switch s.Kind {
	case Floats:
		return &tensor{Shape: s, floats: make([]float32, values)}
	case Cache:
		return &tensor{Shape: s, levels: make([]int8, 3*values), steps: make([]float32, 2*values/s.Head)}
	case Table:
		return &tensor{Shape: s, stored: make([]byte, s.Stored())}
	}
	return &tensor{Shape: s, levels: make([]int8, s.heldRows()*s.Width), steps: make([]float32, s.heldRows())}
}

func (t *tensor) rows(first, n int) []float32 { return t.floats[first*t.Width:][:n*t.Width] }

func (t *tensor) row(r int) []float32 { return t.rows(r, 1) }

// wholeParts rounds a length up to one that the vectors take.
func wholeParts(n int) int { return (n + 15) &^ 15 }

// sized returns a scratch buffer with n elements of any value.
func sized[T any](buffer *[]T, n int) []T {
	*buffer = slices.Grow((*buffer)[:0], n)[:n]
	return *buffer
}

// computeRows runs the operations from Copy to Turn.
func (d *CPU) computeRows(l List, op *Op) {
	out := d.tensors[op.Out]
	a := d.tensors[op.A]
	b := d.tensors[op.B]
	x := sized(&d.row, out.Width)
	for r := range int(op.Rows) {
		switch op.Code {
		case Copy:
			copy(x, a.row(r)[op.First:])
		case Pick:
			d.pick(x, a, int(l.Indexes(op)[r]))
		case Add:
			d.add(x, a.row(r), b.row(r%b.Rows))
		case Multiply:
			d.multiply(x, a.row(r), b.row(r%b.Rows), 1)
		case Normalize:
			copy(x, a.row(r))
			for group := range slices.Chunk(x, int(op.Head)) {
				d.normalize(op, group, b)
			}
		case Activate:
			linear, cubic := Activation(op.Mode)
			d.activate(x, a.row(r), linear, cubic)
			if b != nil {
				d.multiply(x, x, b.row(r), 1)
			}
		case Turn:
			d.turn(x, a.row(r), b.row(r), d.tensors[op.C].row(r), int(op.Mode))
		}
		if out.Kind == Floats {
			d.limit(out.row(r), x)
			continue
		}
		d.limit(x, x)
		out.steps[r] = d.round(out.levels[r*out.Width:], x)
	}
}

func (d *CPU) pick(to []float32, t *tensor, r int) {
	if t.Kind == Floats {
		copy(to, t.row(r))
		return
	}
	d.decode(t.Format, to, t.stored[r*t.Format.RowBytes(t.Width):])
}

func (d *CPU) normalize(op *Op, x []float32, gain *tensor) {
	other := sized(&d.other, len(x))
	if op.Mode == Centered {
		d.multiply(other, d.ones, d.ones, -d.mean(x))
		d.add(x, x, other)
	}
	d.multiply(other, x, x, 1)
	gains := d.ones
	if gain != nil {
		gains = gain.row(0)
	}
	d.multiply(x, x, gains, inverseRoot(d.mean(other)+op.Number))
}

func (d *CPU) turn(out, x, cosines, sines []float32, distance int) {
	swapped := sized(&d.other, len(x))
	for start := 0; start < len(x); start += 2 * distance {
		for i := start; i < start+distance; i++ {
			swapped[i], swapped[i+distance] = x[i+distance], x[i]
		}
	}
	head := len(cosines)
	for start := 0; start < len(x); start += head {
		d.multiply(out[start:][:head], x[start:], cosines, 1)
		d.multiply(swapped[start:][:head], swapped[start:], sines, 1)
	}
	d.add(out, out, swapped)
}
