package wasm

import (
	"slices"
	"strings"
)

// The instructions that clang emits for C++ exceptions and longjmp. The specification calls them legacy exceptions.
const (
	opTry      opcode = 0x06
	opCatch    opcode = 0x07
	opThrow    opcode = 0x08
	opRethrow  opcode = 0x09
	opDelegate opcode = 0x18
	opCatchAll opcode = 0x19
)

const kindTag = 4 // of an export

// LowerExceptions returns an equivalent module without exception instructions. It is a build step: volunteers validate
// and meter its result like any other module. A module without such instructions is returned unchanged.
//
// A throw stores its tag and payload in two new globals, and branches to the enclosing handler or returns. Every call
// that may throw is followed by a test of the tag.
//
// Each payload must be one address, and the word 8 bytes past that address must point to a function. If nothing catches
// the exception, that function is called with the payload and must end the program.
//
// A tag that is thrown with a constant payload is taken for longjmp, which must not run destructors. See skipCleanup.
//
// Function indices and names are preserved. DWARF is dropped, because its code offsets would be wrong. Errors are those
// of Inspect.
func LowerExceptions(program []byte) ([]byte, error) { return LowerExceptionsFrom(program, "") }

// LowerExceptionsFrom is LowerExceptions for a program in which the functions before the named one are like noexcept:
// an exception that would leave one of them ends the program. Calls to them need no test, which spares an interpreter
// the cost of its extensions' exceptions.
func LowerExceptionsFrom(program []byte, first string) ([]byte, error) {
	err := checkHeader(program)
	if err != nil {
		return nil, err
	}
	parts, err := separateTags(program)
	if err != nil {
		return nil, err
	}
	m, err := read(parts.module)
	if err != nil {
		return nil, err
	}
	flow, err := m.traceExceptions(parts.tags, first)
	if err != nil {
		return nil, err
	}
	if !flow.used || m.checkLinked() != nil {
		return program, nil
	}
	lowered, err := (&lowerer{m: m, exceptionFlow: flow}).module()
	if err != nil {
		return nil, err
	}
	return append(lowered, parts.custom...), nil
}

// untagged is a module taken apart, so that the reader of untrusted modules need not know about tags.
type untagged struct {
	module []byte   // without tags and their exports
	tags   []uint32 // the type of each tag
	custom []byte   // the custom sections that are still true after lowering
}

func separateTags(program []byte) (untagged, error) {
	u := untagged{module: slices.Clone(program[:8])}
	r := reader{module: program, at: 8, end: len(program)}
	for r.more() {
		id := r.byte()
		s := r.part(r.size("a section"))
		content := program[s.at:s.end]
		switch id {
		case sectionTag:
			for range s.count("tags", maxTypes) {
				s.byte() // reserved
				u.tags = append(u.tags, s.u32())
			}
		case sectionExport:
			content = exportsWithoutTags(&s)
		case sectionCustom:
			name := s.name()
			if !strings.HasPrefix(name, ".debug_") && name != "target_features" {
				u.custom = appendSection(u.custom, id, content)
			}
		}
		if s.err != nil {
			return untagged{}, s.err
		}
		if id != sectionTag {
			u.module = appendSection(u.module, id, content)
		}
	}
	return u, r.err
}

func exportsWithoutTags(r *reader) []byte {
	var exports []Export
	for range r.count("exports", maxExports) {
		e := Export{Name: r.name(), Kind: Kind(r.byte()), Index: r.u32()}
		if e.Kind != kindTag {
			exports = append(exports, e)
		}
	}
	return encodeExports(exports)
}

func encodeExports(exports []Export) []byte {
	b := appendU32(nil, uint32(len(exports)))
	for _, e := range exports {
		b = appendU32(append(appendName(b, e.Name), byte(e.Kind)), e.Index)
	}
	return b
}

// decodeWithExceptions is decode with the exception instructions added. The reader must not be at its end.
func (in *instruction) decodeWithExceptions(r *reader) {
	switch opcode(r.module[r.at]) {
	case opTry:
		in.op = opcode(r.byte())
		in.decodeBlockType(r)
	case opCatch, opThrow, opRethrow, opDelegate:
		in.op, in.index = opcode(r.byte()), r.u32()
	case opCatchAll:
		in.op = opcode(r.byte())
	default:
		in.decode(r)
	}
}

// exceptionFlow records where exceptions can go. Its nodes are those of a callGraph.
type exceptionFlow struct {
	used      bool     // the module has a tag or a try
	tags      []uint32 // the type of each tag
	caught    []bool   // by tag; throwing any other tag ends the program at once
	throws    []bool   // by node
	first     uint32   // exceptions do not leave the functions before this one
	typeNodes []int32

	jumpTag uint32             // longjmp's, or noIndex
	catches map[[2]uint32]bool // by function and tag
}

// escapes reports whether a call to a node may end with an exception.
func (e *exceptionFlow) escapes(node uint32) bool { return e.throws[node] && node >= e.first }

// callee returns the node that a call goes to.
func (e *exceptionFlow) callee(call *instruction) int32 {
	if call.op == opCall {
		return int32(call.index)
	}
	return e.typeNodes[call.index]
}

// traceExceptions finds the functions that may throw, and checks the indices of calls and tags.
func (m *module) traceExceptions(tags []uint32, first string) (*exceptionFlow, error) {
	for _, t := range tags {
		if int64(t) >= int64(len(m.types)) || !m.types[t].Equal(FuncType{Params: []ValueType{I32}}) {
			return nil, unsupported("uses exceptions that come from neither C++ nor longjmp: build without them")
		}
	}
	g := &callGraph{functions: len(m.functions)}
	e := &exceptionFlow{used: len(tags) > 0, tags: tags, caught: make([]bool, len(tags)), typeNodes: g.addTypes(m)}
	e.jumpTag, e.catches = noIndex, map[[2]uint32]bool{}
	for index, name := range functionNames(m.names) {
		if name == first && first != "" {
			e.first = min(index, uint32(len(m.functions)))
		}
	}
	if e.first == 0 && first != "" {
		return nil, unsupported("has no function called %s", first)
	}
	callers, throwers := make([][]int32, len(g.nodes)), make([][]int32, len(tags))
	indices := [...]int{opCatch: len(tags), opThrow: len(tags), opCall: len(m.functions), opCallIndirect: len(m.types)}
	var in instruction
	for i := range m.bodies {
		function, r := int32(m.importedFunctions+i), m.bodies[i].reader(m.bytes)
		for r.more() {
			previous := in.op
			in.decodeWithExceptions(&r)
			switch {
			case in.op == opTry:
				e.used = true
			case in.op != opCatch && in.op != opThrow && in.op != opCall && in.op != opCallIndirect:
			case int64(in.index) >= int64(indices[in.op]):
				r.invalid("index %d is out of range", in.index)
			case in.op == opCatch:
				e.caught[in.index], e.catches[[2]uint32{uint32(function), in.index}] = true, true
			case in.op == opThrow:
				throwers[in.index] = append(throwers[in.index], function)
				if previous == opI32Const {
					e.jumpTag = in.index
				}
			default:
				callers[e.callee(&in)] = append(callers[e.callee(&in)], function)
			}
		}
		if r.err != nil {
			return nil, r.err
		}
		if m.taken != nil && m.taken[function] {
			callers[function] = append(callers[function], e.typeNodes[m.functions[function]])
		}
	}
	e.spread(throwers, callers)
	return e, nil
}

// spread marks the functions that throw a caught tag, and everything that calls them. Handlers are assumed to rethrow.
// So is every catch_all, which clang uses only to run destructors.
func (e *exceptionFlow) spread(throwers, callers [][]int32) {
	var pending []int32
	for tag, caught := range e.caught {
		if caught {
			pending = append(pending, throwers[tag]...)
		}
	}
	e.throws = make([]bool, len(callers))
	for i := 0; i < len(pending); i++ {
		if node := pending[i]; !e.throws[node] {
			e.throws[node] = true
			if e.escapes(uint32(node)) {
				pending = append(pending, callers[node]...)
			}
		}
	}
}
