package wasmtest

import (
	"encoding/binary"
	"fmt"
	"math"
)

// Code joins code: numbers are single bytes, byte slices are copied.
func Code(parts ...any) []byte {
	var b []byte
	for _, p := range parts {
		switch p := p.(type) {
		case int:
			b = append(b, byte(p))
		case byte:
			b = append(b, p)
		case []byte:
			b = append(b, p...)
		default:
			panic(fmt.Sprintf("%T is no code", p))
		}
	}
	return b
}

// Instructions without operands in the code, and the type of a block that
// takes and leaves nothing.
const (
	Unreachable = 0x00
	Else        = 0x05
	End         = 0x0b
	Return      = 0x0f
	Drop        = 0x1a
	Select      = 0x1b
	Empty       = 0x40
	I32Eqz      = 0x45
	I32LtU      = 0x49
	I32Add      = 0x6a
	I32Sub      = 0x6b
	I32Mul      = 0x6c
	I32And      = 0x71
)

// Instructions with operands that are always zero here.
var (
	MemorySize = []byte{0x3f, 0}
	MemoryGrow = []byte{0x40, 0}
	MemoryCopy = []byte{0xfc, 10, 0, 0}
	MemoryFill = []byte{0xfc, 11, 0}
	TableGrow  = []byte{0xfc, 15, 0}
	TableSize  = []byte{0xfc, 16, 0}
	I32Load    = []byte{0x28, 2, 0}
	I64Load    = []byte{0x29, 3, 0}
	F32Load    = []byte{0x2a, 2, 0}
	F64Load    = []byte{0x2b, 3, 0}
	I32Store   = []byte{0x36, 2, 0}
	I64Store   = []byte{0x37, 3, 0}
	F64Store   = []byte{0x39, 3, 0}
	I32Store8  = []byte{0x3a, 0, 0}
	V128Load   = []byte{0xfd, 0, 4, 0}
)

// I32 is an i32.const.
func I32(v int32) []byte { return append([]byte{0x41}, S(int64(v))...) }

// I64 is an i64.const.
func I64(v int64) []byte { return append([]byte{0x42}, S(v)...) }

// F32 is an f32.const.
func F32(v float32) []byte {
	return binary.LittleEndian.AppendUint32([]byte{0x43}, math.Float32bits(v))
}

// F64 is an f64.const.
func F64(v float64) []byte {
	return binary.LittleEndian.AppendUint64([]byte{0x44}, math.Float64bits(v))
}

// Get is a local.get.
func Get(local int) []byte { return append([]byte{0x20}, U(local)...) }

// Set is a local.set.
func Set(local int) []byte { return append([]byte{0x21}, U(local)...) }

// Tee is a local.tee.
func Tee(local int) []byte { return append([]byte{0x22}, U(local)...) }

// Br is a br out of so many blocks.
func Br(label int) []byte { return append([]byte{0x0c}, U(label)...) }

// BrIf is a br_if.
func BrIf(label int) []byte { return append([]byte{0x0d}, U(label)...) }

// BrTable is a br_table; the last label is the default.
func BrTable(labels ...int) []byte {
	b := append([]byte{0x0e}, U(len(labels)-1)...)
	for _, l := range labels {
		b = append(b, U(l)...)
	}
	return b
}

// Call is a call.
func Call(function uint32) []byte { return append([]byte{0x10}, U(function)...) }

// CallIndirect is a call_indirect through table 0.
func CallIndirect(typ uint32) []byte { return Code(0x11, U(typ), 0) }

// Block is a block that takes and leaves nothing, its end included.
func Block(parts ...any) []byte { return Code(0x02, Empty, Code(parts...), End) }

// Loop is a loop that takes and leaves nothing, its end included.
func Loop(parts ...any) []byte { return Code(0x03, Empty, Code(parts...), End) }

// If is an if without an else that takes and leaves nothing, its end included.
func If(parts ...any) []byte { return Code(0x04, Empty, Code(parts...), End) }
