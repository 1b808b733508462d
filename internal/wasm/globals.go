package wasm

import (
	"slices"
	"strconv"
	"strings"
)

// StackExport is what is left of a rewritten module's stack: a mutable i64, signed, which the host need not set. A
// program that nests its calls too deeply leaves it below zero, whatever the engine calls the trap.
const StackExport = "sheaf_stack"

// globalPrefix begins the names under which a module's own globals are exported.
const globalPrefix = "sheaf_global_"

// GlobalExport is the name of a mutable global in a rewritten module, for hosts that save programs.
func GlobalExport(index uint32) string {
	return globalPrefix + strconv.FormatUint(uint64(index), 10)
}

// Global is a variable of a module outside of its memory.
type Global struct {
	Index uint32
	Type  ValueType
}

// MutableGlobals lists a module's mutable globals by index. Errors are those of Inspect.
func MutableGlobals(module []byte) ([]Global, error) {
	m, err := read(module)
	if err != nil {
		return nil, err
	}
	return m.mutableGlobals(), nil
}

func (m *module) mutableGlobals() (list []Global) {
	for i, g := range m.globals {
		if g.mutable {
			list = append(list, Global{Index: uint32(i), Type: g.typ})
		}
	}
	return list
}

// reserved reports whether the meter exports something under a name.
func reserved(name string) bool {
	return name == CountExport || name == LimitExport || name == StackExport || strings.HasPrefix(name, globalPrefix)
}

func (m *module) countGlobal() uint32 { return uint32(len(m.globals)) }

func (m *module) limitGlobal() uint32 { return uint32(len(m.globals)) + 1 }

func (m *module) stackGlobal() uint32 { return uint32(len(m.globals)) + 2 }

// meterGlobals adds the meter's globals to a global section: the count, the limit and the stack.
func (m *module) meterGlobals(section []byte) []byte {
	b := appendEntries(section, 3)
	for _, value := range [...]int64{0, 0, stackBudget} {
		b = appendSigned(append(b, byte(I64), 1, byte(opI64Const)), value)
		b = append(b, byte(opEnd))
	}
	return b
}

// meterExports adds the meter's globals, and the module's own, to an export section.
func (m *module) meterExports(section []byte) []byte {
	own := m.mutableGlobals()
	b := appendEntries(section, 3+uint32(len(own)))
	add := func(name string, index uint32) {
		b = appendU32(append(appendName(b, name), byte(KindGlobal)), index)
	}
	add(CountExport, m.countGlobal())
	add(LimitExport, m.limitGlobal())
	add(StackExport, m.stackGlobal())
	for _, g := range own {
		add(GlobalExport(g.Index), g.Index)
	}
	return b
}

// appendEntries copies a section with its number of entries raised by those that the caller adds.
func appendEntries(section []byte, more uint32) []byte {
	r := reader{module: section, end: len(section)}
	n := uint32(0)
	if len(section) > 0 {
		n = r.u32()
	}
	return append(appendU32(nil, n+more), section[r.at:]...)
}

// The host calls an exported function that nests through another, which gives it the program's whole stack: however the
// last call ended, the next one begins with the same depth. These entries are functions behind all others, in the order
// of the exports that lead to them.

// entered calls f for each export that has an entry.
func (m *module) entered(roles []role, f func(function uint32)) {
	for _, e := range m.exports {
		if e.Kind == KindFunction && roles[e.Index].nests {
			f(e.Index)
		}
	}
}

// declareEntries adds the types of entries to a function section.
func (m *module) declareEntries(section []byte, roles []role) []byte {
	var types []byte
	n := uint32(0)
	m.entered(roles, func(function uint32) {
		types = appendU32(types, m.functions[function])
		n++
	})
	return append(appendEntries(section, n), types...)
}

// exportEntries is the export section with entries in place of functions that have one.
func (m *module) exportEntries(roles []role) []byte {
	exports, next := slices.Clone(m.exports), uint32(len(m.functions))
	for i, e := range exports {
		if e.Kind == KindFunction && roles[e.Index].nests {
			exports[i].Index = next
			next++
		}
	}
	return encodeExports(exports)
}

// writeEntries appends the code of entries to that of functions.
func (m *module) writeEntries(code []byte, roles []role) []byte {
	var w emitter
	m.entered(roles, func(function uint32) {
		w.out = append(w.out[:0], 0) // no locals
		w.emitI64(stackBudget)
		w.emitIndex(opGlobalSet, m.stackGlobal())
		for i := range m.typeOf(int(function)).Params {
			w.emitIndex(opLocalGet, uint32(i))
		}
		w.emitIndex(opCall, function)
		w.emit(opEnd)
		code = append(appendU32(code, uint32(len(w.out))), w.out...)
	})
	return code
}
