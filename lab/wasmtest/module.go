// Package wasmtest writes WebAssembly modules by hand, for tests: small ones,
// odd ones, and ones that no compiler would make or no engine should take.
//
// It shares no code with package wasm, so that what one gets wrong the other
// notices, and it never refuses anything: whether the result is valid is the
// caller's affair.
package wasmtest

import "encoding/binary"

// Module is a module to be. Its lists hold the entries of a section each, as
// they are encoded; a section without entries is left out. The zero value is
// the empty module.
type Module struct {
	Types, Imports, Functions, Tables, Memories, Globals, Exports, Elements, Bodies, Data [][]byte

	Start     []byte // the content of the start section; nil: none
	DataCount []byte // the same of the section that counts data segments
	Custom    [][]byte

	signatures map[string]uint32
	imported   uint32
}

// Kinds of what is imported or exported.
const (
	KindFunction = 0
	KindMemory   = 2
	KindGlobal   = 3
)

var letters = map[rune]byte{'i': 0x7f, 'I': 0x7e, 'f': 0x7d, 'F': 0x7c, 'v': 0x7b, 'r': 0x70, 'x': 0x6f}

// Type is the index of a signature such as "iI:f": i, I, f, F and v are i32,
// i64, f32, f64 and v128, r and x references to functions and to anything.
func (m *Module) Type(signature string) uint32 {
	if i, ok := m.signatures[signature]; ok {
		return i
	}
	if m.signatures == nil {
		m.signatures = map[string]uint32{}
	}
	var lists [2][]byte
	side := 0
	for _, c := range signature {
		if c == ':' {
			side = 1
			continue
		}
		lists[side] = append(lists[side], letters[c])
	}
	i := uint32(len(m.Types))
	m.Types = append(m.Types, Code(0x60, U(len(lists[0])), lists[0], U(len(lists[1])), lists[1]))
	m.signatures[signature] = i
	return i
}

// Import adds an imported function and returns its index. It must come before
// any Function.
func (m *Module) Import(module, name, signature string) uint32 {
	m.Imports = append(m.Imports, Code(Text(module), Text(name), KindFunction, U(m.Type(signature))))
	m.imported++
	return m.imported - 1
}

// Function adds a function, to whose code the end is added, and returns its
// index. Locals are named by the letters of Type. A name exports it.
func (m *Module) Function(name, signature, locals string, parts ...any) uint32 {
	var groups [][]byte
	for _, c := range locals {
		groups = append(groups, Code(1, letters[c]))
	}
	return m.FunctionWith(name, signature, groups, parts...)
}

// FunctionWith is Function with locals as they are encoded: groups of a number
// and a type.
func (m *Module) FunctionWith(name, signature string, locals [][]byte, parts ...any) uint32 {
	i := m.imported + uint32(len(m.Functions))
	m.Functions = append(m.Functions, U(m.Type(signature)))
	body := Code(U(len(locals)), Join(locals), Code(parts...), End)
	m.Bodies = append(m.Bodies, Code(U(len(body)), body))
	if name != "" {
		m.Export(name, KindFunction, i)
	}
	return i
}

// Export shows something to the host.
func (m *Module) Export(name string, kind byte, index uint32) {
	m.Exports = append(m.Exports, Code(Text(name), kind, U(index)))
}

// Memory adds a memory that is exported as "memory": so many pages at the
// start and, if a second number is given, that many at most.
func (m *Module) Memory(pages ...int) {
	m.Memories = append(m.Memories, limits(pages))
	m.Export("memory", KindMemory, uint32(len(m.Memories)-1))
}

// Table adds a table of references to functions, with limits as Memory's.
func (m *Module) Table(elements ...int) {
	m.Tables = append(m.Tables, Code(0x70, limits(elements)))
}

func limits(n []int) []byte {
	b := Code(len(n)-1, U(n[0]))
	if len(n) > 1 {
		b = append(b, U(n[1])...)
	}
	return b
}

// Place adds data that lies in memory from the start.
func (m *Module) Place(at uint32, data []byte) {
	m.Data = append(m.Data, Code(0, I32(int32(at)), End, U(len(data)), data))
}

// Bytes is the module.
func (m *Module) Bytes() []byte {
	out := []byte("\x00asm\x01\x00\x00\x00")
	list := func(id byte, entries [][]byte) {
		if len(entries) > 0 {
			out = append(out, Section(id, Code(U(len(entries)), Join(entries)))...)
		}
	}
	list(1, m.Types)
	list(2, m.Imports)
	list(3, m.Functions)
	list(4, m.Tables)
	list(5, m.Memories)
	list(6, m.Globals)
	list(7, m.Exports)
	if m.Start != nil {
		out = append(out, Section(8, m.Start)...)
	}
	list(9, m.Elements)
	if m.DataCount != nil {
		out = append(out, Section(12, m.DataCount)...)
	}
	list(10, m.Bodies)
	list(11, m.Data)
	for _, c := range m.Custom {
		out = append(out, Section(0, c)...)
	}
	return out
}

// Section is a section as it stands in a module.
func Section(id byte, content []byte) []byte { return Code(id, U(len(content)), content) }

// Join puts byte slices behind each other.
func Join(list [][]byte) []byte {
	n := 0
	for _, b := range list {
		n += len(b)
	}
	out := make([]byte, 0, n)
	for _, b := range list {
		out = append(out, b...)
	}
	return out
}

// U is a number as the format encodes unsigned ones.
func U[N int | uint32 | uint64](v N) []byte { return binary.AppendUvarint(nil, uint64(v)) }

// S is a number as the format encodes signed ones.
func S(v int64) []byte {
	var b []byte
	for v < -64 || v > 63 {
		b = append(b, byte(v)|0x80)
		v >>= 7
	}
	return append(b, byte(v)&0x7f)
}

// Text is a name or data with its length.
func Text(s string) []byte { return append(U(len(s)), s...) }
