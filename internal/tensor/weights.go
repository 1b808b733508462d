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
	x, levels := sized(&d.row, t.Width), make([]int8, t.Width)
	for first := 0; first < t.Rows; first += tileRows {
		count := min(tileRows, t.Rows-first)
		stored := sized(&d.stored, count*size)
		if err := d.read(op, stored, first*size); err != nil {
			return err
		}
		tile := t.levels[first*t.Width:]
		for r := range count {
			t.Format.decode(x, stored[r*size:])
			t.steps[first+r] = d.round(levels, x)
			for i, level := range levels {
				tile[i*count+r] = level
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
	out, a, weights := d.tensors[op.Out], d.tensors[op.A], d.tensors[op.B]
	rows, x := int(op.Rows), sized(&d.row, tileRows)
	for first := 0; first < weights.Rows; first += tileRows {
		count := min(tileRows, weights.Rows-first)
		sums := sized(&d.sums, rows*tileRows)
		clear(sums)
		d.product(matrix.Product{
			Type: matrix.Int8, M: rows, N: count, K: a.Width,
			A: factor(a.levels, a.Width), B: factor(weights.levels[first*a.Width:], count), C: factor(sums, tileRows),
		})
		for r := range rows {
			d.scale(x, sums[r*tileRows:], mul(a.steps[r], PerValue(Group(a.Width))), weights.steps[first:first+tileRows])
			d.limit(x, x)
			copy(out.row(r)[first:], x[:count])
		}
	}
}

func factor[T int8 | int32](elements []T, stride int) matrix.Matrix {
	return matrix.Matrix{Bytes: matrix.Bytes(elements), Stride: stride}
}
