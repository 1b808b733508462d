package wasm_test

import "github.com/sheafgrid/sheaf/lab/wasmtest"

// assembler builds a module by hand. The tests here write so much code that
// they have short names for it.
type assembler = wasmtest.Module

var (
	code    = wasmtest.Code
	text    = wasmtest.Text
	i32     = wasmtest.I32
	i64     = wasmtest.I64
	f64     = wasmtest.F64
	get     = wasmtest.Get
	set     = wasmtest.Set
	tee     = wasmtest.Tee
	br      = wasmtest.Br
	brIf    = wasmtest.BrIf
	brTable = wasmtest.BrTable
	call    = wasmtest.Call

	memoryGrow = wasmtest.MemoryGrow
	memorySize = wasmtest.MemorySize
	memoryCopy = wasmtest.MemoryCopy
	memoryFill = wasmtest.MemoryFill
)

const (
	unreachable = wasmtest.Unreachable
	otherwise   = wasmtest.Else
	end         = wasmtest.End
	ret         = wasmtest.Return
	drop        = wasmtest.Drop
	empty       = wasmtest.Empty
	i32Add      = wasmtest.I32Add
	i32Sub      = wasmtest.I32Sub
	i32Mul      = wasmtest.I32Mul
	i32Eqz      = wasmtest.I32Eqz

	nop     = 0x01
	i32DivS = 0x6d
	typeI32 = 0x7f
)

// letters name types, as in the signatures of an assembler.
var letters = map[rune]byte{'i': 0x7f, 'I': 0x7e, 'f': 0x7d, 'F': 0x7c, 'v': 0x7b, 'r': 0x70, 'x': 0x6f}

func u[N int | uint32 | uint64](v N) []byte { return wasmtest.U(v) }

// The beginnings of a block, a loop and an if, of a type.
func block(t any) []byte  { return code(0x02, t) }
func loop(t any) []byte   { return code(0x03, t) }
func ifThen(t any) []byte { return code(0x04, t) }
