package matrix

import (
	"bytes"
	"fmt"
	"math"
	"testing"
)

// tested is the kernels that this processor can run. Tests of one architecture add to it.
var tested = Supported()

func wantReference(t *testing.T, processors []*Processor, seed uint64, p Product) {
	t.Helper()
	want := p.Fork()
	Reference(want)
	for _, r := range processors {
		got := p.Fork()
		if r.Multiply(got); !bytes.Equal(got.C.Bytes, want.C.Bytes) {
			t.Fatalf("%s differs from the reference: %s, %d by %d by %d, seed %d", r.kernels.Name, p.Type, p.M, p.N, p.K, seed)
		}
	}
}

func processors() (list []*Processor) {
	for _, k := range tested {
		list = append(list, NewProcessor(k))
	}
	return list
}

// Each side of each edge of a tile, a step and a block.
func TestEdges(t *testing.T) {
	all, seed := processors(), uint64(0)
	for _, shape := range [][3]int{
		{0, 5, 5},
		{5, 0, 5},
		{5, 5, 0},
		{1, 1, 1},
		{8, 32, 4},
		{7, 31, 3},
		{9, 33, 5},
		{24, 64, 16},
		{3, 16, 17},
		{9, 33, 255},
		{8, 32, 256},
		{9, 33, 257},
		{5, 17, 513},
		{8, 32, 1024},
		{9, 33, 1025},
		{3, 5, 2051},
		{9, 127, 9},
		{9, 129, 9},
		{9, 257, 9},
		{9, 264, 9},
		{9, 265, 9},
		{8, 512, 8},
		{9, 513, 9},
		{10, 1030, 300},
	} {
		for _, typ := range Types {
			for range 3 {
				seed++
				wantReference(t, all, seed, Sample(seed, typ, shape[0], shape[1], shape[2]))
			}
		}
	}
}

// Every width of the last tile, with every remainder of an unrolled loop.
func TestNarrowTiles(t *testing.T) {
	all, seed := processors(), uint64(0)
	for n := 1; n <= 49; n++ {
		for k := 1; k <= 9; k++ {
			for _, typ := range Types {
				seed++
				wantReference(t, all, seed, Sample(seed, typ, 9, n, k))
			}
		}
	}
}

func FuzzKernels(f *testing.F) {
	f.Add(uint64(1), uint8(0), uint8(9), uint16(33), uint16(1025))
	f.Add(uint64(2), uint8(1), uint8(17), uint16(513), uint16(7))
	f.Add(uint64(3), uint8(2), uint8(1), uint16(1), uint16(300))
	all := processors()
	f.Fuzz(func(t *testing.T, seed uint64, typ, m uint8, n, k uint16) {
		wantReference(t, all, seed, Sample(seed, Types[int(typ)%len(Types)], int(m%20), int(n%600), int(k%1100)))
	})
}

// The reference itself, against results that were worked out by hand.
func TestReference(t *testing.T) {
	const ulp, least = 1.0 / (1 << 23), math.SmallestNonzeroFloat32
	negativeZero, payload := math.Float32frombits(1<<31), math.Float32frombits(0xffc12345)
	for name, c := range map[string]struct {
		a, b []float32
		c    float32
		want uint32
	}{
		"a term is rounded before it is added": {[]float32{1 + ulp}, []float32{1 - ulp}, -1, 0},
		"terms come in rising order":           {[]float32{1, 1 << 30, -1 << 30}, []float32{1, 1, 1}, 0, 0},
		"a tie goes to the even number":        {[]float32{ulp}, []float32{0.5}, 1 + ulp, 0x3f800002},
		"subnormals are kept":                  {[]float32{least}, []float32{2}, least, 3},
		"a zero keeps its sign":                {[]float32{-1}, []float32{0}, negativeZero, 1 << 31},
		"a NaN loses its payload":              {[]float32{1}, []float32{1}, payload, 0x7fc00000},
		"infinity times zero":                  {[]float32{float32(math.Inf(1))}, []float32{0}, 0, 0x7fc00000},
		"without terms nothing is touched":     {nil, nil, payload, 0xffc12345},
	} {
		sums := []float32{c.c}
		Reference(Product{Float32, 1, 1, len(c.a), Matrix{Bytes(c.a), len(c.a)}, Matrix{Bytes(c.b), 1}, Matrix{Bytes(sums), 1}})
		if got := math.Float32bits(sums[0]); got != c.want {
			t.Errorf("%s: %#x, want %#x", name, got, c.want)
		}
	}
	sums, factors := []int32{math.MaxInt32}, Matrix{Bytes([]int8{-128}), 1}
	if Reference(Product{Int8, 1, 1, 1, factors, factors, Matrix{Bytes(sums), 1}}); sums[0] != math.MinInt32+128*128-1 {
		t.Errorf("a sum of integers that wraps: %d", sums[0])
	}
}

func BenchmarkMultiply(b *testing.B) {
	for _, k := range tested {
		for _, typ := range Types {
			for _, n := range []int{64, 256, 1024} {
				b.Run(fmt.Sprint(k.Name, "/", typ, "/", n), func(b *testing.B) {
					r, p := NewProcessor(k), Square(typ, n)
					for b.Loop() {
						r.Multiply(p)
					}
					b.ReportMetric(2*float64(n*n*n)*float64(b.N)/float64(b.Elapsed()), "GOP/s")
				})
			}
		}
	}
}
