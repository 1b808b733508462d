package wasm

import "iter"

// Function describes one function by what makes it hard to compile.
type Function struct {
	Index uint32 // among the functions, imported ones first
	Name  string // from the name section, fit to print; "": it has none
	Bytes int    // of its instructions

	Blocks    int // basic blocks: runs of instructions without a branch
	Variables int // locals that carry a value from one block into another
}

// Weight is what a compiler's memory grows with, since it follows each variable through each block. Size alone says
// little: straight code of any length is cheap.
func (f Function) Weight() int64 {
	const least = 25 // a block has its own cost, even with few variables
	return int64(f.Blocks) * int64(max(f.Variables, least))
}

// Heaviest returns the function of the greatest weight, or the zero Function if there is none. Errors are those of
// Inspect.
func Heaviest(module []byte) (Function, error) {
	m, err := read(module)
	if err != nil {
		return Function{}, err
	}
	var heaviest Function
	for i, b := range m.bodies {
		f, err := measure(module, b)
		if err != nil {
			return Function{}, err
		}
		if f.Weight() > heaviest.Weight() {
			heaviest, heaviest.Index = f, uint32(m.importedFunctions+i)
		}
	}
	if heaviest.Weight() > 0 {
		heaviest.Name = functionName(m.names, heaviest.Index)
	}
	return heaviest, nil
}

func measure(module []byte, b body) (Function, error) {
	f := Function{Bytes: b.to - b.from, Blocks: 1}
	writtenIn, carried := map[uint32]int{}, map[uint32]bool{}
	var in instruction
	for r := b.reader(module); r.at < r.end; {
		if in.decode(&r); r.err != nil {
			return Function{}, r.err
		}
		switch in.op {
		case opLoop, opIf, opElse, opEnd, opBrIf:
			f.Blocks++
		case opLocalSet, opLocalTee:
			writtenIn[in.index] = f.Blocks
		case opLocalGet:
			if writtenIn[in.index] != f.Blocks {
				carried[in.index] = true
			}
		}
	}
	f.Variables = len(carried)
	return f, nil
}

// functionNames lists the name section's entries for functions. A damaged section ends early, and is no error.
func functionNames(names reader) iter.Seq2[uint32, string] {
	const ofFunctions = 1
	return func(yield func(uint32, string) bool) {
		for names.more() {
			kind := names.byte()
			part := names.part(names.size("names"))
			for part.u32(); kind == ofFunctions && part.more(); { // their number, which the section's end tells as well
				index, name := part.u32(), part.name()
				if part.err == nil && !yield(index, name) {
					return
				}
			}
		}
	}
}

func functionName(names reader, function uint32) string {
	for index, name := range functionNames(names) {
		if index == function {
			return clip(name)
		}
	}
	return ""
}
