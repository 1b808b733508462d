package driver

import (
	"math"
	"testing"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/internal/matrix"
)

// flawed is a device for f32 that adds each term as it is told.
type flawed struct {
	add       func(sum, a, b float32) float32
	backwards bool
	payloads  bool // NaNs keep theirs
}

func (flawed) Prepare(matrix.Type) error { return nil }

func (f flawed) Multiply(p matrix.Product) error {
	a, b, c := matrix.Elements[float32](p.A.Bytes), matrix.Elements[float32](p.B.Bytes), matrix.Elements[float32](p.C.Bytes)
	for at := range c {
		for l := range p.K {
			if f.backwards {
				l = p.K - 1 - l
			}
			c[at] = f.add(c[at], a[at/p.N*p.K+l], b[l*p.N+at%p.N])
		}
		if math.IsNaN(float64(c[at])) && !f.payloads {
			c[at] = math.Float32frombits(0x7fc00000)
		}
	}
	return nil
}

// Each way in which real cards and compilers are known to differ.
func TestSelfTestFindsEachFlaw(t *testing.T) {
	exact := func(sum, a, b float32) float32 { return sum + float32(a*b) }
	flush := func(x float32) float32 {
		if math.Abs(float64(x)) < 0x1p-126 {
			return float32(math.Copysign(0, float64(x)))
		}
		return x
	}
	// round rounds by adding to the bits that a float32 has not.
	round := func(half uint64) func(sum, a, b float32) float32 {
		return func(sum, a, b float32) float32 {
			x := float64(sum) + float64(float32(a*b))
			if size := math.Abs(x); size > 0x1p-126 && size < 0x1p127 {
				x = math.Float64frombits((math.Float64bits(x) + half) &^ (1<<29 - 1))
			}
			return float32(x)
		}
	}
	memory := make([]byte, gpu.MemorySize)
	if err := SelfTest(flawed{add: exact}, memory, matrix.Float32); err != nil {
		t.Fatal("an exact device:", err)
	}
	for name, d := range map[string]flawed{
		"fuses":               {add: func(sum, a, b float32) float32 { return float32(float64(sum) + float64(a)*float64(b)) }},
		"flushes factors":     {add: func(sum, a, b float32) float32 { return exact(sum, flush(a), flush(b)) }},
		"flushes terms":       {add: func(sum, a, b float32) float32 { return sum + flush(a*b) }},
		"flushes sums":        {add: func(sum, a, b float32) float32 { return flush(exact(sum, a, b)) }},
		"truncates":           {add: round(0)},
		"rounds ties away":    {add: round(1 << 28)},
		"loses a zero's sign": {add: func(sum, a, b float32) float32 { return exact(sum, a, b) + 0 }},
		"has zero times infinity as zero": {add: func(sum, a, b float32) float32 {
			if term := float32(a * b); (a == 0 || b == 0) && math.IsNaN(float64(term)) {
				return sum
			}
			return exact(sum, a, b)
		}},
		"adds backwards": {add: exact, backwards: true},
		"keeps payloads": {add: exact, payloads: true},
	} {
		if SelfTest(d, memory, matrix.Float32) == nil {
			t.Errorf("a device that %s passes", name)
		}
	}
}
