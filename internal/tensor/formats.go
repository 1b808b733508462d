package tensor

import (
	"encoding/binary"
	"math"
)

// Format is how a file stores weights. The numbers and layouts are those of GGUF.
type Format uint32

// The formats.
const (
	F32 Format = 0
	F16 Format = 1
	Q40 Format = 2
	Q50 Format = 6
	Q80 Format = 8
	Q4K Format = 12
	Q5K Format = 13
	Q6K Format = 14
)

// layout describes a format's blocks.
type layout struct {
	values, bytes int
	decode        func(to []float32, block []byte)
}

var layouts = map[Format]layout{
	F32: {32, 128, decodeF32},
	F16: {32, 64, decodeF16},
	Q40: {32, 18, decodeQ40},
	Q50: {32, 22, decodeQ50},
	Q80: {32, 34, decodeQ80},
	Q4K: {256, 144, func(to []float32, b []byte) { decodeK(to, b, make([]byte, 32), b[16:]) }},
	Q5K: {256, 176, func(to []float32, b []byte) { decodeK(to, b, b[16:48], b[48:]) }},
	Q6K: {256, 210, decodeQ6K},
}

// RowBytes returns the size of a row, or 0 if the format is unknown or cannot store such a row.
func (f Format) RowBytes(width int) int {
	l, known := layouts[f]
	if !known || width%l.values != 0 {
		return 0
	}
	return width / l.values * l.bytes
}

// decode turns a stored row into floats. The blocks' products are exact, and always within the range of stored floats.
func (f Format) decode(to []float32, row []byte) {
	l := layouts[f]
	for i := range len(to) / l.values {
		l.decode(to[i*l.values:][:l.values], row[i*l.bytes:][:l.bytes])
	}
}

// half reads a float of 16 bits. The exponent of infinities and NaNs counts like any other.
func half(b []byte) float32 {
	bits := uint32(binary.LittleEndian.Uint16(b))
	exponent, digits := bits>>10&31, bits&1023
	if exponent > 0 {
		digits += 1024
	}
	unit := math.Float32frombits(bits>>15<<31 | (max(exponent, 1)+127-25)<<23)
	return mul(float32(digits), unit)
}

func decodeF32(to []float32, b []byte) {
	for i := range to {
		to[i] = Limit(math.Float32frombits(binary.LittleEndian.Uint32(b[4*i:])))
	}
}

func decodeF16(to []float32, b []byte) {
	for i := range to {
		to[i] = half(b[2*i:])
	}
}

func decodeQ40(to []float32, b []byte) {
	step := half(b)
	for i, both := range b[2:] {
		to[i] = mul(float32(int(both&15)-8), step)
		to[i+16] = mul(float32(int(both>>4)-8), step)
	}
}

func decodeQ50(to []float32, b []byte) {
	step, fifth := half(b), binary.LittleEndian.Uint32(b[2:])
	for i, both := range b[6:] {
		to[i] = mul(float32(int(both&15)+int(fifth>>i&1)*16-16), step)
		to[i+16] = mul(float32(int(both>>4)+int(fifth>>(i+16)&1)*16-16), step)
	}
}

func decodeQ80(to []float32, b []byte) {
	step := half(b)
	for i, level := range b[2:] {
		to[i] = mul(float32(int8(level)), step)
	}
}

// decodeK reads Q4_K and Q5_K. Each of a block's eight parts has a scale and an offset of six bits.
func decodeK(to []float32, b, fifth, nibbles []byte) {
	packed := b[4:16]
	for part := range 8 {
		scale, offset := packed[part]&63, packed[part+4]&63
		if part >= 4 {
			scale = packed[part+4]&15 | packed[part-4]>>6<<4
			offset = packed[part+4]>>4 | packed[part]>>6<<4
		}
		step, least := mul(half(b), float32(scale)), mul(half(b[2:]), float32(offset))
		for i, both := range nibbles[part/2*32:][:32] {
			level := both>>(part%2*4)&15 | fifth[i]>>part&1<<4
			to[32*part+i] = mul(float32(level), step) - least
		}
	}
}

func decodeQ6K(to []float32, b []byte) {
	for part := range 16 {
		side, quarter, first := part/8, part/2%4, part%2*16
		step := mul(half(b[208:]), float32(int8(b[192+part])))
		low, high := b[64*side+quarter%2*32+first:][:16], b[128+32*side+first:][:16]
		for i := range low {
			level := low[i]>>(quarter/2*4)&15 | high[i]>>(2*quarter)&3<<4
			to[16*part+i] = mul(float32(int(level)-32), step)
		}
	}
}
