package wasm

import "slices"

// AvoidFloatSelects returns an equivalent module in which each select of floats or vectors is an if. On x86-64, wazero
// 1.12 can give the register of such a select's second operand to another value (wazero issue 2534).
func AvoidFloatSelects(module []byte) ([]byte, error) {
	return replaceInstructions(module, func(w *replacer, op opcode, typ ValueType) {
		if op != opSelect && op != opSelectTyped || !typ.float() {
			return
		}
		condition, _ := w.temporaries(I32)
		a, b := w.temporaries(typ)
		w.emitLocals(opLocalSet, condition, b, a)
		w.emitLocals(opLocalGet, condition)
		w.out = append(w.out, byte(opIf), byte(typ))
		w.emitLocals(opLocalGet, a)
		w.emit(opElse)
		w.emitLocals(opLocalGet, b)
		w.emit(opEnd)
	})
}

// integerOps are the instructions with which AvoidRemainders computes.
var integerOps = map[ValueType]struct{ constant, ne, sub, mul, divS, divU, remS, remU opcode }{
	I32: {opI32Const, 0x47, 0x6b, 0x6c, 0x6d, 0x6e, 0x6f, 0x70},
	I64: {opI64Const, 0x52, 0x7d, 0x7e, 0x7f, 0x80, 0x81, 0x82},
}

// AvoidRemainders returns an equivalent module that computes each remainder as a - a/b*b. On arm64, wazero 1.12 can
// lose the result of a remainder when registers are scarce (wazero pull request 2508).
func AvoidRemainders(module []byte) ([]byte, error) {
	return replaceInstructions(module, func(w *replacer, op opcode, typ ValueType) {
		ops, integer := integerOps[typ]
		if !integer || op != ops.remS && op != ops.remU {
			return
		}
		a, b := w.temporaries(typ)
		divide := ops.divU
		if op == ops.remS { // dividing by -1 can overflow, and dividing by 1 leaves the same remainder
			divide = ops.divS
			w.emitLocals(opLocalTee, b)
			w.out = appendSigned(ops.constant.append(w.out), 1)
			w.emitLocals(opLocalGet, b)
			w.out = appendSigned(ops.constant.append(w.out), -1)
			w.emit(ops.ne)
			w.emit(opSelect)
		}
		w.emitLocals(opLocalSet, b, a)
		w.emitLocals(opLocalGet, a, a, b)
		w.emit(divide)
		w.emitLocals(opLocalGet, b)
		w.emit(ops.mul)
		w.emit(ops.sub)
	})
}

// replacer writes the new code of one function.
type replacer struct {
	emitter
	locals uint32      // the number of the function's own parameters and locals
	added  []ValueType // two locals of each of these types follow them
}

// temporaries returns two locals that the function's own code does not use.
func (w *replacer) temporaries(typ ValueType) (first, second uint32) {
	if !slices.Contains(w.added, typ) {
		w.added = append(w.added, typ)
	}
	first = w.locals + 2*uint32(slices.Index(w.added, typ))
	return first, first + 1
}

func (w *replacer) emitLocals(op opcode, locals ...uint32) {
	for _, local := range locals {
		w.emitIndex(op, local)
	}
}

// replaceInstructions calls replace for the instructions of a valid module, with the type that is on top of the stack
// afterwards. An instruction is kept if replace writes nothing.
func replaceInstructions(module []byte, replace func(w *replacer, op opcode, top ValueType)) ([]byte, error) {
	m, err := read(module)
	if err != nil {
		return nil, err
	}
	var w replacer
	v := &validator{m: m, slack: 16} // for the blocks and values that the meter has added
	v.visit = func(encoded []byte) {
		before := len(w.out)
		if len(v.stack) > 0 {
			replace(&w, v.in.op, v.stack[len(v.stack)-1])
		}
		if len(w.out) == before {
			w.out = append(w.out, encoded...)
		}
	}
	code := appendU32(make([]byte, 0, m.codeBytes+m.codeBytes/16), uint32(len(m.bodies)))
	for i, b := range m.bodies {
		w.out, w.added = w.out[:0], w.added[:0]
		w.locals = uint32(len(m.typeOf(m.importedFunctions+i).Params)) + b.count
		if err := v.function(i); err != nil {
			return nil, err
		}
		locals := appendLocalGroups(nil, b.locals, len(w.added))
		for _, typ := range w.added {
			locals = append(locals, 2, byte(typ))
		}
		code = appendU32(code, uint32(len(locals)+len(w.out)))
		code = append(append(code, locals...), w.out...)
	}
	return m.withSection(sectionCode, code), nil
}
