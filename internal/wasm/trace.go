package wasm

import (
	"math"
	"slices"
)

// tracer follows what the values of a function may be, without running it: where NaNs must be replaced, whom it calls,
// and how much it has on the stack. The module must be valid. Code that is never reached is left out.
type tracer struct {
	m *module

	at     int // the instruction, by its number in the function
	dead   deadCode
	stack  []operand
	frames []tracedFrame
	locals []facts     // of the function's locals, here and now
	types  []ValueType // of the same

	// What is known before the function is gone through once more.
	heads  []facts // for each loop, of all locals, where the loop begins
	loops  int
	kept   map[uint32]bool // locals that always hold exact values
	all    bool            // all locals do: the function is too large for more
	again  bool
	effort int // so far, in facts that were joined
	most   int // effort that the function's size allows

	// What was found.
	fixes  []fix
	calls  []int32 // see callGraph
	height int     // the most values on the stack
	work   int64   // what its instructions cost, without calls and lengths
}

// operand is a value on the stack.
type operand struct {
	facts facts
	typ   ValueType
	from  int    // the instruction that left it
	local uint32 // that it was taken from, where facts offer no replacement
}

// tracedFrame is a block that is open. Slices are used again for later blocks.
type tracedFrame struct {
	op      opcode
	height  int         // of the stack below it
	starts  []ValueType // what it takes
	ends    []ValueType // what it leaves
	loop    int         // where its facts are in heads
	other   []facts     // of locals, where an else begins
	exit    []facts     // of locals behind the block, once reached
	reached bool
}

// deadCode counts the blocks that are open, from the innermost one that ended early; 0 is code that can be reached.
type deadCode int

// skips reports whether op is never reached. The caller resets d at the else or end of the dead block itself.
func (d *deadCode) skips(op opcode) bool {
	if *d == 0 {
		return false
	}
	switch op {
	case opBlock, opLoop, opIf:
		*d++
	case opElse:
		return *d > 1
	case opEnd:
		if *d == 1 {
			return false
		}
		*d--
	}
	return true
}

// function traces a body until nothing new is found out: in nearly all functions once or twice.
func (t *tracer) function(i int) {
	b := &t.m.bodies[i]
	function := t.m.typeOf(t.m.importedFunctions + i)
	t.heads, t.effort, t.all = t.heads[:0], 0, !t.listTypes(&function, b)
	clear(t.kept)
	t.most = 1<<12 + 16*(b.to-b.from)
	for t.again = true; t.again; {
		t.again = false
		t.begin(&function, b)
		t.effort += b.to - b.from
		var in instruction
		r := b.reader(t.m.bytes)
		for ; r.at < r.end && !t.exhausted(); t.at++ {
			in.decode(&r)
			if !t.dead.skips(in.op) {
				t.step(&in)
			}
		}
		if t.exhausted() {
			t.all, t.again = true, true
		}
	}
}

// exhausted reports whether following locals has become too much work for the size of the function.
func (t *tracer) exhausted() bool { return !t.all && t.effort > t.most }

func (t *tracer) begin(function *FuncType, b *body) {
	t.at, t.dead, t.loops = 0, 0, 0
	t.stack, t.frames, t.locals = t.stack[:0], t.frames[:0], t.locals[:0]
	t.fixes, t.calls, t.height, t.work = t.fixes[:0], t.calls[:0], 0, 0
	if !t.all {
		for range function.Params {
			t.locals = append(t.locals, known)
		}
		for range b.count {
			t.locals = append(t.locals, everything)
		}
	}
	t.open(opBlock, nil, function.Results)
}

// listTypes notes the types of locals, and returns false if there is nothing to follow: no float, or too many.
func (t *tracer) listTypes(function *FuncType, b *body) (floats bool) {
	t.types = t.types[:0]
	if len(function.Params)+int(b.count) > b.to-b.from {
		return false
	}
	t.types = append(t.types, function.Params...)
	for _, g := range b.locals {
		for range g.count {
			t.types = append(t.types, g.typ)
		}
	}
	return slices.ContainsFunc(t.types, ValueType.float)
}

// control follows instructions of structure. What goes between blocks on the stack is exact.
func (t *tracer) control(in *instruction) {
	frame := &t.frames[len(t.frames)-1]
	switch in.op {
	case opIf:
		t.take(1)
		fallthrough
	case opBlock, opLoop:
		starts, ends := t.m.blockType(in)
		t.need(t.top(len(starts)), exact)
		t.open(in.op, starts, ends)
	case opElse:
		t.leave(frame)
		t.stack = t.stack[:frame.height]
		t.pushAll(frame.starts)
		frame.op = opElse
		copy(t.locals, frame.other)
	case opEnd:
		t.leave(frame)
		if frame.op == opIf {
			t.meet(frame, frame.other)
		}
		if frame.reached {
			copy(t.locals, frame.exit)
		}
		t.stack = t.stack[:frame.height]
		t.pushAll(frame.ends)
		t.frames = t.frames[:len(t.frames)-1]
	case opBrIf:
		t.take(1)
		t.branch(in.index)
	case opBr:
		t.branch(in.index)
		t.dead = 1
	case opBrTable:
		t.take(1)
		for _, label := range in.labels {
			if !t.exhausted() {
				t.branch(label)
			}
		}
		t.dead = 1
	case opReturn:
		t.need(t.top(len(t.frames[0].ends)), exact)
		t.dead = 1
	case opUnreachable:
		t.dead = 1
	}
}

// blockType is what a block takes and leaves.
func (m *module) blockType(in *instruction) (starts, ends []ValueType) {
	switch in.index {
	case blockEmpty:
		return nil, nil
	case blockResult:
		return nil, everyType[in.typ:][:1]
	}
	f := &m.types[in.index]
	return f.Params, f.Results
}

// everyType has each type in the place of its number, for lists of one.
var everyType = func() (list [256]ValueType) {
	for t := range list {
		list[t] = ValueType(t)
	}
	return list
}()

// open begins a block, whose parameters are on the stack.
func (t *tracer) open(op opcode, starts, ends []ValueType) {
	if n := len(t.frames); n == cap(t.frames) {
		t.frames = append(t.frames, tracedFrame{})
	} else {
		t.frames = t.frames[:n+1] // with the slices of the last block that was here
	}
	f := &t.frames[len(t.frames)-1]
	f.op, f.starts, f.ends, f.height, f.reached = op, starts, ends, len(t.stack)-len(starts), false
	switch op {
	case opLoop:
		f.loop = t.loops
		t.loops += len(t.locals)
		for len(t.heads) < t.loops {
			t.heads = append(t.heads, everything)
		}
		head := t.heads[f.loop:t.loops]
		join(head, t.locals)
		copy(t.locals, head)
		t.effort += len(t.locals)
	case opIf:
		f.other = append(f.other[:0], t.locals...)
		t.effort += len(t.locals)
	}
}

// leave goes on behind a block, from the end of one of its parts.
func (t *tracer) leave(frame *tracedFrame) {
	if t.dead > 0 {
		t.dead = 0
		return
	}
	t.need(t.top(len(frame.ends)), exact)
	t.meet(frame, t.locals)
}

// branch goes to a block's label.
func (t *tracer) branch(label uint32) {
	frame := &t.frames[len(t.frames)-1-int(label)]
	if frame.op != opLoop {
		t.need(t.top(len(frame.ends)), exact)
		t.meet(frame, t.locals)
		return
	}
	t.need(t.top(len(frame.starts)), exact)
	t.effort += len(t.locals)
	if join(t.heads[frame.loop:frame.loop+len(t.locals)], t.locals) {
		t.again = true
	}
}

// meet joins what is known of locals on one way out of a block with the ways before.
func (t *tracer) meet(frame *tracedFrame, locals []facts) {
	t.effort += len(locals)
	if !frame.reached {
		frame.exit, frame.reached = append(frame.exit[:0], locals...), true
		return
	}
	join(frame.exit, locals)
}

// join keeps the facts that hold for both, and reports whether some were lost.
func join(to, from []facts) (lost bool) {
	for i, f := range from {
		if to[i]&^f != 0 {
			to[i] &= f
			lost = true
		}
	}
	return lost
}

// step follows one instruction that can be reached.
func (t *tracer) step(in *instruction) {
	t.work += weigh(in.op)
	if shape := in.op.shape(); shape.typed {
		left := t.compute(in, t.take(len(shape.pops)))
		if len(shape.pushes) > 0 {
			t.push(shape.pushes[0], left)
		}
		return
	}
	switch in.op {
	case opBlock, opLoop, opIf, opElse, opEnd, opBr, opBrIf, opBrTable, opReturn, opUnreachable:
		t.control(in)
	case opCall, opCallIndirect:
		t.call(in)
	case opLocalGet, opLocalSet, opLocalTee:
		t.local(in)
	case opDrop:
		t.take(1)
	case opSelect, opSelectTyped:
		values := t.take(3)[:2]
		t.push(values[0].typ, t.join(values, false))
	case opGlobalGet:
		t.push(t.m.globals[in.index].typ, known)
	case opGlobalSet:
		t.need(t.take(1), exact)
	default:
		t.reference(in)
	}
}

// reference follows an instruction on references or tables.
func (t *tracer) reference(in *instruction) {
	switch in.op {
	case opRefNull:
		t.push(in.typ, known)
	case opRefFunc:
		t.m.take(in.index)
		t.push(FuncRef, known)
	case opRefIsNull:
		t.take(1)
		t.push(I32, known)
	case opTableGet:
		t.take(1)
		t.push(t.m.tables[in.index].of, known)
	case opTableSet:
		t.take(2)
	case opTableSize:
		t.push(I32, known)
	case opTableGrow:
		t.take(2)
		t.push(I32, known)
	case opTableFill:
		t.take(3)
	}
}

// noLocal is no local's index.
const noLocal = math.MaxUint32

func (t *tracer) push(typ ValueType, f facts) {
	t.stack = append(t.stack, operand{facts: f, typ: typ, from: t.at, local: noLocal})
	t.height = max(t.height, len(t.stack))
}

func (t *tracer) pushAll(types []ValueType) {
	for _, typ := range types {
		t.push(typ, known)
	}
}

// take removes operands from the stack. They are good until the next push.
func (t *tracer) take(n int) []operand {
	t.stack = t.stack[:len(t.stack)-n]
	return t.stack[len(t.stack) : len(t.stack)+n]
}

func (t *tracer) top(n int) []operand { return t.stack[len(t.stack)-n:] }

// need makes sure of a fact: NaNs in values that lack it are replaced where they were made. It returns operands.
func (t *tracer) need(operands []operand, fact facts) []operand {
	for i := range operands {
		o := &operands[i]
		if o.facts&fact != 0 {
			continue
		}
		f := fix{at: uint32(o.from), typ: o.typ, wide: o.facts&(plain64|minus64) != 0, minus: o.facts&(plain32|plain64) == 0}
		switch {
		case o.facts&(plain32|minus32|plain64|minus64) != 0:
			t.fixes = append(t.fixes, f)
		case !t.kept[o.local]: // it holds one kind of value or another
			t.kept[o.local], t.again = true, true
		}
		o.facts = known
	}
	return operands
}

// local follows an instruction on a local.
func (t *tracer) local(in *instruction) {
	if in.op == opLocalGet {
		if t.all || t.kept[in.index] {
			t.push(I32, known) // exact, whatever its type
			return
		}
		t.push(t.types[in.index], t.locals[in.index])
		t.top(1)[0].local = in.index
		return
	}
	value := t.top(1)
	if t.all || t.kept[in.index] {
		t.need(value, exact)
	}
	if !t.all {
		t.locals[in.index] = value[0].facts
	}
	if in.op == opLocalSet {
		t.take(1)
	} else {
		value[0].from = t.at
	}
}

// call notes whom the function calls. Arguments and results are exact.
func (t *tracer) call(in *instruction) {
	called := int32(in.index)
	index := in.index
	if in.op == opCall {
		index = t.m.functions[index]
	} else {
		t.take(1)
		called = ^called
	}
	function := &t.m.types[index]
	t.need(t.take(len(function.Params)), exact)
	t.pushAll(function.Results)
	t.calls = append(t.calls, called)
}
