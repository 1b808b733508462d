package wasm

// CountSlowly is the obvious meter, to compare the real one with: before each
// instruction it adds what the package comment says that the instruction costs
// to a global, and behind memory.grow and table.grow what was added. It shares
// nothing with the real one but the reading of instructions.
func CountSlowly(module []byte) ([]byte, error) {
	m, err := read(module)
	if err != nil {
		return nil, err
	}
	if err := m.validateCode(); err != nil {
		return nil, err
	}
	code := appendU32(nil, uint32(len(m.bodies)))
	for i, b := range m.bodies {
		scratch := b.count + uint32(len(m.typeOf(m.importedFunctions+i).Params))
		body := appendU32(nil, uint32(len(b.locals)+1))
		for _, g := range b.locals {
			body = append(appendU32(body, g.count), byte(g.typ))
		}
		body = append(body, 2, byte(I32))
		var in instruction
		for r := (reader{module: module, at: b.from, end: b.to}); r.at < r.end; {
			in.decode(&r)
			body = m.countOne(body, &in, scratch, weigh(in.op))
		}
		code = appendU32(code, uint32(len(body)))
		code = append(code, body...)
	}
	out := append([]byte(nil), module[:8]...)
	done := map[byte]bool{}
	for _, id := range []byte{1, 2, 3, 4, 5, 6, 7, 9, 12, 10, 11} {
		content, there := m.content(id)
		switch id {
		case 6:
			content, there = m.meterGlobals(content), true
		case 7:
			content, there = m.meterExports(content), true
		case 10:
			content = code
		}
		if there && !done[id] {
			out = appendSection(out, id, content)
		}
		done[id] = true
	}
	return out, nil
}

func (m *module) countOne(b []byte, in *instruction, scratch uint32, weight int64) []byte {
	number, result := appendU32(nil, scratch), appendU32(nil, scratch+1)
	add := func(value ...byte) { // value leaves an i64
		b = append(appendU32(append(b, byte(opGlobalGet)), m.countGlobal()), value...)
		b = appendU32(append(b, byte(opI64Add), byte(opGlobalSet)), m.countGlobal())
	}
	length := func(divisor byte) {
		b = append(append(b, byte(opLocalTee)), number...)
		add(append(append([]byte{byte(opLocalGet)}, number...), byte(opI64ExtendU), byte(opI64Const), divisor, 0x80 /* div_u */)...)
	}
	growth := func(weight int64) {
		b = append(append(b, byte(opLocalTee)), number...)
		b = in.encode(b)
		b = append(append(b, byte(opLocalTee)), result...)
		b = append(append(append(b, byte(opLocalGet)), result...), byte(opI32Const), 0x7f, 0x47 /* ne */, byte(opIf), 0x40)
		add(append(appendSigned(append(append([]byte{byte(opLocalGet)}, number...), byte(opI64ExtendU), byte(opI64Const)), weight), byte(opI64Mul))...)
		b = append(b, byte(opEnd))
	}
	if weight == 0 {
		return in.encode(b)
	}
	add(byte(opI64Const), byte(weight))
	switch in.op {
	case 0xfc08, 0xfc0a, 0xfc0b:
		length(8)
	case 0xfc0c, 0xfc0e, 0xfc11:
		length(1)
	case 0x40:
		growth(8192)
		return b
	case 0xfc0f:
		growth(1)
		return b
	}
	return in.encode(b)
}

// TablesWithin reports whether no table of a valid module is or grows larger.
func TablesWithin(module []byte, most uint32) bool {
	m, err := read(module)
	return err == nil && m.validateCode() == nil && m.checkTables(most) == nil
}

// Operation is an instruction that takes and leaves numbers and does not trap,
// with letters for their types as in an assembler's signature.
type Operation struct {
	Code         []byte
	Takes, Gives string
}

// Operations lists them all, lanes and shuffles chosen by the caller.
func Operations(lane func(n int) int) (list []Operation) {
	letter := map[ValueType]string{I32: "i", I64: "I", F32: "f", F64: "F", V128: "v"}
	for op := range opcode(0xfe00) {
		if op > 0xff && op < 0xfc00 || op >= 0x6d && op <= 0x70 || op >= 0x7f && op <= 0x82 || op >= 0xa8 && op <= 0xab || op >= 0xae && op <= 0xb1 {
			continue // no prefix, divisions, conversions that trap
		}
		s := op.shape()
		if !s.typed || len(s.pushes) == 0 || len(s.pops) == 0 {
			continue
		}
		code := op.append(nil)
		switch s.imm {
		case immNone:
		case immLane:
			code = append(code, byte(lane(int(s.lanes))))
		case immBytes16:
			width := 1 << lane(4) // of what is moved together
			for i := 0; i < 16; i += width {
				first := lane(32/width) * width
				for j := range width {
					code = append(code, byte(first+j))
				}
			}
		default:
			continue
		}
		o := Operation{Code: code, Gives: letter[s.pushes[0]]}
		for _, t := range s.pops {
			o.Takes += letter[t]
		}
		list = append(list, o)
	}
	return list
}

// ReplaceEagerly is the obvious way to canonical NaNs, to compare the real one
// with: it replaces them behind each instruction that may make one.
func ReplaceEagerly(module []byte) ([]byte, error) {
	m, err := read(module)
	if err != nil {
		return nil, err
	}
	if err := m.validateCode(); err != nil {
		return nil, err
	}
	code := appendU32(nil, uint32(len(m.bodies)))
	for i, b := range m.bodies {
		scratch := b.count + uint32(len(m.typeOf(m.importedFunctions+i).Params))
		body := appendU32(nil, uint32(len(b.locals)+3))
		for _, g := range b.locals {
			body = append(appendU32(body, g.count), byte(g.typ))
		}
		body = append(body, 1, byte(F32), 1, byte(F64), 1, byte(V128))
		var in instruction
		for r := (reader{module: module, at: b.from, end: b.to}); r.at < r.end; {
			in.decode(&r)
			body = replaceEagerly(in.encode(body), in.op, scratch)
		}
		code = appendU32(code, uint32(len(body)))
		code = append(code, body...)
	}
	out := append([]byte(nil), module[:8]...)
	for _, s := range m.sections {
		content := module[s.from:s.to]
		if s.id == sectionCode {
			content = code
		}
		out = appendSection(out, s.id, content)
	}
	return out, nil
}

func replaceEagerly(b []byte, op opcode, scratch uint32) []byte {
	in := func(list ...opcode) bool { // pairs of first and last
		for i := 0; i < len(list); i += 2 {
			if op >= list[i] && op <= list[i+1] {
				return true
			}
		}
		return false
	}
	scalar := func(local uint32, typ ValueType, ne byte, constant ...byte) []byte {
		get := appendU32([]byte{0x20}, local)
		b = append(appendU32(append(b, 0x22), local), get...)
		b = append(append(b, ne, 0x04, byte(typ)), constant...)
		return append(append(append(b, 0x05), get...), 0x0b)
	}
	vector := func(eq byte, constant ...byte) []byte {
		get := appendU32([]byte{0x20}, scratch+2)
		b = append(appendU32(append(b, 0x22), scratch+2), 0xfd, 12)
		for range 16 / len(constant) {
			b = append(b, constant...)
		}
		return append(append(append(append(b, get...), get...), 0xfd, eq), 0xfd, 82)
	}
	switch {
	case in(0x8d, 0x97, 0xb6, 0xb6):
		return scalar(scratch, F32, 0x5c, 0x43, 0, 0, 0xc0, 0x7f)
	case in(0x9b, 0xa5, 0xbb, 0xbb):
		return scalar(scratch+1, F64, 0x62, 0x44, 0, 0, 0, 0, 0, 0, 0xf8, 0x7f)
	case in(0xfd67, 0xfd6a, 0xfde3, 0xfde9, 0xfd5e, 0xfd5e):
		return vector(65, 0, 0, 0xc0, 0x7f)
	case in(0xfd74, 0xfd75, 0xfd7a, 0xfd7a, 0xfd94, 0xfd94, 0xfdef, 0xfdf5, 0xfd5f, 0xfd5f):
		return vector(71, 0, 0, 0, 0, 0, 0, 0xf8, 0x7f)
	}
	return b
}
