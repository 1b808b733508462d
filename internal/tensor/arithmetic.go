package tensor

import "math"

// A stored float is zero, or has a magnitude from 2⁻³² to 2³².
const (
	tinyBits = (127 - 32) << 23
	hugeBits = (127 + 32) << 23
	signBit  = 1 << 31
)

// mul rounds its product. Without the conversion, Go may fuse it with an addition.
func mul(a, b float32) float32 { return float32(a * b) }

// Limit brings any float into the range of stored floats. Infinities and NaNs become the largest value with their sign.
func Limit(x float32) float32 {
	bits := math.Float32bits(x)
	magnitude := bits &^ signBit
	if magnitude < tinyBits {
		return 0
	}
	return math.Float32frombits(bits&signBit | min(magnitude, hugeBits))
}

// nearest rounds x, which is below 2²² in magnitude, to an integer, with ties to even.
func nearest(x float32) int32 {
	const shifter = 0x1.8p23 // the sum has no bits behind the point
	return int32(math.Float32bits(x+shifter) - math.Float32bits(shifter))
}

// toFloat converts a sum in two halves, because not every card rounds integers of 64 bits correctly.
func toFloat(x int64) float32 { return mul(float32(int32(x>>24)), 0x1p24) + float32(int32(x&0xffffff)) }

// reciprocal refines a guess by Newton's method, because cards do not divide exactly. x must be positive.
func reciprocal(x float32) float32 {
	y := math.Float32frombits(0x7ef311c7 - math.Float32bits(x))
	y = mul(y, 2-mul(x, y))
	y = mul(y, 2-mul(x, y))
	return mul(y, 2-mul(x, y))
}

func inverseRoot(x float32) float32 {
	y := math.Float32frombits(0x5f375a86 - math.Float32bits(x)>>1)
	for range 3 {
		y = mul(y, 1.5-mul(mul(0.5, x), mul(y, y)))
	}
	return y
}

// terms are the coefficients of the Taylor series of 2ˣ, the highest first.
var terms = [...]float32{0.0013333558, 0.0096181291, 0.0555041087, 0.2402265070, 0.6931471806, 1}

// power returns 2ˣ, but zero below 2⁻⁴⁰ and at most 2⁴⁰.
func power(x float32) float32 {
	if x < -40 {
		return 0
	}
	x = min(x, 40)
	whole := nearest(x)
	rest := x - float32(whole)
	series := terms[0]
	for _, term := range terms[1:] {
		series = mul(series, rest) + term
	}
	return math.Float32frombits(math.Float32bits(series) + uint32(whole<<23))
}

// Group returns the number of values that are rotated together in a row of a width.
func Group(width int) int { return min(width&-width, 128) }

// round rotates a row, which it overwrites, and rounds it to levels from -127 to 127. It returns the step between them.
func (v *vectors) round(levels []int8, x []float32) (step float32) {
	v.rotate(x, Group(len(x)))
	return v.roundPlainly(levels, x)
}

// roundPlainly is round without the rotation.
func (v *vectors) roundPlainly(levels []int8, x []float32) (step float32) {
	most := v.largest(x)
	v.level(levels, x, mul(reciprocal(most), 127))
	return mul(most, 1.0/127)
}

// roundFinely is round with 15 bits: each value becomes high + low/128 steps.
func (v *vectors) roundFinely(high, low []int8, x []float32) (step float32) {
	v.rotate(x, Group(len(x)))
	most := v.largest(x)
	factor := mul(reciprocal(most), 127*128)
	for i := range x {
		level := nearest(mul(x[i], factor))
		rounded := (level + 64) >> 7
		high[i] = int8(rounded)
		low[i] = int8(level - 128*rounded)
	}
	return mul(most, 1.0/127)
}

// mean adds values as integers, in steps of 2⁻³⁰ times the largest.
func (v *vectors) mean(x []float32) float32 {
	most := v.largest(x)
	total := v.total(x, mul(reciprocal(most), 0x1p30))
	return mul(mul(toFloat(total), mul(most, 0x1p-30)), PerValue(len(x)))
}

// PerValue returns the factor that turns the sum of n values into their mean.
func PerValue(n int) float32 { return 1 / float32(n) }

// Both activations are x / (1 + 2^(x × (a + b × x²))).
var activations = [...][2]float32{SiLU: {-math.Log2E, 0}, GELU: {-2.3022082, -0.10294324}}

// Activation returns a and b of that formula.
func Activation(mode uint32) (a, b float32) { return activations[mode][0], activations[mode][1] }
