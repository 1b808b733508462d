package gpu

import (
	"bytes"
	"math/rand/v2"

	"github.com/sheafgrid/sheaf/internal/matrix"
)

// checker checks a card's results with the processor's kernels. It first copies a result to its own memory, so that a
// helper cannot change what was checked.
type checker struct {
	multiply func(matrix.Product)
	random   *rand.Rand
	room     []float64 // of the widest type, to align all; kept, since a sandbox seldom collects garbage
	used     int       // of room
}

// accept puts a card's result for a block into C, unless it is found wrong.
func (c *checker) accept(p matrix.Product, result matrix.Matrix) bool {
	c.used = 0
	if p.Type == matrix.Int8 {
		return c.acceptIntegers(p, result)
	}
	return c.acceptFloats(p, result)
}

// scratch is a matrix that lasts until the next block. It holds anything.
func (c *checker) scratch(rows, columns, size int) matrix.Matrix {
	words := (rows*columns*size + 7) / 8
	if c.used+words > len(c.room) {
		c.room, c.used = make([]float64, 2*(c.used+words)), 0 // what was handed out keeps the old room
	}
	c.used += words
	return matrix.Matrix{Bytes: matrix.Bytes(c.room[c.used-words : c.used])[:rows*columns*size], Stride: columns}
}

// probes is how many random rows of int8 test a product. Each misses a wrong one with a probability of at most 2⁻⁸.
const probes = 8

// acceptIntegers is Freivalds' check: X·(A·B) = (X·A)·B for a random X. It holds over the integers, not modulo 2³²,
// where an error of 2³¹ would be missed half of the time. So a wrong block passes with a probability of at most 2⁻⁶⁴.
//
// To use the kernels for int8, it writes each int32 as four digits. No sum of theirs wraps, as blocks are small.
func (c *checker) acceptIntegers(p matrix.Product, result matrix.Matrix) bool {
	claim := c.scratch(p.M, 4*p.N, 1)
	for i := range p.M {
		to := integers(claim.Bytes[4*i*p.N:][:4*p.N])
		for j, sum := range integers(row(result, i, p.N, 4)) {
			to[j] = toDigits(sum)
		}
	}
	x := c.scratch(probes, p.M, 1)
	for i := range x.Bytes {
		x.Bytes[i] = byte(c.random.Uint32())
	}
	xa := c.scratch(4*probes, p.K, 1) // a row for each digit
	for at, sum := range c.product(probes, p.K, p.M, x, p.A) {
		for digit := range 4 {
			xa.Bytes[(at/p.K*4+digit)*p.K+at%p.K] = byte(toDigits(sum) >> (8 * digit))
		}
	}
	got, want := c.product(probes, 4*p.N, p.M, x, claim), c.product(4*probes, p.N, p.K, xa, p.B)
	for probe := range probes {
		for j := range p.N {
			difference := int64(0)
			for digit := range 4 {
				difference += (int64(got[(probe*p.N+j)*4+digit]) - int64(want[(probe*4+digit)*p.N+j])) << (8 * digit)
			}
			if difference != 0 {
				return false
			}
		}
	}
	for i := range p.M {
		to := integers(row(p.C, i, p.N, 4))
		for j, digits := range integers(claim.Bytes[4*i*p.N:][:4*p.N]) {
			to[j] += fromDigits(digits)
		}
	}
	return true
}

// product is A·B for int8, without gaps between its rows.
func (c *checker) product(m, n, k int, a, b matrix.Matrix) []int32 {
	sums := c.scratch(m, n, 4)
	clear(sums.Bytes)
	c.multiply(matrix.Product{Type: matrix.Int8, M: m, N: n, K: k, A: a, B: b, C: sums})
	return integers(sums.Bytes)
}

func integers(b []byte) []int32 { return matrix.Elements[int32](b) }

const signBits = 0x80808080 - 1<<32

// toDigits has in its bytes the digits of n in base 256, from -128 to 127. They add up to n modulo 2³².
func toDigits(n int32) int32 { return (n + signBits) ^ signBits }

func fromDigits(digits int32) int32 { return (digits ^ signBits) - signBits }

// checkedColumns is how many columns of floats are computed again: the width of the processor's kernels.
const checkedColumns = 32

// acceptFloats computes a row of each tile again, and some columns. Rounding leaves no identity to test all sums by. So
// it finds each wrong row, column or tile, but a single wrong sum only by chance.
func (c *checker) acceptFloats(p matrix.Product, result matrix.Matrix) bool {
	size := p.Type.SumSize()
	claim := p
	claim.C = c.scratch(p.M, p.N, size)
	copyMatrix(claim.C, result, p.M, p.N, size)

	first := c.random.IntN((p.M-1)%Tile + 1) // the last tile has this row, too
	rows := func(p matrix.Product) matrix.Product {
		p = p.Part(first, 0, 0, (p.M+Tile-1)/Tile, p.N, p.K)
		p.A.Stride, p.C.Stride = p.A.Stride*Tile, p.C.Stride*Tile
		return p
	}
	left := c.random.IntN((p.N+checkedColumns-1)/checkedColumns) * checkedColumns
	columns := func(p matrix.Product) matrix.Product {
		return p.Part(0, left, 0, p.M, min(checkedColumns, p.N-left), p.K)
	}
	if !c.agrees(rows(p), rows(claim).C) || !c.agrees(columns(p), columns(claim).C) {
		return false
	}
	copyMatrix(p.C, claim.C, p.M, p.N, size)
	return true
}

// agrees computes a product on a copy of C, and compares.
func (c *checker) agrees(p matrix.Product, claim matrix.Matrix) bool {
	size, before := p.Type.SumSize(), p.C
	p.C = c.scratch(p.M, p.N, size)
	copyMatrix(p.C, before, p.M, p.N, size)
	c.multiply(p)
	for i := range p.M {
		if !bytes.Equal(row(p.C, i, p.N, size), row(claim, i, p.N, size)) {
			return false
		}
	}
	return true
}
