package wasm

import (
	"bytes"
	"math/bits"
	"slices"
)

// Instructions that only Tune needs to know by name.
const (
	opF32Load     opcode = 0x2a
	opF64Load     opcode = 0x2b
	opF32Ge       opcode = 0x60
	opF64Ge       opcode = 0x66
	opI32Add      opcode = 0x6a
	opI32Mul      opcode = 0x6c
	opI32Shl      opcode = 0x74
	opI64Shl      opcode = 0x86
	opLoad32Splat opcode = 0xfd09
	opLoad64Splat opcode = 0xfd0a
	opF32x4Eq     opcode = 0xfd41
	opF64x2Eq     opcode = 0xfd47
)

// The locals that Tune adds to a function, by their place behind its own. maxLocals leaves room for them.
var tuneTypes = [...]ValueType{I32, I64, V128}

// Tune returns an equivalent of a valid module, for which wasmtime 48 makes faster x86-64 code. Call it after Rewrite,
// so that the counted work does not change. Its output may differ between releases. Errors are those of Inspect.
func Tune(module []byte) ([]byte, error) {
	m, err := read(module)
	if err != nil {
		return nil, err
	}
	var t tuner
	code := appendU32(make([]byte, 0, m.codeBytes+m.codeBytes/64), uint32(len(m.bodies)))
	for i := range m.bodies {
		locals := t.function(m, i)
		size := len(locals) + len(t.out)
		if size > maxRewrittenBody || len(code)+size > maxRewritten {
			return module, nil // the engine must still accept it
		}
		code = appendU32(code, uint32(size))
		code = append(append(code, locals...), t.out...)
	}
	return m.withSection(sectionCode, code), nil
}

// tuner writes the new code of one function. Its rules may meet a program's own code as well as the meter's, so each
// must hold for all values.
type tuner struct {
	emitter
	r      reader
	locals uint32 // the number of the function's own parameters and locals
	used   bool   // the locals of tuneTypes are needed
}

// function leaves a function's code in out, and returns the declaration of its locals.
func (t *tuner) function(m *module, i int) []byte {
	b := &m.bodies[i]
	t.out, t.used = t.out[:0], false
	t.locals = uint32(len(m.typeOf(m.importedFunctions+i).Params)) + b.count
	var in instruction
	for t.r = b.reader(m.bytes); t.r.more(); {
		from, before := t.r.at, len(t.out)
		in.decode(&t.r)
		t.replace(&in)
		if len(t.out) == before {
			t.out = append(t.out, m.bytes[from:t.r.at]...)
		}
	}
	if !t.used {
		return appendLocalGroups(nil, b.locals, 0)
	}
	locals := appendLocalGroups(nil, b.locals, len(tuneTypes))
	for _, typ := range tuneTypes {
		locals = append(locals, 1, byte(typ))
	}
	return locals
}

// replace applies the rule that begins with an instruction. If the rule writes nothing, all that it read is kept.
func (t *tuner) replace(in *instruction) {
	switch in.op {
	case opF32Const:
		t.testForNaN(in, opF32Eq, opF32Ge)
	case opF64Const:
		t.testForNaN(in, opF64Eq, opF64Ge)
	case opF32x4Extract:
		t.replaceInLane(in, opF32Const, opF32Eq, opF32x4Eq)
	case opF64x2Extract:
		t.replaceInLane(in, opF64Const, opF64Eq, opF64x2Eq)
	case opLoad32Splat:
		t.loadSplat(*in, opF32Load, opF32x4Splat)
	case opLoad64Splat:
		t.loadSplat(*in, opF64Load, opF64x2Splat)
	case opI32Const:
		t.multiply(in, I32, opI32Mul, opI32Shl, opI32Add)
	case opI64Const:
		t.multiply(in, I64, opI64Mul, opI64Shl, opI64Add)
	case opShuffle:
		t.shuffle(in)
	}
}

// testForNaN turns the x == x of replaceNaNs into x >= x, which takes one jump instead of two.
func (t *tuner) testForNaN(constant *instruction, eq, ge opcode) {
	next := t.take(opLocalGet, opLocalGet, eq)
	if next == nil || next[0].index != next[1].index {
		return
	}
	t.write(*constant)
	t.write(next[0])
	t.write(next[1])
	t.emit(ge)
}

// replaceInLane moves replaceNaNs from an extracted lane to its vector. That takes no jump, and wasmtime does it once
// for all lanes.
func (t *tuner) replaceInLane(extract *instruction, constant, eq, vectorEq opcode) {
	next := t.take(opLocalTee, constant, opLocalGet, opLocalGet, eq, opSelect)
	if next == nil || next[2].index != next[0].index || next[3].index != next[0].index {
		return
	}
	scalar, replacement := next[0].index, next[1].bits
	vector := t.duplicate(V128)
	t.write(*extract)
	t.emitIndex(opLocalSet, scalar) // this costs nothing unless the program reads it
	t.write(instruction{op: opV128Const, bits: bytes.Repeat(replacement, 16/len(replacement))})
	t.emitIndex(opLocalGet, vector)
	t.emitIndex(opLocalGet, vector)
	t.emit(vectorEq)
	t.emit(opBitselect)
	t.write(*extract)
}

// loadSplat loads the lane as a float, which keeps all its bits. Otherwise it passes through an integer register.
func (t *tuner) loadSplat(access instruction, load, splat opcode) {
	access.op = load
	t.write(access)
	t.emit(splat)
}

// multiply writes a product with 3, 5 or 9 as x + x<<n, which becomes one lea instead of a slower imul.
func (t *tuner) multiply(factor *instruction, typ ValueType, mul, shl, add opcode) {
	if factor.number != 3 && factor.number != 5 && factor.number != 9 {
		return
	}
	next := t.take(mul)
	if next == nil {
		return
	}
	t.duplicate(typ)
	t.write(instruction{op: factor.op, number: int64(bits.TrailingZeros64(uint64(factor.number - 1)))})
	t.emit(shl)
	t.emit(add)
}

// shuffle passes the first operand twice if the second is unused: only then does wasmtime make it one pshufb. It
// already has good code for lanes of 32 bits.
func (t *tuner) shuffle(in *instruction) {
	if slices.Max(in.bits) >= 16 || movesLanes(in.bits, 4) {
		return
	}
	t.emit(opDrop)
	t.duplicate(V128)
	t.write(*in)
}

// duplicate pushes the value on top of the stack again, and returns a local that also holds it.
func (t *tuner) duplicate(typ ValueType) uint32 {
	t.used = true
	local := t.locals + uint32(slices.Index(tuneTypes[:], typ))
	t.emitIndex(opLocalTee, local)
	t.emitIndex(opLocalGet, local)
	return local
}

// take reads the next instructions if they have these opcodes. Otherwise it reads nothing and returns nil.
func (t *tuner) take(ops ...opcode) (taken []instruction) {
	r := t.r
	for _, op := range ops {
		var in instruction
		in.decode(&r)
		if in.op != op {
			return nil
		}
		taken = append(taken, in)
	}
	t.r = r
	return taken
}
