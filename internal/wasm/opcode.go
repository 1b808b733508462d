package wasm

import (
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// opcode names an instruction. Those behind a prefix have it in the upper byte: memory.copy is 0xfc0a.
type opcode uint16

const (
	opUnreachable  opcode = 0x00
	opNop          opcode = 0x01
	opBlock        opcode = 0x02
	opLoop         opcode = 0x03
	opIf           opcode = 0x04
	opElse         opcode = 0x05
	opEnd          opcode = 0x0b
	opBr           opcode = 0x0c
	opBrIf         opcode = 0x0d
	opBrTable      opcode = 0x0e
	opReturn       opcode = 0x0f
	opCall         opcode = 0x10
	opCallIndirect opcode = 0x11
	opDrop         opcode = 0x1a
	opSelect       opcode = 0x1b
	opSelectTyped  opcode = 0x1c
	opLocalGet     opcode = 0x20
	opLocalSet     opcode = 0x21
	opLocalTee     opcode = 0x22
	opGlobalGet    opcode = 0x23
	opGlobalSet    opcode = 0x24
	opTableGet     opcode = 0x25
	opTableSet     opcode = 0x26
	opMemoryGrow   opcode = 0x40
	opI32Const     opcode = 0x41
	opI64Const     opcode = 0x42
	opF32Const     opcode = 0x43
	opF64Const     opcode = 0x44
	opI32Eqz       opcode = 0x45
	opI32Eq        opcode = 0x46
	opF32Eq        opcode = 0x5b
	opF64Eq        opcode = 0x61
	opI64LtS       opcode = 0x53
	opI64GtU       opcode = 0x56
	opI64Add       opcode = 0x7c
	opI64Sub       opcode = 0x7d
	opI64Mul       opcode = 0x7e
	opI64Or        opcode = 0x84
	opI64ShrU      opcode = 0x88
	opI64ExtendU   opcode = 0xad
	opRefNull      opcode = 0xd0
	opRefIsNull    opcode = 0xd1
	opRefFunc      opcode = 0xd2

	opMemoryInit opcode = 0xfc08
	opDataDrop   opcode = 0xfc09
	opMemoryCopy opcode = 0xfc0a
	opMemoryFill opcode = 0xfc0b
	opTableInit  opcode = 0xfc0c
	opElemDrop   opcode = 0xfc0d
	opTableCopy  opcode = 0xfc0e
	opTableGrow  opcode = 0xfc0f
	opTableSize  opcode = 0xfc10
	opTableFill  opcode = 0xfc11

	opV128Const opcode = 0xfd0c
	opShuffle   opcode = 0xfd0d

	prefixBulk   = 0xfc
	prefixVector = 0xfd
)

// immediate is how what follows an opcode is encoded.
type immediate uint8

const (
	immUnknown    immediate = iota // no such instruction
	immNone                        // nothing
	immBlock                       // the type of a block
	immIndex                       // one index or label
	immTwo                         // two indices
	immLabels                      // labels and a default
	immMemory                      // alignment and offset
	immMemoryLane                  // alignment, offset and a lane
	immLane                        // a lane
	immI32                         // a signed number
	immI64                         // a signed number
	immBytes4                      // 4 bytes of a float
	immBytes8                      // 8 bytes of a float
	immBytes16                     // 16 bytes of a vector, or 16 lanes
	immReference                   // the type of a reference
	immTypes                       // a list of types of values
	immZero                        // one zero byte, for the only memory
	immIndexZero                   // an index and one zero byte
	immZeroZero                    // two zero bytes
)

// instruction is one instruction with its immediates. A decoder fills it again and again; labels is reused.
type instruction struct {
	op     opcode
	index  uint32    // the index, label, alignment's exponent or block's type
	second uint32    // the second index, or a memory access's offset
	lane   byte      // of a vector
	typ    ValueType // of a reference, of select, or of a block's single result
	number int64     // of a constant
	bits   []byte    // of a float, a vector or a shuffle; part of the module
	labels []uint32  // of br_table, the default last
}

// Block types that are no index into the module's types, in instruction.index.
const (
	blockEmpty  uint32 = 1<<32 - 1 // takes nothing, leaves nothing
	blockResult uint32 = 1<<32 - 2 // takes nothing, leaves one value of instruction.typ
)

// decode reads the next instruction of the accepted version of WebAssembly. Others are refused by name where that helps
// the author.
func (in *instruction) decode(r *reader) {
	at := r.at
	in.op = opcode(r.byte())
	if in.op == prefixBulk || in.op == prefixVector {
		sub := r.u32()
		if sub > 0xff {
			r.fail(refuseInstruction(byte(in.op), sub, at))
			return
		}
		in.op = in.op<<8 | opcode(sub)
	}
	shape := in.op.shape()
	switch shape.imm {
	case immNone:
	case immUnknown:
		if r.err == nil {
			r.fail(refuseInstruction(byte(in.op>>8), uint32(in.op&0xff), at))
		}
	case immBlock:
		in.decodeBlockType(r)
	case immIndex:
		in.index = r.u32()
	case immTwo:
		in.index, in.second = r.u32(), r.u32()
	case immLabels:
		in.decodeLabels(r)
	case immMemory, immMemoryLane:
		in.decodeAccess(r, shape)
	case immLane:
		in.decodeLane(r, shape)
	case immI32:
		in.number = r.signed(32)
	case immI64:
		in.number = r.signed(64)
	case immBytes4:
		in.bits = r.bytes(4)
	case immBytes8:
		in.bits = r.bytes(8)
	case immBytes16:
		in.bits = r.bytes(16)
	case immReference:
		in.typ = r.referenceType()
	case immTypes:
		if n := r.u32(); r.err == nil && n != 1 {
			r.invalid("a select instruction specifies %d types, expected one", n)
		}
		in.typ = r.valueType()
	case immIndexZero:
		in.index = r.u32()
		r.zero()
	case immZeroZero:
		r.zero()
		r.zero()
	case immZero:
		r.zero()
	}
}

// zero reads the index of the only memory there can be.
func (r *reader) zero() {
	if b := r.byte(); b != 0 && r.err == nil {
		r.fail(errMultiMemory)
	}
}

func (in *instruction) decodeBlockType(r *reader) {
	if r.at >= r.end {
		r.byte() // sets the error
		return
	}
	switch b := r.module[r.at]; {
	case b == 0x40:
		r.at++
		in.index = blockEmpty
	case b > 0x40 && b < 0x80:
		in.index, in.typ = blockResult, r.valueType()
	default:
		n := r.signed(33)
		if n < 0 || n >= int64(blockResult) {
			r.invalid("invalid block type")
		}
		in.index = uint32(n)
	}
}

func (in *instruction) decodeLabels(r *reader) {
	n := r.count("labels in one br_table", maxLabels)
	in.labels = in.labels[:0]
	for range n + 1 {
		in.labels = append(in.labels, r.u32())
	}
}

func (in *instruction) decodeAccess(r *reader, s *shape) {
	in.index = r.u32()
	if in.index >= 64 && in.index < 128 {
		r.fail(errMultiMemory)
	}
	if in.index > uint32(s.align) {
		r.invalid("the alignment of a memory access is larger than its size")
	}
	in.second = r.u32()
	if s.imm == immMemoryLane {
		in.decodeLane(r, s)
	}
}

func (in *instruction) decodeLane(r *reader, s *shape) {
	in.lane = r.byte()
	if r.err == nil && in.lane >= s.lanes {
		r.invalid("a vector of %d lanes has no lane %d", s.lanes, in.lane)
	}
}

// append appends the opcode, behind its prefix if it has one.
func (op opcode) append(b []byte) []byte {
	if op > 0xff {
		return appendU32(append(b, byte(op>>8)), uint32(op&0xff))
	}
	return append(b, byte(op))
}

// encode appends the instruction in its shortest form, whatever form it was read in: linkers pad numbers to five bytes.
func (in *instruction) encode(b []byte) []byte {
	b = in.op.append(b)
	switch shape := in.op.shape(); shape.imm {
	case immBlock:
		switch in.index {
		case blockEmpty:
			return append(b, 0x40)
		case blockResult:
			return append(b, byte(in.typ))
		}
		return appendSigned(b, int64(in.index))
	case immIndex:
		return appendU32(b, in.index)
	case immTwo, immMemory:
		return appendU32(appendU32(b, in.index), in.second)
	case immLabels:
		b = appendU32(b, uint32(len(in.labels)-1))
		for _, l := range in.labels {
			b = appendU32(b, l)
		}
		return b
	case immMemoryLane:
		return append(appendU32(appendU32(b, in.index), in.second), in.lane)
	case immLane:
		return append(b, in.lane)
	case immI32, immI64:
		return appendSigned(b, in.number)
	case immBytes4, immBytes8, immBytes16:
		return append(b, in.bits...)
	case immReference:
		return append(b, byte(in.typ))
	case immTypes:
		return append(b, 1, byte(in.typ))
	case immIndexZero:
		return append(appendU32(b, in.index), 0)
	case immZeroZero:
		return append(b, 0, 0)
	case immZero:
		return append(b, 0)
	}
	return b
}

// shape is what is the same for every use of an opcode.
type shape struct {
	imm    immediate
	typed  bool        // pops and pushes say all about its types
	align  uint8       // of a memory access: the exponent of its size in bytes
	lanes  uint8       // of the vectors that a lane is taken from
	pops   []ValueType // the last is on top
	pushes []ValueType
}

// opcodeRows is the length of a table with a row for every opcode: the plain ones, then those of each prefix.
const opcodeRows = 3 << 8

// row returns the opcode's place in such a table.
func (op opcode) row() int {
	if op > 0xff {
		return int(op - (prefixBulk-1)<<8)
	}
	return int(op)
}

// shape looks an opcode up; unknown ones have immUnknown.
func (op opcode) shape() *shape { return &shapes[op.row()] }

// instructions describes all of them, as its first lines say.
//
//go:embed opcodes.txt
var instructions string

var shapes = readShapes(instructions)

func readShapes(text string) (table [opcodeRows]shape) {
	var prefix opcode
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		switch {
		case len(fields) == 0:
			continue
		case len(fields) == 1:
			prefix = map[string]opcode{"[plain]": 0, "[0xfc]": prefixBulk, "[0xfd]": prefixVector}[fields[0]]
			continue
		}
		number := func(s string) uint8 {
			n, err := strconv.ParseUint(s, 0, 8)
			if err != nil {
				panic("opcodes.txt: " + err.Error()) // it is part of the program
			}
			return uint8(n)
		}
		s := shape{imm: immediate(1 + slices.Index(immediates, fields[1]))}
		if pops, pushes, typed := strings.Cut(fields[2], ":"); typed {
			s.typed, s.pops, s.pushes = true, typesOf(pops), typesOf(pushes)
		}
		if len(fields) > 3 {
			s.align = number(fields[3])
		}
		if len(fields) > 4 {
			s.lanes = number(fields[4])
		}
		from, to, several := strings.Cut(fields[0], "-")
		if !several {
			to = from
		}
		for op := opcode(number(from)); op <= opcode(number(to)); op++ {
			table[(prefix<<8 | op).row()] = s
		}
	}
	return table
}

// immediates are the names of immNone and those behind it.
var immediates = strings.Fields("none block index two labels memory memory+lane lane i32 i64 bytes4 bytes8 bytes16 reference types zero index+zero zero+zero")

// typesOf reads a list of types that has a letter for each.
func typesOf(letters string) (types []ValueType) {
	for _, letter := range letters {
		types = append(types, map[rune]ValueType{'i': I32, 'I': I64, 'f': F32, 'F': F64, 'v': V128}[letter])
	}
	return types
}

// refuseInstruction names a feature that Sheaf does not accept, and how to build without it.
func refuseInstruction(prefix byte, op uint32, at int) error {
	where := fmt.Sprintf("(instruction at byte %d)", at)
	switch {
	case prefix == prefixVector && op > 0xff:
		return unsupported("uses relaxed SIMD, whose results differ between machines: build without -mrelaxed-simd %s", where)
	case prefix == prefixVector:
		return invalid(at, "unknown vector instruction %d", op)
	case prefix == prefixBulk:
		return unsupported("uses the instruction 0xfc %d from a newer WebAssembly version: build for WebAssembly 2.0 %s", op, where)
	}
	switch {
	case op == 0xfe:
		return unsupported("uses atomic instructions (threads): build without -pthread and -matomics %s", where)
	case op >= 0x06 && op <= 0x0a, op == 0x18, op == 0x19, op == 0x1f:
		return unsupported("uses exceptions: build it with sheaf c++, or with -fno-exceptions %s", where)
	case op == 0x12, op == 0x13, op == 0x15:
		return unsupported("uses tail calls: build without -mtail-call %s", where)
	case op == 0xfb, op >= 0xd3 && op <= 0xd6, op == 0x14:
		return unsupported("uses garbage-collected or typed references: build for a target with linear memory, such as C, C++, Rust or Go %s", where)
	}
	return invalid(at, "unknown instruction 0x%02x", op)
}
