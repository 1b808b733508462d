package wasm

import (
	"fmt"
	"slices"
	"sort"
)

// validator checks functions as the appendix of the WebAssembly specification describes. It must refuse what any engine
// refuses: an index out of range would reach the globals and locals that the rewriter adds.
type validator struct {
	m      *module
	r      reader
	stack  []ValueType // of operands
	frames []frame     // of blocks, the function itself first
	locals []localGroup
	ends   []uint32 // where each group of locals ends
	in     instruction
	tables int // br_table instructions so far

	slack int                  // added to maxNesting and maxHeight
	visit func(encoded []byte) // if not nil, it is called after each instruction
}

// frame is a block that is open.
type frame struct {
	op          opcode
	starts      []ValueType // what the block takes
	ends        []ValueType // what it leaves
	height      int         // of the operand stack below the block
	unreachable bool        // the rest of the block is never executed
	checked     int         // the last br_table that named this block
}

// labelTypes is what a branch to the block carries.
func (f *frame) labelTypes() []ValueType {
	if f.op == opLoop {
		return f.starts
	}
	return f.ends
}

// validateCode checks every function of a module.
func (m *module) validateCode() error {
	v := &validator{m: m}
	for i := range m.bodies {
		if err := v.function(i); err != nil {
			return fmt.Errorf("function %d: %w", m.importedFunctions+i, err)
		}
	}
	return nil
}

func (v *validator) function(i int) error {
	b := &v.m.bodies[i]
	t := v.m.typeOf(v.m.importedFunctions + i)
	v.r = b.reader(v.m.bytes)
	v.stack, v.frames = v.stack[:0], v.frames[:0]
	v.setLocals(t.Params, b.locals)
	v.pushFrame(opBlock, nil, t.Results)
	for len(v.frames) > 0 && v.r.err == nil {
		from := v.r.at
		v.in.decode(&v.r)
		if v.r.err == nil {
			v.step()
			if v.in.op.indivisible() {
				v.m.whole, v.m.changes = true, v.m.changes || v.in.op.lasting()
			}
		}
		if v.r.err == nil && v.visit != nil {
			v.visit(v.m.bytes[from:v.r.at])
		}
	}
	v.r.finish("a function")
	return v.r.err
}

// setLocals lists groups of parameters and locals by where they end.
func (v *validator) setLocals(params []ValueType, locals []localGroup) {
	v.locals, v.ends = v.locals[:0], v.ends[:0]
	end := uint32(0)
	add := func(g localGroup) {
		end += g.count
		v.locals, v.ends = append(v.locals, g), append(v.ends, end)
	}
	for _, p := range params {
		add(localGroup{1, p})
	}
	for _, g := range locals {
		add(g)
	}
}

// local is the type of one local, by bisection over the groups.
func (v *validator) local(index uint32) ValueType {
	group := sort.Search(len(v.ends), func(i int) bool { return v.ends[i] > index })
	if group == len(v.ends) {
		v.r.invalid("there is no local %d", index)
		return I32
	}
	return v.locals[group].typ
}

func (v *validator) push(t ValueType) {
	if len(v.stack) >= maxHeight+v.slack {
		v.r.fail(tooLarge("the function keeps more than %d values on the stack: split the function", maxHeight))
		return
	}
	v.stack = append(v.stack, t)
}

func (v *validator) pushAll(types []ValueType) {
	for _, t := range types {
		v.push(t)
	}
}

// pop takes a value of any type.
func (v *validator) pop() ValueType {
	f := &v.frames[len(v.frames)-1]
	if len(v.stack) > f.height {
		t := v.stack[len(v.stack)-1]
		v.stack = v.stack[:len(v.stack)-1]
		return t
	}
	if !f.unreachable {
		v.r.invalid("an instruction needs a value, but the stack is empty")
	}
	return anyType
}

func (v *validator) expect(want ValueType) ValueType {
	got := v.pop()
	if got != want && got != anyType && want != anyType {
		v.r.invalid("type mismatch in an instruction: expected %s, got %s", want, got)
	}
	return got
}

func (v *validator) expectAll(types []ValueType) {
	f := &v.frames[len(v.frames)-1]
	for _, t := range slices.Backward(types) {
		if f.unreachable && len(v.stack) == f.height {
			return // code that is never executed takes what it likes
		}
		v.expect(t)
	}
}

func (v *validator) pushFrame(op opcode, starts, ends []ValueType) {
	if len(v.frames) > maxNesting+v.slack {
		v.r.fail(tooLarge("blocks are nested more than %d deep: split the function", maxNesting))
		return
	}
	v.frames = append(v.frames, frame{op: op, starts: starts, ends: ends, height: len(v.stack)})
	v.pushAll(starts)
}

// popFrame closes the innermost block: exactly its results are left.
func (v *validator) popFrame() frame {
	f := v.frames[len(v.frames)-1]
	v.expectAll(f.ends)
	if len(v.stack) != f.height {
		v.r.invalid("a block leaves more values on the stack than its type declares")
	}
	v.frames = v.frames[:len(v.frames)-1]
	return f
}

// unreachable marks that what follows in the block is never executed.
func (v *validator) unreachable() {
	f := &v.frames[len(v.frames)-1]
	v.stack = v.stack[:f.height]
	f.unreachable = true
}

// label is the block that a branch goes to.
func (v *validator) label(depth uint32) *frame {
	if int64(depth) >= int64(len(v.frames)) {
		v.r.invalid("a branch has depth %d, but there are only %d enclosing blocks", depth, len(v.frames))
		return &v.frames[0]
	}
	return &v.frames[len(v.frames)-1-int(depth)]
}
