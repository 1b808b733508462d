package wasm

import (
	"encoding/binary"
	"slices"
)

// profileSection is the custom section that holds a Profile. Unlike other custom sections, it is published.
const profileSection = "sheaf.profile"

// A Profile tells Partition which functions tend to run together. For each function that a module defines, it has the
// number of the first training run that called the function, or Cold. A wrong profile costs only time.
type Profile []byte

// Cold marks a function that no training run called.
const Cold = 255

// ProfileOf returns a copy of a module's profile, or nil.
func ProfileOf(module []byte) Profile {
	m, err := read(module)
	if err != nil {
		return nil
	}
	return slices.Clone(m.profile)
}

// AppendTo adds the profile to a module.
func (p Profile) AppendTo(module []byte) []byte {
	if len(p) == 0 {
		return module
	}
	return appendSection(module, sectionCustom, append(appendName(nil, profileSection), p...))
}

// Record adds a training run, given the standard output of a module from ReportCalls.
func (p Profile) Record(run byte, calls []byte) error {
	for call := range slices.Chunk(calls, 4) {
		if len(call) < 4 || int64(binary.LittleEndian.Uint32(call)) >= int64(len(p)) {
			return unsupported("wrote to standard output during training")
		}
		i := binary.LittleEndian.Uint32(call)
		p[i] = min(p[i], run)
	}
	return nil
}

// ReportCalls returns a module that writes each function's number to standard output when the function first runs,
// and an empty profile for the original. From the address scratch on, the program must leave 16 bytes of memory unused,
// and one more for each function. Errors are those of Inspect.
func ReportCalls(module []byte, scratch uint32) ([]byte, Profile, error) {
	m, err := read(module)
	if err != nil {
		return nil, nil, err
	}
	write := slices.IndexFunc(m.imports, func(i Import) bool { return i.Name == "fd_write" })
	if write < 0 || len(m.imports) != m.importedFunctions {
		return nil, nil, unsupported("must import fd_write, and only functions, to be profiled")
	}
	var code vector
	for i, b := range m.bodies {
		w := emitter{out: appendLocalGroups(nil, b.locals, 0)}
		w.emitI32(uint32(i))
		w.emitIndex(opCall, uint32(len(m.functions)))
		code.addBody(append(w.out, module[b.from:b.to]...))
	}
	code.addBody(callReporter(uint32(write), scratch))
	types, _ := m.content(sectionType)
	functions, _ := m.content(sectionFunction)
	return m.withSections(map[byte][]byte{
		sectionType:     append(appendEntries(types, 1), 0x60, 1, byte(I32), 0),
		sectionFunction: appendU32(appendEntries(functions, 1), uint32(len(m.types))),
		sectionCode:     code.bytes(),
	}), slices.Repeat(Profile{Cold}, len(m.bodies)), nil
}

// callReporter returns the body of the function to which all others pass their numbers.
func callReporter(write, scratch uint32) []byte {
	const load8, store, store8 = 0x2d, 0x36, 0x3a
	const stdout = 1
	iovec, number, written, seen := scratch, scratch+8, scratch+12, scratch+16
	w := emitter{out: []byte{0}} // no locals
	access := func(op byte, offset uint32) { w.out = appendU32(append(w.out, op, 0), offset) }
	push := func(values ...uint32) {
		for _, v := range values {
			w.emitI32(v)
		}
	}

	w.emitIndex(opLocalGet, 0)
	access(load8, seen)
	w.emitIndex(opBrIf, 0)
	w.emitIndex(opLocalGet, 0)
	push(1)
	access(store8, seen)

	push(number)
	w.emitIndex(opLocalGet, 0)
	access(store, 0)
	push(iovec, number)
	access(store, 0)
	push(iovec, 4)
	access(store, 4)
	push(stdout, iovec, 1, written)
	w.emitIndex(opCall, write)
	w.emit(opDrop)
	w.emit(opEnd)
	return w.out
}
