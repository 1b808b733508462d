package wasmtest

import (
	"fmt"
	"strings"
)

// Instruction computes: it takes values and leaves one, and touches nothing
// else.
type Instruction struct {
	Name  string
	Code  []byte
	Takes string // in the letters of Module.Type
	Gives byte

	// Floats is, of an instruction that gives a vector of floats, how many.
	Floats int

	// Traps says for which operands the instruction has no result.
	Traps Trap
}

// Trap is a kind of operands.
type Trap uint8

// What an instruction traps on.
const (
	Never     Trap = iota
	OnDivisor      // zero, and -1 under the smallest number
	OnRange        // a float that no integer of the result's type is near to
)

// rows are neighbouring instructions of one signature: the prefix, the first
// and the last number, and the lanes that they choose from.
var rows = []struct {
	prefix      byte
	from, to    int
	types       string
	lanes       int
	floats      int
	traps       Trap
	description string
}{
	{0, 0x45, 0x45, "i:i", 0, 0, 0, "i32 comparison"},
	{0, 0x46, 0x4f, "ii:i", 0, 0, 0, "i32 comparison"},
	{0, 0x50, 0x50, "I:i", 0, 0, 0, "i64 comparison"},
	{0, 0x51, 0x5a, "II:i", 0, 0, 0, "i64 comparison"},
	{0, 0x5b, 0x60, "ff:i", 0, 0, 0, "f32 comparison"},
	{0, 0x61, 0x66, "FF:i", 0, 0, 0, "f64 comparison"},
	{0, 0x67, 0x69, "i:i", 0, 0, 0, "i32 bits"},
	{0, 0x6a, 0x6c, "ii:i", 0, 0, 0, "i32 arithmetic"},
	{0, 0x6d, 0x70, "ii:i", 0, 0, OnDivisor, "i32 division"},
	{0, 0x71, 0x78, "ii:i", 0, 0, 0, "i32 bits"},
	{0, 0x79, 0x7b, "I:I", 0, 0, 0, "i64 bits"},
	{0, 0x7c, 0x7e, "II:I", 0, 0, 0, "i64 arithmetic"},
	{0, 0x7f, 0x82, "II:I", 0, 0, OnDivisor, "i64 division"},
	{0, 0x83, 0x8a, "II:I", 0, 0, 0, "i64 bits"},
	{0, 0x8b, 0x91, "f:f", 0, 0, 0, "f32 function"},
	{0, 0x92, 0x98, "ff:f", 0, 0, 0, "f32 arithmetic"},
	{0, 0x99, 0x9f, "F:F", 0, 0, 0, "f64 function"},
	{0, 0xa0, 0xa6, "FF:F", 0, 0, 0, "f64 arithmetic"},
	{0, 0xa7, 0xa7, "I:i", 0, 0, 0, "conversion"},
	{0, 0xa8, 0xa9, "f:i", 0, 0, OnRange, "conversion"},
	{0, 0xaa, 0xab, "F:i", 0, 0, OnRange, "conversion"},
	{0, 0xac, 0xad, "i:I", 0, 0, 0, "conversion"},
	{0, 0xae, 0xaf, "f:I", 0, 0, OnRange, "conversion"},
	{0, 0xb0, 0xb1, "F:I", 0, 0, OnRange, "conversion"},
	{0, 0xb2, 0xb3, "i:f", 0, 0, 0, "conversion"},
	{0, 0xb4, 0xb5, "I:f", 0, 0, 0, "conversion"},
	{0, 0xb6, 0xb6, "F:f", 0, 0, 0, "conversion"},
	{0, 0xb7, 0xb8, "i:F", 0, 0, 0, "conversion"},
	{0, 0xb9, 0xba, "I:F", 0, 0, 0, "conversion"},
	{0, 0xbb, 0xbb, "f:F", 0, 0, 0, "conversion"},
	{0, 0xbc, 0xbc, "f:i", 0, 0, 0, "reinterpretation"},
	{0, 0xbd, 0xbd, "F:I", 0, 0, 0, "reinterpretation"},
	{0, 0xbe, 0xbe, "i:f", 0, 0, 0, "reinterpretation"},
	{0, 0xbf, 0xbf, "I:F", 0, 0, 0, "reinterpretation"},
	{0, 0xc0, 0xc1, "i:i", 0, 0, 0, "sign extension"},
	{0, 0xc2, 0xc4, "I:I", 0, 0, 0, "sign extension"},
	{0xfc, 0, 1, "f:i", 0, 0, 0, "saturating conversion"},
	{0xfc, 2, 3, "F:i", 0, 0, 0, "saturating conversion"},
	{0xfc, 4, 5, "f:I", 0, 0, 0, "saturating conversion"},
	{0xfc, 6, 7, "F:I", 0, 0, 0, "saturating conversion"},

	{0xfd, 14, 14, "vv:v", 0, 0, 0, "swizzle"},
	{0xfd, 15, 17, "i:v", 0, 0, 0, "splat"},
	{0xfd, 18, 18, "I:v", 0, 0, 0, "splat"},
	{0xfd, 19, 19, "f:v", 0, 4, 0, "splat"},
	{0xfd, 20, 20, "F:v", 0, 2, 0, "splat"},
	{0xfd, 21, 22, "v:i", 16, 0, 0, "i8x16 lane"},
	{0xfd, 23, 23, "vi:v", 16, 0, 0, "i8x16 lane"},
	{0xfd, 24, 25, "v:i", 8, 0, 0, "i16x8 lane"},
	{0xfd, 26, 26, "vi:v", 8, 0, 0, "i16x8 lane"},
	{0xfd, 27, 27, "v:i", 4, 0, 0, "i32x4 lane"},
	{0xfd, 28, 28, "vi:v", 4, 0, 0, "i32x4 lane"},
	{0xfd, 29, 29, "v:I", 2, 0, 0, "i64x2 lane"},
	{0xfd, 30, 30, "vI:v", 2, 0, 0, "i64x2 lane"},
	{0xfd, 31, 31, "v:f", 4, 0, 0, "f32x4 lane"},
	{0xfd, 32, 32, "vf:v", 4, 4, 0, "f32x4 lane"},
	{0xfd, 33, 33, "v:F", 2, 0, 0, "f64x2 lane"},
	{0xfd, 34, 34, "vF:v", 2, 2, 0, "f64x2 lane"},
	{0xfd, 35, 76, "vv:v", 0, 0, 0, "vector comparison"},
	{0xfd, 77, 77, "v:v", 0, 0, 0, "vector bits"},
	{0xfd, 78, 81, "vv:v", 0, 0, 0, "vector bits"},
	{0xfd, 82, 82, "vvv:v", 0, 0, 0, "vector bits"},
	{0xfd, 83, 83, "v:i", 0, 0, 0, "vector bits"},
	{0xfd, 94, 94, "v:v", 0, 4, 0, "vector conversion"},
	{0xfd, 95, 95, "v:v", 0, 2, 0, "vector conversion"},
	{0xfd, 96, 98, "v:v", 0, 0, 0, "i8x16 function"},
	{0xfd, 99, 100, "v:i", 0, 0, 0, "i8x16 function"},
	{0xfd, 101, 102, "vv:v", 0, 0, 0, "i8x16 arithmetic"},
	{0xfd, 103, 106, "v:v", 0, 4, 0, "f32x4 function"},
	{0xfd, 107, 109, "vi:v", 0, 0, 0, "i8x16 shift"},
	{0xfd, 110, 115, "vv:v", 0, 0, 0, "i8x16 arithmetic"},
	{0xfd, 116, 117, "v:v", 0, 2, 0, "f64x2 function"},
	{0xfd, 118, 121, "vv:v", 0, 0, 0, "i8x16 arithmetic"},
	{0xfd, 122, 122, "v:v", 0, 2, 0, "f64x2 function"},
	{0xfd, 123, 123, "vv:v", 0, 0, 0, "i8x16 arithmetic"},
	{0xfd, 124, 129, "v:v", 0, 0, 0, "i16x8 function"},
	{0xfd, 130, 130, "vv:v", 0, 0, 0, "i16x8 arithmetic"},
	{0xfd, 131, 132, "v:i", 0, 0, 0, "i16x8 function"},
	{0xfd, 133, 134, "vv:v", 0, 0, 0, "i16x8 arithmetic"},
	{0xfd, 135, 138, "v:v", 0, 0, 0, "i16x8 function"},
	{0xfd, 139, 141, "vi:v", 0, 0, 0, "i16x8 shift"},
	{0xfd, 142, 147, "vv:v", 0, 0, 0, "i16x8 arithmetic"},
	{0xfd, 148, 148, "v:v", 0, 2, 0, "f64x2 function"},
	{0xfd, 149, 153, "vv:v", 0, 0, 0, "i16x8 arithmetic"},
	{0xfd, 155, 159, "vv:v", 0, 0, 0, "i16x8 arithmetic"},
	{0xfd, 160, 161, "v:v", 0, 0, 0, "i32x4 function"},
	{0xfd, 163, 164, "v:i", 0, 0, 0, "i32x4 function"},
	{0xfd, 167, 170, "v:v", 0, 0, 0, "i32x4 function"},
	{0xfd, 171, 173, "vi:v", 0, 0, 0, "i32x4 shift"},
	{0xfd, 174, 174, "vv:v", 0, 0, 0, "i32x4 arithmetic"},
	{0xfd, 177, 177, "vv:v", 0, 0, 0, "i32x4 arithmetic"},
	{0xfd, 181, 186, "vv:v", 0, 0, 0, "i32x4 arithmetic"},
	{0xfd, 188, 191, "vv:v", 0, 0, 0, "i32x4 arithmetic"},
	{0xfd, 192, 193, "v:v", 0, 0, 0, "i64x2 function"},
	{0xfd, 195, 196, "v:i", 0, 0, 0, "i64x2 function"},
	{0xfd, 199, 202, "v:v", 0, 0, 0, "i64x2 function"},
	{0xfd, 203, 205, "vi:v", 0, 0, 0, "i64x2 shift"},
	{0xfd, 206, 206, "vv:v", 0, 0, 0, "i64x2 arithmetic"},
	{0xfd, 209, 209, "vv:v", 0, 0, 0, "i64x2 arithmetic"},
	{0xfd, 213, 223, "vv:v", 0, 0, 0, "i64x2 arithmetic"},
	{0xfd, 224, 225, "v:v", 0, 4, 0, "f32x4 function"},
	{0xfd, 227, 227, "v:v", 0, 4, 0, "f32x4 function"},
	{0xfd, 228, 235, "vv:v", 0, 4, 0, "f32x4 arithmetic"},
	{0xfd, 236, 237, "v:v", 0, 2, 0, "f64x2 function"},
	{0xfd, 239, 239, "v:v", 0, 2, 0, "f64x2 function"},
	{0xfd, 240, 247, "vv:v", 0, 2, 0, "f64x2 arithmetic"},
	{0xfd, 248, 249, "v:v", 0, 0, 0, "vector conversion"},
	{0xfd, 250, 251, "v:v", 0, 4, 0, "vector conversion"},
	{0xfd, 252, 253, "v:v", 0, 0, 0, "vector conversion"},
	{0xfd, 254, 255, "v:v", 0, 2, 0, "vector conversion"},
}

// Instructions lists all that compute, once for each lane that one may choose.
func Instructions() []Instruction {
	var list []Instruction
	for _, r := range rows {
		takes, gives, _ := strings.Cut(r.types, ":")
		for op := r.from; op <= r.to; op++ {
			code := []byte{byte(op)}
			name := fmt.Sprintf("%s 0x%02x", r.description, op)
			if r.prefix != 0 {
				code = Code(r.prefix, U(op))
				name = fmt.Sprintf("%s 0x%02x %d", r.description, r.prefix, op)
			}
			in := Instruction{Name: name, Code: code, Takes: takes, Gives: gives[0], Floats: r.floats, Traps: r.traps}
			if r.lanes == 0 {
				list = append(list, in)
			}
			for lane := range r.lanes {
				in.Name, in.Code = fmt.Sprintf("%s lane %d", name, lane), Code(code, lane)
				list = append(list, in)
			}
		}
	}
	return list
}
