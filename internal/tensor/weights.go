package tensor

import (
	"fmt"

	"github.com/sheafgrid/sheaf/internal/matrix"
)

// A CPU keeps weights in tiles of this many rows. Each tile is transposed, as package matrix expects its right factor.
const tileRows = 128

func (d *CPU) load(op *Op) error {
	t := newTensor(op.Shape())
	d.tensors = append(d.tensors, t)
	if t.Kind == Table {
		return d.read(op, t.stored, 0)
	}
	size := t.Format.RowBytes(t.Width)
	x, levels := sized(&d.row, t.Width), sized(&d.rounded, transposed*t.Width)
	for first := 0; first < t.Rows; first += tileRows {
		count := min(tileRows, t.Rows-first)
		stored := sized(&d.stored, count*size)
		if err := d.read(op, stored, first*size); err != nil {
			return err
		}
		for r := range count {
			d.decode(t.Format, x, stored[r*size:])
			t.steps[first+r] = d.round(levels[r%transposed*t.Width:], x)
			if r%transposed == transposed-1 || r == count-1 {
				d.transpose(t.levels[first*t.Width+r/transposed*transposed:], wholeParts(count), levels)
			}
		}
	}
	return nil
}

func (d *CPU) read(op *Op, to []byte, from int) error {
	n, err := d.files[op.File].ReadAt(to, int64(op.Offset)+int64(from))
	if n < len(to) {
		return fmt.Errorf("reading weights: %w", err)
	}
	return nil
}

func (d *CPU) multiplyByWeights(op *Op) {
	out := d.tensors[op.Out]
	a := d.tensors[op.A]
	weights := d.tensors[op.B]
	rows := int(op.Rows)
	for first := 0; first < weights.Rows; first += tileRows {
		count := min(tileRows, weights.Rows-first)
		padded := wholeParts(count)
		sums, x := sized(&d.sums, rows*padded), sized(&d.row, padded)
		clear(sums)
		d.product(matrix.Product{
			Type: matrix.Int8, M: rows, N: padded, K: a.Width,
			A: factor(a.levels, a.Width), B: factor(weights.levels[first*a.Width:], padded), C: factor(sums, padded),
		})
		for r := range rows {
			d.scale(x, sums[r*padded:], mul(a.steps[r], PerValue(Group(a.Width))), weights.steps[first:])
			d.limit(x, x)
			copy(out.row(r)[first:], x[:count])
		}
	}
}

func factor[T int8 | int32](elements []T, stride int) matrix.Matrix {
	return matrix.Matrix{Bytes: matrix.Bytes(elements), Stride: stride}
}
