package wasm

// functionWriter rewrites one function after the other. The code that it adds keeps the count in a local and brings the
// exported global up to date where somebody may look at it; see the package comment.
//
// A function's instructions are wrapped in a block: a branch to its end is the way of a program that is over its limit
// or its stack.
//
//	block
//	  ...        the segments, each behind the code that charges for it
//	  return
//	end
//	...          the globals are brought up to date
//	unreachable
type functionWriter struct {
	emitter
	m     *module
	roles []role

	interruptible bool  // see Instrument
	ticks         []int // of this function: where they stand in out
	hints         hints

	role         // of this function
	fixes []fix  // those that come
	at    uint32 // the instruction, by its number
	dead  deadCode
	depth int // blocks of the function that are open

	// The locals of this function that are the meter's.
	count   uint32 // the work that was done, as far as this function knows it
	level   uint32 // what this function leaves of the stack's budget
	scratch uint32 // the first of those that scratchTypes lists
	used    bool   // they are used

	// The segment: instructions that were read and not written yet.
	segment   emitter
	last      int // where its last instruction begins
	cost      int64
	stale     bool // at its start, only the global is right and not the local
	check     bool // at its start, the limit is compared
	inside    int  // depth there
	entering  bool // it is the function's first
	emptyLoop bool // it begins a loop that takes and leaves nothing
}

// Locals for values on their way, by their place behind scratch.
const (
	scratchLength = iota
	scratchAdded
	scratchF32
	scratchF64
	scratchV128
	scratchInfinities // and the quiet bits: of lanes of 32 bits, and of 64 bits
)

var scratchTypes = [...]ValueType{I32, I32, F32, F64, V128, V128, V128, V128, V128}

// writeCode is the code section with the meter built in.
func (w *functionWriter) writeCode(fixes [][]fix) ([]byte, error) {
	m, roles := w.m, w.roles
	n := uint32(len(m.bodies))
	m.entered(roles, func(uint32) { n++ })
	code := appendU32(make([]byte, 0, m.codeBytes+m.codeBytes/2), n)
	var locals []byte
	for i := range m.bodies {
		function := m.importedFunctions + i
		w.function(i, fixes[i])
		locals = w.appendLocals(locals[:0], m.bodies[i].locals)
		size := len(locals) + len(w.out)
		if size > maxRewrittenBody || len(code)+size > maxRewritten {
			return nil, tooLarge("function %d is %d bytes long with metering code, but the limits are %d bytes per function and %d bytes in total: split the function",
				function, size, maxRewrittenBody, maxRewritten)
		}
		w.hints.add(function, len(locals), w.ticks)
		code = appendU32(code, uint32(size))
		code = append(append(code, locals...), w.out...)
	}
	return m.writeEntries(code, roles), nil
}

// appendLocalGroups begins a function's list of locals. The caller appends the given number of further groups.
func appendLocalGroups(b []byte, groups []localGroup, further int) []byte {
	b = appendU32(b, uint32(len(groups)+further))
	for _, g := range groups {
		b = append(appendU32(b, g.count), byte(g.typ))
	}
	return b
}

func (w *functionWriter) appendLocals(b []byte, groups []localGroup) []byte {
	further := 1
	if w.used {
		further += len(scratchTypes)
	}
	b = append(appendLocalGroups(b, groups, further), 2, byte(I64))
	if w.used {
		for _, typ := range scratchTypes {
			b = append(b, 1, byte(typ))
		}
	}
	return b
}

func (w *functionWriter) function(i int, fixes []fix) {
	b := &w.m.bodies[i]
	function := w.m.importedFunctions + i
	w.role, w.fixes, w.at, w.dead, w.depth = w.roles[function], fixes, 0, 0, 0
	w.count = uint32(len(w.m.typeOf(function).Params)) + b.count
	w.level, w.scratch, w.used = w.count+1, w.count+2, len(fixes) > 0
	w.out, w.ticks = append(w.out[:0], byte(opBlock), 0x40), w.ticks[:0]
	w.begin(true, w.limited)
	w.entering = true
	w.takeFrame()
	w.keepConstants()
	var in instruction
	r := b.reader(w.m.bytes)
	for ; r.at < r.end; w.at++ {
		in.decode(&r)
		switch {
		case w.dead.skips(in.op):
		case r.at < r.end && w.isRound(&in, r.module[r.at]):
			w.cost += weigh(in.op)
			w.writeRounds()
		default:
			w.step(&in)
		}
	}
}

// step takes an instruction into the segment, and ends that where control flow parts or meets, or at calls.
func (w *functionWriter) step(in *instruction) {
	w.cost += weigh(in.op)
	switch in.op {
	case opBlock:
		w.add(in)
		w.depth++
	case opLoop, opIf:
		w.add(in)
		w.depth++
		w.finish(useLocal)
		w.check = in.op == opLoop
		w.emptyLoop = w.check && in.index == blockEmpty
	case opElse, opEnd:
		w.end(in.op)
	case opBr, opBrIf, opBrTable:
		leaves := relabel(in, w.depth)
		w.add(in)
		w.finish(useLocal | leaves)
		if in.op != opBrIf {
			w.dead = 1
		}
	case opReturn, opUnreachable:
		w.add(in)
		w.finish(useGlobal)
		w.dead = 1
	case opCall, opCallIndirect:
		w.call(in)
	case opMemoryInit, opMemoryCopy, opMemoryFill:
		w.chargeLength(in, byteShift)
	case opTableInit, opTableCopy, opTableFill:
		w.chargeLength(in, 0)
	case opMemoryGrow:
		w.chargeGrowth(in, pageWeight)
	case opTableGrow:
		w.chargeGrowth(in, 1)
	default:
		w.add(in)
	}
}

// add takes an instruction into the segment, and the replacement of NaNs in what it leaves.
func (w *functionWriter) add(in *instruction) {
	w.last = len(w.segment.out)
	w.segment.out = in.encode(w.segment.out)
	if len(w.fixes) > 0 && w.fixes[0].at == w.at {
		w.segment.replaceNaNs(&w.fixes[0], w.scratch)
		w.fixes = w.fixes[1:]
	}
}

// end closes a part of a block, or the function and the block around it.
func (w *functionWriter) end(op opcode) {
	switch {
	case w.dead > 0: // nothing comes here
		w.dead = 0
		w.begin(false, false)
	case w.depth > 0:
		w.finish(useLocal)
	default:
		w.finish(useGlobal)
	}
	if w.depth > 0 {
		w.emit(op)
		if op == opEnd {
			w.depth--
		}
		return
	}
	w.emit(opReturn)
	w.emit(opEnd)
	w.emitIndex(opLocalGet, w.count)
	w.emitIndex(opGlobalSet, w.m.countGlobal())
	if w.nests {
		w.emitIndex(opLocalGet, w.level)
		w.emitIndex(opGlobalSet, w.m.stackGlobal())
	}
	w.emit(opUnreachable)
	w.emit(opEnd)
}

func (w *functionWriter) call(in *instruction) {
	if w.nests && (in.op == opCallIndirect || w.roles[in.index].nests) {
		w.segment.emitIndex(opLocalGet, w.level)
		w.segment.emitIndex(opGlobalSet, w.m.stackGlobal())
	}
	w.add(in)
	w.finish(useGlobal)
	w.stale = true
}

// relabel has branches out of the function leave the block around it, too, and reports useGlobal for them.
func relabel(in *instruction, depth int) (leaves use) {
	move := func(label *uint32) {
		if int(*label) == depth {
			*label++
			leaves = useGlobal
		}
	}
	if in.op != opBrTable {
		move(&in.index)
		return leaves
	}
	for i := range in.labels {
		move(&in.labels[i])
	}
	return leaves
}

// Loops of few instructions and no branch but the one to their head are written as four rounds, of which only the first
// compares the limit: in them the comparison would take as long as the program's own work.
//
//	loop
//	  block
//	    (charge, compare) ... br_if 0    the condition is turned round
//	    (charge) ... br_if 0
//	    (charge) ... br_if 0
//	    (charge) ... br_if 1
//	  end
//	end
const (
	rounds       = 4
	maxRoundSize = 64 // in bytes, as it is written
)

// isRound reports whether the segment, with this instruction behind it, is a whole loop. The loop's end must follow: so
// the stack is empty there but for what lies below the loop.
func (w *functionWriter) isRound(in *instruction, next byte) bool {
	return in.op == opBrIf && in.index == 0 && opcode(next) == opEnd && w.emptyLoop && w.depth == w.inside &&
		len(w.segment.out) <= maxRoundSize
}

func (w *functionWriter) writeRounds() {
	w.out = append(w.out, byte(opBlock), 0x40)
	w.inside++
	for range rounds - 1 {
		w.charge(useLocal)
		w.check = false
		w.out = append(w.out, w.segment.out[:w.last]...)
		w.out = appendInverse(w.out, w.segment.out[w.last:])
		w.emitIndex(opBrIf, 0)
	}
	w.charge(useLocal)
	w.out = append(w.out, w.segment.out...)
	w.emitIndex(opBrIf, 1)
	w.emit(opEnd)
	w.begin(false, false)
}

// appendInverse appends an instruction that leaves a condition so that it leaves the opposite.
func appendInverse(b, condition []byte) []byte {
	if len(condition) == 1 {
		if condition[0] == byte(opI32Eqz) {
			return b
		}
		for _, first := range [...]byte{0x46, 0x51} { // comparisons of i32, of i64
			if i := int(condition[0]) - int(first); i >= 0 && i < len(inverses) {
				return append(b, first+inverses[i])
			}
		}
	}
	return append(append(b, condition...), byte(opI32Eqz))
}

// inverses has for eq, ne, lt_s, lt_u, gt_s, gt_u, le_s, le_u, ge_s and ge_u which of them says the opposite.
var inverses = [...]byte{1, 0, 8, 9, 6, 7, 4, 5, 2, 3}
