package driver

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/internal/matrix"
)

// samples is how many products a self-test has: enough to hold each kind of numbers that matrix.Sample draws.
const samples = 24

// SelfTest prepares a type, and refuses a device that rounds, fuses, orders or flushes otherwise than the reference.
func SelfTest(d Device, memory []byte, t matrix.Type) error {
	if err := d.Prepare(t); err != nil {
		return err
	}
	var products []matrix.Product
	switch t {
	case matrix.Float32:
		products = append(products, extremes[float32](t, math.SmallestNonzeroFloat32, 0x1p-126, math.MaxFloat32))
	case matrix.Float64:
		products = append(products, extremes[float64](t, math.SmallestNonzeroFloat64, 0x1p-1022, math.MaxFloat64))
	}
	for seed := range samples {
		m, n, k := 9, 11, 1+seed*seed%(3*gpu.Depth)
		if seed%8 == 0 {
			m, n = gpu.Tile+m, gpu.Tile+n
		}
		products = append(products, matrix.Sample(uint64(seed), t, m, n, k))
	}
	for _, p := range products {
		if err := compare(d, memory, p); err != nil {
			return fmt.Errorf("it failed the self-test: %w", err)
		}
	}
	return nil
}

// extremes is c + a·b for every three of the numbers at the edges of a type. Samples seldom bring them together, as in
// zero times infinity.
func extremes[F float32 | float64](t matrix.Type, subnormal, normal, largest F) matrix.Product {
	numbers := []F{F(math.NaN())}
	for _, x := range []F{0, subnormal, normal, 0.5, 1, largest, F(math.Inf(1))} {
		numbers = append(numbers, x, -x)
	}
	n := len(numbers)
	var c []F
	for _, x := range numbers {
		c = append(c, slices.Repeat([]F{x}, n*n)...)
	}
	return matrix.Product{
		Type: t, M: n * n, N: n, K: 1,
		A: matrix.Matrix{Bytes: matrix.Bytes(slices.Repeat(numbers, n)), Stride: 1},
		B: matrix.Matrix{Bytes: matrix.Bytes(numbers), Stride: n},
		C: matrix.Matrix{Bytes: matrix.Bytes(c), Stride: n},
	}
}

// compare computes a product of at most a block's size on a device and by the reference, and says where they differ.
func compare(d Device, memory []byte, p matrix.Product) error {
	got := gpu.Pack(memory, p).In(memory)
	if err := d.Multiply(got); err != nil {
		return err
	}
	want := p.Fork()
	if p.Type == matrix.Int8 {
		clear(want.C.Bytes)
	}
	matrix.Reference(want)
	size := p.Type.SumSize()
	for i := range p.M {
		if !bytes.Equal(got.C.Bytes[i*got.N*size:][:p.N*size], want.C.Bytes[i*want.C.Stride*size:][:p.N*size]) {
			return fmt.Errorf("row %d of a %d by %d by %d matrix product differs from the CPU's result", i, p.M, p.N, p.K)
		}
	}
	return nil
}
