package matrix

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
)

// Sample makes a product on which a wrong implementation shows: rows with gaps between them, sums that fusing or
// another order would change, ties, subnormals, signed zeros, infinities and NaNs with payloads; for integers the
// extremes, and sums that wrap. Tests use it. It is a function of its arguments.
func Sample(seed uint64, t Type, m, n, k int) Product {
	random := rand.New(rand.NewPCG(seed, 0))
	flavor := flavor(random.IntN(int(flavors)))
	fill := func(rows, columns, size int, isSum bool) Matrix {
		stride := columns + random.IntN(2)*random.IntN(9)
		b := Bytes(make([]float64, (rows*stride*size+7)/8))[:max(0, (rows-1)*stride+columns)*size] // floats, to align it
		var word [8]byte
		for at := 0; at < len(b); at += size {
			binary.LittleEndian.PutUint64(word[:], flavor.draw(random, t, isSum))
			copy(b[at:at+size], word[:])
		}
		return Matrix{b, stride}
	}
	return Product{t, m, n, k, fill(m, k, t.FactorSize(), false), fill(k, n, t.FactorSize(), false), fill(m, n, t.SumSize(), true)}
}

// Fork is the same product with a copy of C, to compute it in a second way.
func (p Product) Fork() Product {
	p.C.Bytes = slices.Clone(p.C.Bytes)
	return p
}

// flavor is what a sample's numbers are like. One NaN spoils a whole row, so odd numbers have samples of their own.
type flavor int

const (
	ordinary flavor = iota
	coarse          // few bits at several magnitudes, so that many sums are ties
	tiny            // terms and sums around the smallest normal number
	zeros           // mostly zeros of either sign
	wild            // now and then any bits at all, an infinity or a NaN
	flavors
)

// draw is the bits of one element.
func (f flavor) draw(random *rand.Rand, t Type, isSum bool) uint64 {
	if t == Int8 {
		if f == coarse && !isSum {
			return []uint64{0x80, 0x80, 0x7f, 0xff}[random.IntN(4)]
		}
		if f == wild && isSum {
			return 1<<31 + uint64(random.IntN(1<<12)) - 1<<11
		}
		return random.Uint64()
	}
	digits, least, infinity := 24, -126, uint64(0x7f800000)
	if t == Float64 {
		digits, least, infinity = 53, -1022, 0x7ff0000000000000
	}
	x := float64(random.Int64()>>10-1<<52) / (1 << 52)
	switch {
	case f == coarse:
		x = math.Ldexp(float64(random.IntN(15)-7), random.IntN(3)*(digits/2-1))
	case f == tiny && (isSum || random.IntN(8) == 0):
		x = math.Ldexp(x, least-random.IntN(8))
	case f == tiny && random.IntN(16) > 0:
		x = math.Ldexp(x, least/2-random.IntN(8))
	case f == zeros && random.IntN(16) > 0:
		x = math.Copysign(0, x)
	case f == wild && random.IntN(64) == 0:
		return random.Uint64() | infinity*uint64(random.IntN(2))
	case f == wild && random.IntN(128) == 0:
		x = math.Inf(1 - 2*random.IntN(2))
	}
	if t == Float32 {
		return uint64(math.Float32bits(float32(x)))
	}
	return math.Float64bits(x)
}
