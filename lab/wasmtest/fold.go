package wasmtest

// Guard is code that makes the last operand, and the one below it, fit for an
// instruction that traps on others. The operands lie in locals.
func (in Instruction) Guard(operands ...int) []byte {
	last := operands[len(operands)-1]
	switch {
	case in.Traps == OnDivisor && in.Gives == 'i': // an odd divisor; half of what is divided
		return Code(Get(operands[0]), I32(1), 0x75, Set(operands[0]), Get(last), I32(1), 0x72, Set(last))
	case in.Traps == OnDivisor:
		return Code(Get(operands[0]), I64(1), 0x87, Set(operands[0]), Get(last), I64(1), 0x84, Set(last))
	case in.Traps == OnRange && in.Takes == "f": // |x| if that is below 10⁹, or else 1.5
		return Code(Get(last), 0x8b, Tee(last), F32(1.5), Get(last), F32(1e9), 0x5d, Select, Set(last))
	case in.Traps == OnRange:
		return Code(Get(last), 0x99, Tee(last), F64(1.5), Get(last), F64(1e9), 0x63, Select, Set(last))
	}
	return nil
}

// WithoutNaN is code that puts a zero in the place of each NaN among what the
// instruction gave, with a local of that type to work in: the bits of a NaN
// are an engine's own affair.
func (in Instruction) WithoutNaN(local int) []byte {
	switch {
	case in.Gives == 'f':
		return Code(Tee(local), F32(0), Get(local), Get(local), 0x5b, Select)
	case in.Gives == 'F':
		return Code(Tee(local), F64(0), Get(local), Get(local), 0x61, Select)
	case in.Floats == 4:
		return Code(Tee(local), Get(local), Get(local), 0xfd, 65, 0xfd, 78)
	case in.Floats == 2:
		return Code(Tee(local), Get(local), Get(local), 0xfd, 71, 0xfd, 78)
	}
	return nil
}

// Fold is code that takes a value of a type and mixes its bits into local
// sum, an i64. Vectors need a local of their type.
func Fold(typ byte, sum, vector int) []byte {
	mix := Code(Get(sum), 0x85, I64(0x1000_0000_01b3), 0x7e, I64(23), 0x89, Set(sum)) // xor, mul, rotl
	switch typ {
	case 'i':
		return Code(0xad, mix)
	case 'I':
		return mix
	case 'f':
		return Code(0xbc, 0xad, mix)
	case 'F':
		return Code(0xbd, mix)
	}
	return Code(Tee(vector), 0xfd, 29, 0, mix, Get(vector), 0xfd, 29, 1, mix)
}

// Load is code that loads a value of a type from an address on the stack.
func Load(typ byte) []byte {
	return map[byte][]byte{'i': I32Load, 'I': I64Load, 'f': F32Load, 'F': F64Load, 'v': V128Load}[typ]
}
