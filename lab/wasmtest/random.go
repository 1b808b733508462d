package wasmtest

import "math/rand/v2"

// Random writes functions that compute anything and come to an end: every
// instruction of Instructions, loads and stores, branches, loops, and calls of
// the functions that it wrote before. A module that uses it has one memory, of
// a page at least, whose first 4 KiB they use.
type Random struct {
	Module *Module
	Rnd    *rand.Rand

	// NaN lets the bits of NaNs that arithmetic made be seen.
	NaN bool

	edges   bool // mix in the statements and operands of EdgeProgram
	mayTrap bool

	byResult map[byte][]Instruction
	written  []uint32
	left     int // statements that the current function may still get
}

// The locals of a random function: two of each type to work with, one of each
// for a moment, two counters of loops, and the sum.
const (
	randomTypes  = "iIfFv"
	randomLocals = "iIfFviIfFviIfFviIfFviiI"
	momentary    = 10 // and 15, for a second operand
	counter      = 20
	sumLocal     = 22
)

func place(typ byte) int {
	for i := range randomTypes {
		if randomTypes[i] == typ {
			return i
		}
	}
	panic("no such type")
}

// Function adds a function without parameters that returns an i64 made of all
// that it computed, and returns its index.
func (r *Random) Function() uint32 {
	if r.byResult == nil {
		r.byResult = map[byte][]Instruction{}
		for _, in := range Instructions() {
			r.byResult[in.Gives] = append(r.byResult[in.Gives], in)
		}
	}
	r.left = 20
	code := r.statements(0, 0)
	for i := range 2 * len(randomTypes) {
		code = append(code, Code(Get(i), Fold(randomLocals[i], sumLocal, momentary+4))...)
	}
	f := r.Module.Function("", ":I", randomLocals, code, Get(sumLocal))
	r.written = append(r.written, f)
	return f
}

func (r *Random) one(types string) byte { return types[r.Rnd.IntN(len(types))] }

// statements stand in so many blocks and loops.
func (r *Random) statements(blocks, loops int) (b []byte) {
	for n := 2 + r.Rnd.IntN(5); n > 0 && r.left > 0; n-- {
		r.left--
		b = append(b, r.statement(blocks, loops)...)
	}
	return b
}

func (r *Random) statement(blocks, loops int) []byte {
	if r.edges && r.Rnd.IntN(2) == 0 {
		return r.edgeStatement()
	}
	typ := r.one(randomTypes)
	switch k := r.Rnd.IntN(16); {
	case k < 3:
		return Code(r.address(), r.expression(typ, 3), r.store(typ))
	case k == 3 && blocks < 5:
		return Code(r.expression('i', 2), If(r.statements(blocks+1, loops), Else, r.statements(blocks+1, loops)))
	case k == 4 && blocks < 5:
		return Block(r.statements(blocks+1, loops))
	case k == 5 && loops < 2:
		c := counter + loops
		return Code(I32(int32(1+r.Rnd.IntN(6))), Set(c), Loop(r.statements(blocks+1, loops+1),
			Get(c), I32(1), I32Sub, Tee(c), BrIf(0)))
	case k == 6 && blocks > 0 && loops == 0: // in a loop it could go round for ever
		return Code(r.expression('i', 2), BrIf(r.Rnd.IntN(blocks)))
	case k == 7 && blocks > 0 && loops == 0:
		return Code(r.expression('i', 2), BrTable(r.Rnd.IntN(blocks), r.Rnd.IntN(blocks), r.Rnd.IntN(blocks)))
	case k == 8 && len(r.written) > 0 && loops == 0:
		return Code(Call(r.written[r.Rnd.IntN(len(r.written))]), Fold('I', sumLocal, 0))
	case k == 9:
		return Code(r.address(), r.address(), I32(int32(r.Rnd.IntN(64))), MemoryCopy)
	case k == 10:
		return Code(r.address(), r.expression('i', 1), I32(int32(r.Rnd.IntN(64))), MemoryFill)
	}
	return Code(r.expression(typ, 4), Set(place(typ)+r.Rnd.IntN(2)*len(randomTypes)))
}

// address leaves one within the first 4 KiB.
func (r *Random) address() []byte { return Code(r.expression('i', 1), I32(4000), I32And) }

func (r *Random) store(typ byte) []byte {
	return map[byte][]byte{'i': I32Store, 'I': I64Store, 'f': {0x38, 2, 0}, 'F': F64Store, 'v': {0xfd, 11, 4, 0}}[typ]
}

// expression leaves a value of a type.
func (r *Random) expression(typ byte, height int) []byte {
	if r.edges && r.Rnd.IntN(3+4*height) < 2 { // mostly at the leaves
		return r.edgeOperand(typ, height)
	}
	switch k := r.Rnd.IntN(8); {
	case height == 0 || k == 0:
		return Get(place(typ) + r.Rnd.IntN(2)*len(randomTypes))
	case k == 1:
		return r.constant(typ)
	case k == 2:
		return Code(r.address(), Load(typ))
	case k == 3 && typ != 'v':
		return Code(r.expression(typ, height-1), r.expression(typ, height-1), r.expression('i', height-1), Select)
	}
	in := r.byResult[typ][r.Rnd.IntN(len(r.byResult[typ]))]
	var b []byte
	for i := range in.Takes {
		b = append(b, r.expression(in.Takes[i], height-1)...)
	}
	if in.Traps != Never && !r.risks() {
		b = append(b, r.guarded(in)...)
	}
	b = append(b, in.Code...)
	if !r.NaN {
		b = append(b, in.WithoutNaN(momentary+place(typ))...)
	}
	return b
}

// guarded changes the operands on the stack to some that do not trap.
func (r *Random) guarded(in Instruction) []byte {
	first := momentary + place(in.Takes[0])
	if len(in.Takes) == 1 {
		return Code(Set(first), in.Guard(first), Get(first))
	}
	second := first + len(randomTypes)
	return Code(Set(second), Set(first), in.Guard(first, second), Get(first), Get(second))
}

func (r *Random) constant(typ byte) []byte {
	bits := r.Rnd.Uint64() >> r.Rnd.IntN(64)
	switch typ {
	case 'i':
		return I32(int32(bits))
	case 'I':
		return I64(int64(bits))
	case 'f':
		return F32(float32(int32(bits)) / 8)
	case 'F':
		return F64(float64(int64(bits)) / 64)
	}
	return Code(I64(int64(bits)), 0xfd, 18)
}
