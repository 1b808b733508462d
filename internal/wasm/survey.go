package wasm

import "slices"

// Survey is what kinds of instructions a module's functions are made of.
type Survey struct {
	Instructions int // all of them
	Vectors      int // those on 128-bit vectors

	// FloatLoops counts innermost loops that compute with floats from memory, one at a time, and call nothing: a
	// compiler may turn them into loops on vectors.
	FloatLoops int

	// StackAbove reports that the program's stack in memory lies above data, which it overwrites when it overflows.
	// Below all data that would end the program.
	StackAbove bool
}

// Look counts the instructions of a module that Check accepts. Errors are those of Inspect.
func Look(module []byte) (Survey, error) {
	m, err := read(module)
	if err != nil {
		return Survey{}, err
	}
	var s Survey
	for _, b := range m.bodies {
		if err := s.function(module, b); err != nil {
			return Survey{}, err
		}
	}
	s.StackAbove = s.StackAbove && m.stackAbove()
	return s, nil
}

// stackAbove reports whether the first global may point to a stack above data, as LLVM's linker has it.
func (m *module) stackAbove() bool {
	return m.importedGlobals == 0 && len(m.globals) > 0 && m.globals[0].typ == I32 && m.globals[0].mutable &&
		m.dataEnd > 0 && int64(m.globals[0].value) > m.dataEnd
}

// looked is a block that has begun, and what its instructions do so far.
type looked struct {
	loop                       bool
	reads, computes, otherwise bool // floats from memory; with floats; what no vector does
}

func (s *Survey) function(module []byte, b body) error {
	const opF64Copysign = 0xa6 // the instructions from opF32Abs to this one compute with floats
	var (
		blocks []looked
		in     instruction
		frame  int // how much of what makes room on a stack was seen: the first global, less a constant
	)
	for r := b.reader(module); r.at < r.end; {
		if in.decode(&r); r.err != nil {
			return r.err
		}
		s.Instructions++
		switch {
		case in.op == opGlobalGet && in.index == 0:
			frame = 1
		case in.op == opI32Const && frame == 1:
			frame = 2
		default:
			s.StackAbove = s.StackAbove || in.op == opI32Sub && frame == 2
			frame = 0
		}
		var now *looked
		if len(blocks) > 0 {
			now = &blocks[len(blocks)-1]
		}
		switch {
		case in.op == opBlock || in.op == opLoop || in.op == opIf:
			blocks = append(blocks, looked{loop: in.op == opLoop})
		case in.op == opEnd && now != nil:
			blocks = blocks[:len(blocks)-1]
			s.close(*now, blocks)
		case in.op>>8 == prefixVector:
			s.Vectors++
			if now != nil {
				now.otherwise = true
			}
		case now != nil:
			now.reads = now.reads || in.op == opF32Load || in.op == opF64Load
			now.computes = now.computes || in.op >= opF32Abs && in.op <= opF64Copysign
			now.otherwise = now.otherwise || in.op == opCall || in.op == opCallIndirect
		}
	}
	return nil
}

// close ends a block. What it does, the one around it does, too; but only the innermost loops count.
func (s *Survey) close(b looked, around []looked) {
	if b.loop && b.reads && b.computes && !b.otherwise {
		s.FloatLoops++
	}
	if len(around) == 0 {
		return
	}
	outer := &around[len(around)-1]
	outer.reads = outer.reads || b.reads
	outer.computes = outer.computes || b.computes
	outer.otherwise = outer.otherwise || b.otherwise || b.loop
}

// Kind tells what an import or an export is.
type Kind uint8

// The kinds of imports and exports, numbered as in the binary format.
const (
	KindFunction Kind = iota
	KindTable
	KindMemory
	KindGlobal
)

// String is the kind's name in the text format.
func (k Kind) String() string {
	if int(k) < len(kindNames) {
		return kindNames[k]
	}
	return "unknown"
}

var kindNames = [...]string{KindFunction: "function", KindTable: "table", KindMemory: "memory", KindGlobal: "global"}

// Import is one thing that a module needs from its host.
type Import struct {
	Module string
	Name   string
	Kind   Kind
	Func   FuncType // of a function
}

// Export is one thing that a module shows its host.
type Export struct {
	Name  string
	Kind  Kind
	Index uint32   // among the things of its kind, imported ones first
	Func  FuncType // of a function
}

// Limits are the size of a memory in pages of 64 KiB, or of a table in elements.
type Limits struct {
	Min    uint32
	Max    uint32 // only with HasMax
	HasMax bool
}

// Info is what a module says about itself.
type Info struct {
	Functions int    // with code, without imported ones
	Memory    Limits // in pages; none where there is no memory
	Imports   []Import
	Exports   []Export
	Custom    []string // the names of custom sections: debug information, names, notes of tools
	Steps     bool     // it is a program in steps: it exports InitExport, StepExport and ResultExport
	Layout    Layout
}

// Layout is what an engine has to do for a module before its code can run, beside clearing its memory.
type Layout struct {
	Parts  int // imports, exports, globals, segments, and elements in them
	Places int // of tables
	Data   int // bytes in segments
}

// Inspect takes a module apart and checks all but the instructions of its functions: Check may still refuse it. The
// memory that it takes is in proportion to the module. Errors wrap ErrNotWasm, ErrInvalid, ErrUnsupported or
// ErrTooLarge.
func Inspect(module []byte) (Info, error) {
	m, err := read(module)
	if err != nil {
		return Info{}, err
	}
	return m.info(), nil
}

func (m *module) info() Info {
	i := Info{
		Functions: len(m.bodies), Imports: m.imports, Exports: m.exports, Custom: m.custom, Steps: m.inSteps(), Layout: m.layout(),
	}
	if len(m.memories) > 0 {
		i.Memory = m.memories[0]
	}
	return i
}

func (m *module) layout() Layout {
	l := Layout{
		Parts: len(m.imports) + len(m.exports) + len(m.globals) + m.segments + len(m.elements) + m.filling,
		Data:  m.dataBytes,
	}
	for _, t := range m.tables {
		l.Places += int(t.limits.Min)
	}
	if slices.ContainsFunc(m.exports, func(e Export) bool { return e.Name == HooksExport }) { // programs pay for their layout, and alike everywhere
		l.Parts, l.Places = l.Parts-1, l.Places-hooks
	}
	return l
}
