// Package matmul multiplies matrices for programs in Go: at the machine's own speed, and with the same bytes on every
// machine.
//
// Built with GOOS=wasip1 it calls Sheaf's sandbox. Anywhere else it computes the same bytes itself, so a program can be
// tested natively. docs/use/matrices.md has the contract; matmul.h, beside this file, is the same for C.
//
// Its functions may be called from several goroutines at a time. They start none.
package matmul

import (
	"fmt"

	"github.com/sheafgrid/sheaf/internal/matrix"
)

// Element is what a matrix holds.
type Element interface {
	int8 | int32 | float32 | float64
}

// Matrix lies row by row: row i is Data[i*Stride:][:Columns].
type Matrix[T Element] struct {
	Rows, Columns int
	Stride        int
	Data          []T
}

// New is a matrix of zeros.
func New[T Element](rows, columns int) Matrix[T] {
	return Matrix[T]{Rows: rows, Columns: columns, Stride: columns, Data: make([]T, rows*columns)}
}

// Row is row i. It shares the matrix's data.
func (m Matrix[T]) Row(i int) []T { return m.Data[i*m.Stride:][:m.Columns] }

// Int8 adds a·b to c, exactly, modulo 2³². Like the other two it panics where shapes do not fit, or where c overlaps a
// or b.
func Int8(c Matrix[int32], a, b Matrix[int8]) { add(matrix.Int8, c, a, b) }

// Float32 adds a·b to c. Each product and each sum is rounded by itself, in the order of a's columns.
func Float32(c, a, b Matrix[float32]) { add(matrix.Float32, c, a, b) }

// Float64 is Float32 in double precision.
func Float64(c, a, b Matrix[float64]) { add(matrix.Float64, c, a, b) }

// block is the most rows, columns and terms of one call: its cube is matrix.MaxTerms.
const block = 4096

func add[F, S Element](t matrix.Type, c Matrix[S], a, b Matrix[F]) {
	if a.Rows != c.Rows || b.Columns != c.Columns || a.Columns != b.Rows {
		panic(fmt.Sprintf("matmul: %d×%d times %d×%d does not give %d×%d", a.Rows, a.Columns, b.Rows, b.Columns, c.Rows, c.Columns))
	}
	if a.Rows == 0 || a.Columns == 0 || b.Columns == 0 {
		return
	}
	p := matrix.Product{Type: t, M: c.Rows, N: c.Columns, K: a.Columns, A: a.checked(), B: b.checked(), C: c.checked()}
	if matrix.Overlap(p.C.Bytes, p.A.Bytes) || matrix.Overlap(p.C.Bytes, p.B.Bytes) {
		panic("matmul: the result overlaps a factor")
	}
	for i := 0; i < p.M; i += block {
		for j := 0; j < p.N; j += block {
			for l := 0; l < p.K; l += block {
				multiply(p.Part(i, j, l, min(block, p.M-i), min(block, p.N-j), min(block, p.K-l)))
			}
		}
	}
}

// checked is a matrix that is not empty, cut to its last element.
func (m Matrix[T]) checked() matrix.Matrix {
	if m.Rows < 0 || m.Columns < 0 || m.Stride < m.Columns || len(m.Data) < m.Columns || (len(m.Data)-m.Columns)/m.Stride < m.Rows-1 {
		panic(fmt.Sprintf("matmul: %d elements are too few for a %d×%d matrix with a stride of %d", len(m.Data), m.Rows, m.Columns, m.Stride))
	}
	if m.Rows == 1 {
		m.Stride = m.Columns // any other might not fit into the sandbox's 32 bits
	}
	return matrix.Matrix{Bytes: matrix.Bytes(m.Data[:(m.Rows-1)*m.Stride+m.Columns]), Stride: m.Stride}
}
