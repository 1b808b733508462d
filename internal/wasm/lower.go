package wasm

import "slices"

const opI32Load opcode = 0x28

// uncaughtOffset is the place in a payload of the function that reports an uncaught exception.
const uncaughtOffset = 8

// lowerer writes the code for LowerExceptions. It turns "try A catch T B end" into:
//
//	block
//	  block A br 1 end            the landing block, which a throw in A leaves
//	  move the globals to locals
//	  if (tag is T) B br 1 end
//	  rethrow
//	end
//
// The body of a function that may throw gets a landing block too, after which the function returns zeros.
type lowerer struct {
	emitter
	*exceptionFlow
	m *module

	setsJump bool // the function calls setjmp
	open     []scope
	depth    uint32 // the number of open blocks in the output
	locals   uint32 // the function's locals, including parameters and those added
}

// scope is an open block of the input.
type scope struct {
	op      opcode // that began its current part
	label   uint32 // the depth of its block in the output
	landing uint32 // the depth of the block that a throw from here leaves
	free    uint32 // the first unused local; in a handler, the two before it hold the tag and the payload
}

// tagGlobal holds the tag of the exception in flight plus one, or zero.
func (l *lowerer) tagGlobal() uint32 { return uint32(len(l.m.globals)) }

func (l *lowerer) payloadGlobal() uint32 { return l.tagGlobal() + 1 }

func (l *lowerer) module() ([]byte, error) {
	m := l.m
	var code vector
	for i := range m.bodies {
		body, err := l.function(i)
		if err != nil {
			return nil, err
		}
		code.addBody(body)
	}
	exports, functions := slices.Clone(m.exports), slices.Clone(m.functions)
	for i, e := range exports {
		if e.Kind == KindFunction && l.escapes(e.Index) {
			exports[i].Index, functions = uint32(len(functions)), append(functions, functions[e.Index])
			l.entry(e)
			code.addBody(l.out)
		}
	}
	declarations := appendU32(nil, code.count)
	for _, typ := range functions[m.importedFunctions:] {
		declarations = appendU32(declarations, typ)
	}
	globals, _ := m.content(sectionGlobal)
	variable := []byte{byte(I32), 1, byte(opI32Const), 0, byte(opEnd)}
	return m.withSections(map[byte][]byte{
		sectionFunction: declarations,
		sectionGlobal:   slices.Concat(appendEntries(globals, 2), variable, variable),
		sectionExport:   encodeExports(exports),
		sectionCode:     code.bytes(),
	}), nil
}

// withSections returns the module without custom sections, and with some sections added or replaced.
func (m *module) withSections(changed map[byte][]byte) []byte {
	out := slices.Clone(m.bytes[:8])
	for place := 1; place < len(sectionOrder); place++ {
		id := byte(slices.Index(sectionOrder[:], uint8(place)))
		content, present := changed[id]
		if !present {
			content, present = m.content(id)
		}
		if present {
			out = appendSection(out, id, content)
		}
	}
	return out
}

// entry writes a wrapper for an exported function, so that the host never takes an exception for a result.
func (l *lowerer) entry(e Export) {
	l.out = append(l.out[:0], 0) // no locals
	for i := range e.Func.Params {
		l.emitIndex(opLocalGet, uint32(i))
	}
	l.emitIndex(opCall, e.Index)
	l.emitIndex(opGlobalGet, l.tagGlobal())
	l.begin(opIf)
	l.reportUncaught()
	l.end()
	l.emit(opEnd)
}

func (l *lowerer) reportUncaught() {
	l.setTag(0)
	l.emitIndex(opGlobalGet, l.payloadGlobal())
	l.emitIndex(opGlobalGet, l.payloadGlobal())
	l.write(instruction{op: opI32Load, second: uncaughtOffset})
	l.write(instruction{op: opCallIndirect, index: l.tags[0]})
	l.emit(opUnreachable)
}

func (l *lowerer) function(i int) ([]byte, error) {
	b, function := &l.m.bodies[i], l.m.importedFunctions+i
	typ := l.m.typeOf(function)
	declared := uint32(len(typ.Params)) + b.count
	l.out, l.depth, l.locals = l.out[:0], 1, declared
	l.setsJump = l.catches[[2]uint32{uint32(function), l.jumpTag}]
	if l.throws[function] {
		l.begin(opBlock)
	}
	l.open = append(l.open[:0], scope{landing: l.depth - 1, free: declared})
	var in instruction
	r := b.reader(l.m.bytes)
	for r.more() && len(l.open) > 0 {
		in.decodeWithExceptions(&r)
		if r.err == nil {
			l.step(&in, &r)
		}
	}
	r.finish("a function")
	if len(l.open) > 0 {
		r.invalid("a block has no end")
	}
	if l.throws[function] {
		l.emit(opReturn)
		l.end()
		if !l.escapes(uint32(function)) {
			l.reportUncaught()
		}
		for _, t := range typ.Results {
			l.write(zeroOf(t))
		}
	}
	l.emit(opEnd)
	groups := b.locals
	if l.locals > declared {
		groups = append(slices.Clone(groups), localGroup{l.locals - declared, I32})
	}
	return append(appendLocalGroups(nil, groups, 0), l.out...), r.err
}

func zeroOf(t ValueType) instruction {
	switch t {
	case I32:
		return instruction{op: opI32Const}
	case I64:
		return instruction{op: opI64Const}
	case F32:
		return instruction{op: opF32Const, bits: make([]byte, 4)}
	case F64:
		return instruction{op: opF64Const, bits: make([]byte, 8)}
	case V128:
		return instruction{op: opV128Const, bits: make([]byte, 16)}
	}
	return instruction{op: opRefNull, typ: t}
}

func (l *lowerer) step(in *instruction, r *reader) {
	top := l.scope(0, r)
	switch in.op {
	case opBlock, opLoop, opIf, opTry:
		l.enter(*in, top)
	case opCatch, opCatchAll:
		l.catch(in, r)
	case opEnd, opDelegate:
		l.leave(in, r)
	case opThrow:
		l.emitIndex(opGlobalSet, l.payloadGlobal())
		if !l.caught[in.index] {
			l.reportUncaught()
			return
		}
		l.setTag(in.index + 1)
		l.propagate(top)
	case opRethrow:
		l.restore(l.scope(in.index, r))
		l.propagate(top)
	case opBr, opBrIf:
		l.emitIndex(in.op, l.distance(l.scope(in.index, r).label))
	case opBrTable:
		for i, label := range in.labels {
			in.labels[i] = l.distance(l.scope(label, r).label)
		}
		l.write(*in)
	case opCall, opCallIndirect:
		l.write(*in)
		if l.escapes(uint32(l.callee(in))) {
			l.emitIndex(opGlobalGet, l.tagGlobal())
			l.emitIndex(opBrIf, l.distance(top.landing))
		}
	default:
		l.write(*in)
	}
}

func (l *lowerer) enter(in instruction, s scope) {
	s.op, s.label = in.op, l.depth
	if s.op == opTry {
		in.op = opBlock
	}
	l.write(in)
	l.depth++
	if s.op == opTry {
		s.landing = l.depth
		l.begin(opBlock)
	}
	l.open = append(l.open, s)
}

// catch begins a handler. The exception moves to locals, since the handler may throw and catch other exceptions.
func (l *lowerer) catch(in *instruction, r *reader) {
	s := &l.open[len(l.open)-1]
	if s.op != opTry && s.op != opCatch {
		r.invalid("a catch has no try")
		return
	}
	l.skipHandlers()
	if s.op == opTry {
		s.landing, s.free = l.scope(1, r).landing, s.free+2
		l.locals = max(l.locals, s.free)
		l.emitIndex(opGlobalGet, l.tagGlobal())
		l.emitIndex(opLocalSet, s.free-2)
		l.emitIndex(opGlobalGet, l.payloadGlobal())
		l.emitIndex(opLocalSet, s.free-1)
		l.setTag(0)
	}
	s.op = in.op
	if in.op == opCatchAll {
		l.skipCleanup(*s)
		l.begin(opBlock)
		return
	}
	l.beginIfTag(*s, in.index)
	l.emitIndex(opLocalGet, s.free-1)
}

func (l *lowerer) beginIfTag(handler scope, tag uint32) {
	l.emitIndex(opLocalGet, handler.free-2)
	l.emitI32(tag + 1)
	l.emit(opI32Eq)
	l.begin(opIf)
}

// skipCleanup keeps a longjmp out of a catch_all, which would destroy objects that are still in use after the jump. In a
// function that calls setjmp, the way back leads through that very code, so the program has to end.
func (l *lowerer) skipCleanup(handler scope) {
	if l.jumpTag == noIndex || !l.caught[l.jumpTag] {
		return
	}
	l.beginIfTag(handler, l.jumpTag)
	if l.setsJump {
		l.reportUncaught()
	} else {
		l.restore(handler)
		l.propagate(l.open[0])
	}
	l.end()
}

func (l *lowerer) leave(in *instruction, r *reader) {
	s := l.scope(0, r)
	l.open = l.open[:len(l.open)-1]
	switch {
	case len(l.open) == 0:
		return
	case in.op == opDelegate:
		l.skipHandlers()
		l.propagate(l.scope(in.index, r))
	case s.op == opTry:
		l.skipHandlers()
		l.propagate(l.scope(0, r))
	case s.op == opCatch:
		l.skipHandlers()
		l.restore(s)
		l.propagate(s)
	case s.op == opCatchAll:
		l.skipHandlers()
		l.emit(opUnreachable)
	}
	l.end()
}

// skipHandlers ends a try's body or one of its handlers, with a branch to the end of the try.
func (l *lowerer) skipHandlers() {
	l.emitIndex(opBr, 1)
	l.end()
}

// restore puts a handler's exception back in flight.
func (l *lowerer) restore(handler scope) {
	l.emitIndex(opLocalGet, handler.free-2)
	l.emitIndex(opGlobalSet, l.tagGlobal())
	l.emitIndex(opLocalGet, handler.free-1)
	l.emitIndex(opGlobalSet, l.payloadGlobal())
}

// propagate sends the exception in flight to the landing of a scope.
func (l *lowerer) propagate(from scope) {
	if from.landing == 0 { // nothing in this function throws
		l.emit(opUnreachable)
		return
	}
	l.emitIndex(opBr, l.distance(from.landing))
}

// scope returns the block that a label of the input refers to.
func (l *lowerer) scope(label uint32, r *reader) scope {
	if int64(label) >= int64(len(l.open)) {
		r.invalid("label %d is out of range", label)
		return scope{}
	}
	return l.open[len(l.open)-1-int(label)]
}

// distance returns the label by which the output can now branch to its block at a depth.
func (l *lowerer) distance(depth uint32) uint32 { return l.depth - 1 - depth }

func (l *lowerer) setTag(value uint32) {
	l.emitI32(value)
	l.emitIndex(opGlobalSet, l.tagGlobal())
}

func (l *lowerer) begin(op opcode) {
	l.write(instruction{op: op, index: blockEmpty})
	l.depth++
}

func (l *lowerer) end() {
	l.emit(opEnd)
	l.depth--
}
