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
	decode        func(d *decoder, to []float32, block []byte)
}

var layouts = map[Format]layout{
	F32: {32, 128, (*decoder).f32},
	F16: {32, 64, (*decoder).f16},
	Q40: {32, 18, (*decoder).q40},
	Q50: {32, 22, (*decoder).q50},
	Q80: {32, 34, func(d *decoder, to []float32, b []byte) { d.widen(to, b[2:], half(b), 0) }},
	Q4K: {256, 144, func(d *decoder, to []float32, b []byte) { d.k(to, b, noBits[:], b[16:]) }},
	Q5K: {256, 176, func(d *decoder, to []float32, b []byte) { d.k(to, b, b[16:], b[48:]) }},
	Q6K: {256, 210, (*decoder).q6k},
}

// RowBytes returns the size of a row, or 0 if the format is unknown or cannot store such a row.
func (f Format) RowBytes(width int) int {
	l, known := layouts[f]
	if !known || width%l.values != 0 {
		return 0
	}
	return width / l.values * l.bytes
}

// decoder turns stored rows into floats. The blocks' products are exact, and always within the range of stored floats.
type decoder struct {
	*vectors
	levels [32]byte
}

func (d *decoder) decode(f Format, to []float32, row []byte) {
	l := layouts[f]
	for i := range len(to) / l.values {
		l.decode(d, to[i*l.values:][:l.values], row[i*l.bytes:][:l.bytes])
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

func (*decoder) f32(to []float32, b []byte) {
	for i := range to {
		to[i] = Limit(math.Float32frombits(binary.LittleEndian.Uint32(b[4*i:])))
	}
}

func (*decoder) f16(to []float32, b []byte) {
	for i := range to {
		to[i] = half(b[2*i:])
	}
}

// The other formats pack their levels. These are unpacked eight at a time, as the bytes of a word.
const eachByte = 0x01010101_01010101

var noBits [32]byte

// field returns some bits of each of eight bytes.
func field(b []byte, shift int, mask uint64) uint64 {
	return binary.LittleEndian.Uint64(b) >> shift & (mask * eachByte)
}

func (d *decoder) put(first int, eight uint64) {
	binary.LittleEndian.PutUint64(d.levels[first:], eight)
}

func (d *decoder) q40(to []float32, b []byte) {
	for i := 0; i < 32; i += 8 {
		d.put(i, field(b[2+i%16:], i/16*4, 15))
	}
	step := half(b)
	d.widen(to, d.levels[:], step, mul(step, 8))
}

func (d *decoder) q50(to []float32, b []byte) {
	for i := 0; i < 32; i += 8 {
		own := uint64(b[2+i/8]) * eachByte & 0x80402010_08040201 // each byte keeps the bit with its number
		fifth := (own + 127*eachByte) >> 7 & eachByte
		d.put(i, field(b[6+i%16:], i/16*4, 15)|fifth<<4)
	}
	step := half(b)
	d.widen(to, d.levels[:], step, mul(step, 16))
}

// k reads Q4_K and Q5_K. Each of a block's eight parts has a scale and an offset of six bits.
func (d *decoder) k(to []float32, b, fifth, nibbles []byte) {
	scaleUnit := half(b)
	offsetUnit := half(b[2:])
	packed := b[4:16]
	for part := range 8 {
		scale, offset := packed[part]&63, packed[part+4]&63
		if part >= 4 {
			scale = packed[part+4]&15 | packed[part-4]>>6<<4
			offset = packed[part+4]>>4 | packed[part]>>6<<4
		}
		for i := 0; i < 32; i += 8 {
			d.put(i, field(nibbles[part/2*32+i:], part%2*4, 15)|field(fifth[i:], part, 1)<<4)
		}
		d.widen(to[32*part:][:32], d.levels[:], mul(scaleUnit, float32(scale)), mul(offsetUnit, float32(offset)))
	}
}

func (d *decoder) q6k(to []float32, b []byte) {
	unit := half(b[208:])
	for part := range 16 {
		side := part / 8
		quarter := part / 2 % 4
		first := part % 2 * 16
		for i := first; i < first+16; i += 8 {
			d.put(i, field(b[64*side+quarter%2*32+i:], quarter/2*4, 15)|field(b[128+32*side+i:], 2*quarter, 3)<<4)
		}
		step := mul(unit, float32(int8(b[192+part])))
		d.widen(to[16*part:][:16], d.levels[first:], step, mul(step, 32))
	}
}
