package wasi

import (
	"math"

	"github.com/sheafgrid/sheaf/internal/matrix"
)

// matmul(m, n, k, a *T, lda, b *T, ldb, c *T, ldc) adds A·B to C. The order of its checks is part of the contract, since
// it decides the error number and the work: sizes, work, then A, B and C, then overlap.
func matmul(t matrix.Type) handler {
	return func(s *System, c call) (err error) {
		m, n, k := c.u32(0), c.u32(1), c.u32(2)
		if m == 0 || n == 0 || k == 0 {
			return nil
		}
		elements, terms, ok := matrix.Padded(m, n, k)
		if !ok || c.u32(4) < k || c.u32(6) < n || c.u32(8) < n {
			return errInvalid
		}
		if err := s.work.spend(elements + terms>>s.work.Terms[t]); err != nil {
			return err
		}
		p := matrix.Product{Type: t, M: int(m), N: int(n), K: int(k)}
		if p.A, err = c.matrix(3, m, k, t.FactorSize()); err != nil {
			return err
		}
		if p.B, err = c.matrix(5, k, n, t.FactorSize()); err != nil {
			return err
		}
		if p.C, err = c.matrix(7, m, n, t.SumSize()); err != nil {
			return err
		}
		if matrix.Overlap(p.C.Bytes, p.A.Bytes) || matrix.Overlap(p.C.Bytes, p.B.Bytes) {
			return errInvalid
		}
		s.multiply(p)
		return nil
	}
}

// matrix is the one at argument i, whose stride is the next argument, with elements of size bytes.
func (c call) matrix(i int, rows, columns uint32, size int) (matrix.Matrix, error) {
	at, stride := c.u32(i), c.u32(i+1)
	if at%uint32(size) != 0 {
		return matrix.Matrix{}, errInvalid
	}
	elements := uint64(rows-1)*uint64(stride) + uint64(columns)
	if elements > math.MaxUint32 {
		return matrix.Matrix{}, errFault
	}
	b, err := c.window(at, elements*uint64(size))
	return matrix.Matrix{Bytes: b, Stride: int(stride)}, err
}
