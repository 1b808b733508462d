// Package wasm reads, checks and rewrites WebAssembly modules, so that a program counts its own work, stops at a limit,
// and does the same on every engine.
//
// It is pure: every function is a function of its arguments alone. It does no I/O, starts no goroutine, keeps no state,
// and never runs a module. It takes any bytes: it does not panic, and what it allocates is in proportion to their
// number, whatever they claim.
//
//   - Inspect says what a module is made of.
//   - Check decides whether volunteers can run it, and says what to change.
//   - Strip drops what only tools read.
//   - LowerExceptions replaces exceptions with ordinary code.
//   - Rewrite builds a meter into it.
//   - Tune replaces instructions for which wasmtime makes slow code.
//   - Partition lets an engine compile only the code that runs, guided by a Profile.
//   - SplitData and StripCode take out what an engine need not read at each start.
//
// Check and Rewrite validate a module completely, by the rules of WebAssembly
// 2.0 (bulk memory, references, several results, 128-bit vectors, sign
// extension, saturating conversions) with at most one memory. So a module that
// is not valid never reaches an engine, and no index that was out of range
// before can reach what Rewrite adds.
//
// # The meter
//
// A rewritten module exports two mutable globals of type i64, unsigned: CountExport and LimitExport. Both are zero at
// first. A host
//
//  1. instantiates the module, without letting the engine call StartExport,
//  2. sets LimitExport to a limit below 1<<63,
//  3. calls StartExport,
//  4. reads CountExport, however the call ended.
//
// If the count is greater than the limit, then the limit was reached, and this is how the program ended, whatever else
// the engine reports: as a rule it is the trap unreachable. If it is not greater, the program ended by itself.
//
// StackExport tells whether the program nested its calls too deeply. Its own mutable globals are exported by the names
// that GlobalExport gives them: with these, its memory and the count, a program can be saved between two calls and go
// on elsewhere.
//
// The meter has numbered versions, and a version that was released never changes: not what it counts, nor when it stops
// a program, nor the bytes that Rewrite returns. Whatever makes counts differ becomes a new version.
//
// # What is counted
//
// Instructions have weights that follow the time which they take; the table weights lists them. Those that only give
// structure are free, and so are constants and reading and writing locals. To this are added, for
//
//   - memory.fill, memory.copy and memory.init on n bytes: n/8, rounded down,
//   - table.fill, table.copy and table.init on n elements: n,
//   - memory.grow by n pages: 8192·n if it succeeds, and nothing if it fails,
//   - table.grow by n elements: n if it succeeds, and nothing if it fails.
//
// So 8 bytes that are moved or cleared at once cost as much as adding two numbers. What happens before StartExport is
// called, such as filling memory from data segments, costs nothing: Check bounds it.
//
// When a program ends by returning from StartExport, in a host function such as proc_exit, by the instruction
// unreachable, or by a trap of call_indirect, the count is exactly the sum of this over the instructions that were
// executed, the last one included.
//
// # Calls of the system
//
// What a call of the system does is counted by the host, which adds it to CountExport before it does it, and the
// program goes on from there. CallWeights has the numbers. They add up to
//
//   - 512 for each call, whether it succeeds or fails,
//   - 32 for each thing of a list that the call goes through: a piece of memory
//     to read into or write from, an argument, a subscription, a slash in a
//     path, an entry of a folder that is listed or moved. Where a listing begins,
//     n entries are put in order, and that counts as n times the binary digits
//     of n,
//   - 4 for each random byte, and for each byte of a path or of a listed name,
//   - 1 for 8 bytes that are read, written or copied, rounded down,
//   - 1 for 64 bytes by which a file becomes longer.
//
// The host compares the limit each time that it adds something. Each call of StepExport costs 2,048, and what beginning
// again from a checkpoint costs is for package sandbox to say.
//
// # When it is counted
//
// A function is cut into segments that are executed from front to back. A segment begins
//
//   - with the function's first instruction,
//   - behind every loop, if, else, end, br, br_if, br_table, return,
//     unreachable, call and call_indirect,
//   - behind the eight instructions above that have a length,
//
// and ends where the next one begins; else and end stand between segments, and code that no branch leads to is left
// out. Entering a segment counts the costs of all its instructions at once. The length of a fill, copy or init is
// counted when its operands are known and before it is executed; that of a grow after it succeeded.
//
// The limit is compared with the total count, as unsigned numbers, and a count that is greater ends the program there
// by unreachable. Fills, copies and inits compare it always, and so do loops, but for those that consist of one segment
// that takes at most 64 bytes and ends with a br_if to the loop's head: they compare it when they are entered, and then
// in each fourth round. A function compares it after entering its first segment only if it is exported, counts its
// frame, or can do more than 1,000 with all that it calls before another comparison. So every loop and every recursion
// ends, at the same instruction on every engine; and a program goes past its limit by no more than what lies between
// two comparisons.
//
// A function keeps the count in a local. CountExport is brought up to date when a segment is entered that ends with
// call, call_indirect, return, unreachable, the end of the function, or a branch that may leave the function; when the
// length of a fill, copy or init is counted; and when the limit or the stack ends the program. When another trap ends
// it, such as a division by zero, CountExport tells the last of these, which is the same on every engine: the loops
// that the last function had gone through since are missing.
//
// # The stack
//
// A program ends at the same call on every engine if its calls nest too deeply: by unreachable, with StackExport below
// zero. All frames together may take 2 MiB. A frame takes 64 bytes, 8 for each parameter, local and value on the
// operand stack where that is highest, 8 more for each parameter and local of type v128, and one for each 16 of the
// function's code.
//
// Only functions that can be on the stack more than once count their frames: those that can call themselves, directly
// or through others, where an indirect call may go to every function of its type that has a place in an element
// segment, a global or a ref.func. The frames of all others that can be on the stack together take at most 64 KiB;
// functions above those count, too. So an engine needs room for 2 MiB and 64 KiB of frames as they are counted here.
// Where its own are larger, and its stack ends first, then that is a failure of the engine and no end of the program.
//
// Each call of the host begins with the whole stack, however the last one ended.
//
// # NaNs
//
// The program does what it would do if each arithmetic instruction that gives a NaN gave the canonical one, with its
// sign clear: 0x7fc00000, or 0x7ff8000000000000. Arithmetic instructions are those whose result the WebAssembly
// specification leaves open then: add, sub, mul, div, min, max, sqrt, ceil, floor, trunc, nearest, promotion and
// demotion, of scalars and of vectors. All others move bits: a NaN that was loaded, is a constant, or was made of an
// integer keeps its own, and neg, abs and copysign change its sign.
//
// Where the bits cannot be seen they may be others. See facts for how that is found out.
package wasm

// Section numbers of the binary format.
const (
	sectionCustom    = 0
	sectionType      = 1
	sectionImport    = 2
	sectionFunction  = 3
	sectionTable     = 4
	sectionMemory    = 5
	sectionGlobal    = 6
	sectionExport    = 7
	sectionStart     = 8
	sectionElement   = 9
	sectionCode      = 10
	sectionData      = 11
	sectionDataCount = 12
	sectionTag       = 13
)

// sectionOrder gives the place of each section in a module; the data count comes before the code.
var sectionOrder = [...]uint8{
	sectionType: 1, sectionImport: 2, sectionFunction: 3, sectionTable: 4, sectionMemory: 5, sectionGlobal: 6, sectionExport: 7,
	sectionStart: 8, sectionElement: 9, sectionDataCount: 10, sectionCode: 11, sectionData: 12,
}

// section is one section that is not custom, where it lies in the module.
type section struct {
	id       byte
	from, to int
}

// module is a module as it was read. It refers to the bytes that it was read from.
type module struct {
	bytes    []byte
	sections []section
	custom   []string // the names of custom sections
	names    reader   // of the name section, which nothing has checked
	profile  Profile

	types     []FuncType
	imports   []Import
	functions []uint32 // the type of each function, imported ones first
	tables    []table  // imported ones first
	memories  []Limits
	globals   []global // imported ones first
	exports   []Export
	start     int           // the function of the start section, or -1
	elements  []ValueType   // by segment
	filling   int           // elements in them
	dynamic   bool          // an element segment is passive, or holds expressions
	segments  int           // data segments
	active    []dataSegment // those of them that are in memory from the start
	dataBytes int           // in them
	dataEnd   int64         // where the last data lies that is in memory from the start, or 0
	misplaced string        // what lies outside of the module's own memory or tables; "": nothing
	dataCount int           // what the data count section says, or -1
	bodies    []body
	declared  []bool // functions that ref.func may name
	taken     []bool // functions that code may have references to
	codeBytes int
	grown     [maxTables]bool // tables that code grows, once it was validated
	changes   bool            // code holds a lasting instruction, once it was validated
	whole     bool            // code holds an indivisible instruction, once it was validated

	importedFunctions, importedGlobals int
}

type table struct {
	of     ValueType
	limits Limits
}

type global struct {
	typ     ValueType
	mutable bool
	value   uint32 // at the start, of an i32 with a constant of its own
}

// body is one function's code: the number of its locals without parameters, and where its instructions lie.
type body struct {
	locals   []localGroup
	count    uint32
	from, to int
}

type localGroup struct {
	count uint32
	typ   ValueType
}

// read takes a module apart and checks all of it but the instructions of its functions.
func read(b []byte) (*module, error) {
	if err := checkHeader(b); err != nil {
		return nil, err
	}
	m := &module{bytes: b, start: -1, dataCount: -1}
	r := &reader{module: b, at: 8, end: len(b)}
	last := uint8(0)
	for r.more() {
		id := r.byte()
		s := r.part(r.size("a section"))
		if r.err != nil {
			break
		}
		if id == sectionCustom {
			m.readCustom(&s)
		} else {
			if id >= sectionTag {
				s.fail(refuseSection(id, s.at))
			} else if sectionOrder[id] <= last {
				s.invalid("section %d is duplicated or out of order", id)
			} else {
				last = sectionOrder[id]
			}
			m.sections = append(m.sections, section{id, s.at, s.end})
			m.readSection(id, &s)
			s.finish("a section")
		}
		if s.err != nil {
			return nil, s.err
		}
	}
	if r.err != nil {
		return nil, r.err
	}
	return m, m.checkWhole()
}

func refuseSection(id byte, at int) error {
	if id == sectionTag {
		return unsupported("uses exceptions (a tag section): build it with sheaf c++, or with -fno-exceptions")
	}
	return invalid(at, "unknown section %d", id)
}

func (m *module) readSection(id byte, r *reader) {
	switch id {
	case sectionType:
		m.readTypes(r)
	case sectionImport:
		m.readImports(r)
	case sectionFunction:
		m.readFunctions(r)
	case sectionTable:
		for range r.count("tables", maxTables) {
			m.tables = append(m.tables, r.table())
		}
	case sectionMemory:
		for range r.count("memories", maxTables) {
			m.memories = append(m.memories, r.memory())
		}
	case sectionGlobal:
		m.readGlobals(r)
	case sectionExport:
		m.readExports(r)
	case sectionStart:
		m.start = int(r.u32())
	case sectionElement:
		m.readElements(r)
	case sectionDataCount:
		m.dataCount = int(r.u32())
	case sectionCode:
		m.readCode(r)
	case sectionData:
		m.readData(r)
	}
}

// readCustom notes a custom section. What is in it is nobody's business but that of tools.
func (m *module) readCustom(r *reader) {
	name := r.name()
	if name == profileSection && r.err == nil {
		m.profile = r.module[r.at:r.end]
		return
	}
	if len(m.custom) == maxCustom {
		r.fail(tooLarge("it has more than %d custom sections: strip the module", maxCustom))
	}
	m.custom = append(m.custom, name)
	if name == "name" {
		m.names = *r
	}
}

// checkWhole checks what only all sections together can tell.
func (m *module) checkWhole() error {
	end := len(m.bytes)
	if n := len(m.functions) - m.importedFunctions; n != len(m.bodies) {
		return invalid(end, "it declares %d functions but has code for %d", n, len(m.bodies))
	}
	if m.dataCount >= 0 && m.dataCount != m.segments {
		return invalid(end, "it declares %d data segments but has %d", m.dataCount, m.segments)
	}
	if len(m.memories) > 1 {
		return errMultiMemory
	}
	for _, f := range m.functions {
		if int(f) >= len(m.types) {
			return invalid(end, "a function uses type index %d, but there are only %d types", f, len(m.types))
		}
	}
	if m.start >= 0 {
		if m.start >= len(m.functions) {
			return invalid(end, "the start function has index %d, but there are only %d functions", m.start, len(m.functions))
		}
		if t := m.typeOf(m.start); len(t.Params)+len(t.Results) != 0 {
			return invalid(end, "the start function has the invalid signature %s", t)
		}
	}
	return nil
}

// typeOf is the signature of a function.
func (m *module) typeOf(function int) FuncType { return m.types[m.functions[function]] }
