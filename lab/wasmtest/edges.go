package wasmtest

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
)

const (
	pageSize = 1 << 16

	// edgeSize is how many bytes at each end of the memory start with edge values, and are printed at the end.
	edgeSize = 128

	vectorPrefix = 0xfd
)

// EdgeProgram returns a small WASI program that favours what compilers get wrong: loads and stores of every width in
// the last bytes of the memory, a memory that grows, extreme integers and floats, NaNs, and vector shuffles. The
// program prints a checksum of its values and both ends of its memory. A quarter of the programs are allowed to trap.
func EdgeProgram(seed uint64) []byte {
	const scratch = pageSize / 2 // an iovec, the number of bytes written, and the checksum
	var m Module
	write := m.Import("wasi_snapshot_preview1", "fd_write", "iiii:i")
	r := Random{Module: &m, Rnd: rand.New(rand.NewPCG(seed, 0)), NaN: true, edges: true}
	r.mayTrap = r.Rnd.IntN(4) == 0
	m.Memory(1, 1+r.Rnd.IntN(3))
	m.Place(0, r.edgeBytes(edgeSize))
	m.Place(pageSize-edgeSize, r.edgeBytes(edgeSize))
	output := func(address []byte, size int32) []byte {
		return Code(I32(scratch), address, I32Store, I32(scratch+4), I32(size), I32Store,
			I32(1), I32(scratch), I32(1), I32(scratch+8), Call(write), Drop)
	}
	var code []byte
	for range 2 {
		code = Code(code, I32(scratch+16), Call(r.Function()), I64Store, output(I32(scratch+16), 8))
	}
	m.Function("_start", ":", "", code,
		output(I32(0), edgeSize), output(I32(pageSize-edgeSize), edgeSize), output(beforeEnd(edgeSize), edgeSize))
	return m.Bytes()
}

// access is a load or a store.
type access struct {
	opcode int // follows vectorPrefix if the value is a vector
	size   int // bytes of memory
}

// The loads and stores of each type, and those of one lane of a vector.
var (
	loads = map[byte][]access{
		'i': {{0x28, 4}, {0x2c, 1}, {0x2d, 1}, {0x2e, 2}, {0x2f, 2}},
		'I': {{0x29, 8}, {0x30, 1}, {0x31, 1}, {0x32, 2}, {0x33, 2}, {0x34, 4}, {0x35, 4}},
		'f': {{0x2a, 4}},
		'F': {{0x2b, 8}},
		'v': {{0, 16}, {1, 8}, {2, 8}, {3, 8}, {4, 8}, {5, 8}, {6, 8}, {7, 1}, {8, 2}, {9, 4}, {10, 8}, {92, 4}, {93, 8}},
	}
	stores = map[byte][]access{
		'i': {{0x36, 4}, {0x3a, 1}, {0x3b, 2}},
		'I': {{0x37, 8}, {0x3c, 1}, {0x3d, 2}, {0x3e, 4}},
		'f': {{0x38, 4}},
		'F': {{0x39, 8}},
		'v': {{11, 16}},
	}
	laneLoads  = []access{{84, 1}, {85, 2}, {86, 4}, {87, 8}}
	laneStores = []access{{88, 1}, {89, 2}, {90, 4}, {91, 8}}
)

func pick[T any](r *Random, choices ...T) T { return choices[r.Rnd.IntN(len(choices))] }

// risks reports whether the next instruction may get operands on which it traps.
func (r *Random) risks() bool { return r.mayTrap && r.Rnd.IntN(16) == 0 }

// edgeStatement stores, copies or fills near an end of the memory, grows the memory, or adds a value to the checksum.
func (r *Random) edgeStatement() []byte {
	typ, size := r.one(randomTypes), r.Rnd.IntN(65)
	length := pick(r, I32(int32(size)), Code(r.expression('i', 0), I32(int32(size)), I32And))
	switch r.Rnd.IntN(16) {
	case 0:
		return Code(I32(pick[int32](r, 0, 1, 1, 2, 1<<16, -1)), MemoryGrow, Fold('i', sumLocal, 0))
	case 1:
		return Code(r.edgeAddress(size, 0), r.edgeAddress(size, 0), length, MemoryCopy)
	case 2:
		return Code(r.edgeAddress(size, 0), r.expression('i', 1), length, MemoryFill)
	case 3:
		return r.laneAccess(pick(r, laneStores...), 2)
	case 4, 5, 6:
		return r.edgeAccess(typ, pick(r, stores[typ]...), r.expression(typ, 2))
	}
	return Code(r.expression(typ, 3), Fold(typ, sumLocal, momentary+place('v')))
}

// edgeOperand leaves an extreme constant, a value from an end of the memory, or a shuffled vector. Nothing comes
// between a load and its user, so that a compiler can merge the two into one machine instruction.
func (r *Random) edgeOperand(typ byte, height int) []byte {
	switch k := r.Rnd.IntN(8); {
	case k < 3:
		return r.edgeConstant(typ)
	case k == 3 && typ == 'v' && height > 0:
		return r.laneAccess(pick(r, laneLoads...), height-1)
	case k == 4 && typ == 'v' && height > 0:
		return Code(r.expression('v', height-1), r.expression('v', height-1), vectorPrefix, 13, r.shuffleLanes())
	case k == 5:
		return r.edgeAccess(typ, loads[typ][0], nil) // of the full width
	}
	return r.edgeAccess(typ, pick(r, loads[typ]...), nil)
}

// edgeAccess returns a load or a store with its address. The operand is nil for a plain load.
func (r *Random) edgeAccess(typ byte, a access, operand []byte) []byte {
	offset := pick(r, 0, 0, 1, 16, pageSize-edgeSize)
	code := Code(r.edgeAddress(a.size, offset), operand)
	if typ == 'v' {
		code = append(code, vectorPrefix)
	}
	if r.risks() {
		return Code(code, a.opcode, 0, U(pick[uint32](r, math.MaxInt32, 1<<31, 1<<32-pageSize/2, math.MaxUint32)))
	}
	return Code(code, a.opcode, 0, U(offset))
}

func (r *Random) laneAccess(a access, height int) []byte {
	return Code(r.edgeAccess('v', a, r.expression('v', height)), r.Rnd.IntN(16/a.size))
}

// edgeAddress leaves an address for an access of size bytes at a static offset. Often the access ends with the
// last byte of the memory.
func (r *Random) edgeAddress(size, offset int) []byte {
	slack := pick(r, 0, 0, 0, 1, 8*r.Rnd.IntN(8), r.Rnd.IntN(64))
	if r.risks() {
		slack = pick(r, -1, -size, pageSize)
	}
	switch r.Rnd.IntN(5) {
	case 0:
		return I32(int32(slack))
	case 1, 2:
		return I32(int32(pageSize - size - offset - slack))
	}
	return beforeEnd(size + offset + slack)
}

// beforeEnd leaves the address n bytes before the current end of the memory.
func beforeEnd(n int) []byte { return Code(MemorySize, I32(pageSize), I32Mul, I32(int32(n)), I32Sub) }

// shuffleLanes returns the lane indices of a shuffle. Compilers have special cases for shuffles that move whole
// words, and for regular patterns: broadcasts, rotations, reversals and interleaving.
func (r *Random) shuffleLanes() (lanes []byte) {
	width := pick(r, 1, 2, 4, 8)
	words := 32 / width
	start, step := pick(r, 0, 1, words/4, r.Rnd.IntN(words)), pick(r, 0, 1, 2, words-1)
	source := pick(r,
		func(int) int { return r.Rnd.IntN(words) },
		func(word int) int { return start + word*step },
		func(word int) int { return start + word/2 + word%2*words/2 })
	for word := range words / 2 {
		first := source(word) % words * width
		for i := range width {
			lanes = append(lanes, byte(first+i))
		}
	}
	return lanes
}

func (r *Random) edgeConstant(typ byte) []byte {
	switch typ {
	case 'i':
		return I32(int32(r.edgeInteger()))
	case 'I':
		return I64(r.edgeInteger())
	case 'f':
		return Code(0x43, r.edgeFloat32())
	case 'F':
		return Code(0x44, r.edgeFloat64())
	}
	return Code(vectorPrefix, 12, r.edgeBytes(16))
}

// edgeBytes returns n/16 vectors, each with extreme lanes of one type.
func (r *Random) edgeBytes(n int) (b []byte) {
	for len(b) < n {
		width := pick(r, 1, 2, 4, 8)
		integer := func() []byte { return binary.LittleEndian.AppendUint64(nil, uint64(r.edgeInteger()))[:width] }
		lane := pick(r, integer, integer, r.edgeFloat32, r.edgeFloat64)
		vector := lane()
		if r.Rnd.IntN(4) == 0 {
			vector = slices.Repeat(vector, 16/len(vector))
		}
		for len(vector) < 16 {
			vector = append(vector, lane()...)
		}
		b = append(b, vector...)
	}
	return b
}

// edgeInteger returns a power of two or a neighbour, with either sign.
func (r *Random) edgeInteger() int64 {
	power := int64(1) << pick(r, 0, 0, 3, 4, 5, 6, 7, 8, 15, 16, 31, 32, 63, r.Rnd.IntN(64))
	return pick(r, power, -power) + pick[int64](r, -1, 0, 0, 1)
}

// edgeFloat returns a number at which rounding or a conversion to an integer changes its behaviour.
func (r *Random) edgeFloat() float64 {
	return pick(r, 0, 0.5, 1, 1.5, 2.5, 1<<23, 1<<24, 1<<31, 1<<31+1, 1<<32, 1<<52, 1<<53, 1<<63, 1<<64,
		0x1p-126, 0x1p-1022, math.MaxFloat32, math.Inf(1))
}

// edgeFloat32 and edgeFloat64 return the bytes of such a number or of a neighbour, with either sign. The neighbours of
// zero and of infinity are a subnormal number, the largest number, a quiet NaN and a signalling NaN.
func (r *Random) edgeFloat32() []byte {
	bits := math.Float32bits(float32(r.edgeFloat())) + uint32(pick(r, -1, 0, 0, 1))
	return binary.LittleEndian.AppendUint32(nil, bits^pick[uint32](r, 0, 1<<31))
}

func (r *Random) edgeFloat64() []byte {
	bits := math.Float64bits(r.edgeFloat()) + uint64(pick(r, -1, 0, 0, 1))
	return binary.LittleEndian.AppendUint64(nil, bits^pick[uint64](r, 0, 1<<63))
}
