package tensor

import "math"

// vectors is the loops in which a CPU spends its time, apart from products. The first slice of floats gives the length,
// which is a multiple of 16. The functions of plain define what they do.
type vectors struct {
	rotate   func(x []float32, group int)
	largest  func(x []float32) float32
	highest  func(x []float32) float32
	level    func(levels []int8, x []float32, factor float32)
	total    func(x []float32, factor float32) int64
	scale    func(out []float32, sums []int32, step float32, steps []float32)
	add      func(out, a, b []float32)
	multiply func(out, a, b []float32, factor float32)
	limit    func(out, x []float32)
	powers   func(out, x []float32, top, factor float32)
	activate func(out, x []float32, a, b float32)

	widen     func(out []float32, levels []byte, step, least float32)
	transpose func(to []int8, stride int, from []int8)
}

var plain = vectors{rotate, largest, highest, level, total, scale, add, multiply, limit, powers, activate, widen, transpose}

// rotate applies a Hadamard transform to each group of 32 or more. That spreads the few large values of a row over the others, which
// would else be rounded to zero. Rotating both factors multiplies their product by the size of a group.
//
// Six of every 16 values are negated first. Otherwise the transform would gather a row's mean in a single large value.
func rotate(x []float32, group int) {
	for i := 0; i < len(x); i += 4 {
		four := x[i : i+4 : i+4]
		sign := float32(1)
		if i%16 == 12 {
			sign = -1
		}
		a, b := butterfly(mul(sign, four[0]), mul(sign, four[1]))
		c, d := butterfly(mul(sign, four[2]), mul(-sign, four[3]))
		four[0], four[2] = butterfly(a, c)
		four[1], four[3] = butterfly(b, d)
	}
	for half := 4; half < group; half *= 2 {
		for start := 0; start < len(x); start += 2 * half {
			left, right := x[start:][:half], x[start+half:][:half]
			for i := range left {
				left[i], right[i] = butterfly(left[i], right[i])
			}
		}
	}
}

func butterfly(a, b float32) (sum, difference float32) { return a + b, a - b }

// largest returns the largest magnitude, but at least 2⁻³².
func largest(x []float32) float32 {
	most := uint32(tinyBits)
	for _, value := range x {
		most = max(most, math.Float32bits(value)&^signBit)
	}
	return math.Float32frombits(most)
}

func highest(x []float32) float32 {
	top := x[0]
	for _, value := range x {
		if value > top {
			top = value
		}
	}
	return top
}

func level(levels []int8, x []float32, factor float32) {
	for i, value := range x {
		levels[i] = int8(nearest(mul(value, factor)))
	}
}

// total adds the products with a factor, each cut to an integer below 2³¹.
func total(x []float32, factor float32) (sum int64) {
	for _, value := range x {
		sum += int64(int32(mul(value, factor)))
	}
	return sum
}

// scale turns sums of levels back into floats.
func scale(out []float32, sums []int32, step float32, steps []float32) {
	for i := range out {
		out[i] = mul(float32(sums[i]), mul(step, steps[i]))
	}
}

func add(out, a, b []float32) {
	for i := range out {
		out[i] = a[i] + b[i]
	}
}

func multiply(out, a, b []float32, factor float32) {
	for i := range out {
		out[i] = mul(mul(a[i], factor), b[i])
	}
}

func limit(out, x []float32) {
	for i := range out {
		out[i] = Limit(x[i])
	}
}

func powers(out, x []float32, top, factor float32) {
	for i := range out {
		out[i] = power(mul(x[i]-top, factor))
	}
}

// activate needs an out that does not overlap x.
func activate(out, x []float32, a, b float32) {
	for i, value := range x {
		exponent := mul(value, a+mul(b, mul(value, value)))
		out[i] = mul(value, reciprocal(1+power(exponent)))
	}
}

// widen turns signed bytes into floats.
func widen(out []float32, levels []byte, step, least float32) {
	for i := range out {
		out[i] = mul(float32(int8(levels[i])), step) - least
	}
}

// transposed is the number of rows that transpose takes.
const transposed = 16

// transpose writes rows, whose width is a multiple of 32, as columns of a matrix whose rows are stride apart.
func transpose(to []int8, stride int, from []int8) {
	width := len(from) / transposed
	for r := range transposed {
		for i, level := range from[r*width:][:width] {
			to[i*stride+r] = level
		}
	}
}
