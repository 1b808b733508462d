package wasm

import (
	"bytes"
	"slices"
)

// Image is what a memory holds before the program begins: Bytes from the address At on, and zeros around them.
type Image struct {
	At    uint32 // a multiple of 64 KiB
	Bytes []byte
}

// dataSegment is data that is in memory from the start.
type dataSegment struct {
	index uint32
	at    int64
	bytes []byte
}

// maxImageGaps bounds the zeros between the segments of an image, in bytes.
const maxImageGaps = 16 << 20

// SplitData takes the data out of a module that Check accepts, or that Rewrite made of one. The rest does what the
// module does once its host has put the image into its memory, which it can do without copying. A module stays whole
// if its code may name segments, or if they lie far apart. Errors are those of Inspect.
func SplitData(module []byte) (rest []byte, image Image, err error) {
	m, err := read(module)
	if err != nil {
		return nil, Image{}, err
	}
	from := m.dataEnd
	for _, s := range m.active {
		from = min(from, s.at&^0xffff)
	}
	if m.dataCount >= 0 || m.misplaced != "" || m.dataEnd-from > int64(m.dataBytes+min(maxImageGaps, 16*len(module))) {
		return module, Image{}, nil
	}
	image = Image{At: uint32(from), Bytes: make([]byte, m.dataEnd-from)}
	for _, s := range m.active {
		copy(image.Bytes[s.at-from:], s.bytes)
	}
	return m.withSection(sectionData, []byte{0}), image, nil
}

// WithMemory returns a module that starts with the given contents in its memory, which must be whole pages. Errors are
// those of Inspect.
func WithMemory(module, memory []byte) ([]byte, error) {
	m, err := read(module)
	if err != nil {
		return nil, err
	}
	if m.dataCount >= 0 || len(m.memories) != 1 || m.memories[0].HasMax || len(memory)%(64<<10) != 0 {
		return nil, unsupported("cannot be given a new initial memory of %d bytes", len(memory))
	}
	data := bytes.TrimLeft(memory, "\x00")
	head := appendSigned([]byte{1, 0, byte(opI32Const)}, int64(int32(len(memory)-len(data))))
	data = bytes.TrimRight(data, "\x00")
	return m.withSections(map[byte][]byte{
		sectionMemory: appendU32([]byte{1, 0}, uint32(len(memory)>>16)),
		sectionData:   append(appendU32(append(head, byte(opEnd)), uint32(len(data))), data...),
	}), nil
}

// ReadsActiveData reports whether a valid module has a memory.init of a segment that is in memory from the start. No
// compiler writes that. By the specification such a segment is empty then, but not in wazero.
func ReadsActiveData(module []byte) bool {
	m, err := read(module)
	if err != nil || m.dataCount < 0 {
		return false
	}
	active := map[uint32]bool{}
	for _, s := range m.active {
		active[s.index] = true
	}
	var in instruction
	for _, b := range m.bodies {
		for r := b.reader(module); r.more(); {
			if in.decode(&r); in.op == opMemoryInit && active[in.index] {
				return true
			}
		}
	}
	return false
}

// Definitions counts the functions of a valid module, and its other definitions: types, imports, globals and data segments.
// Elements count too, unless they are all plain function indices from which an engine can fill the tables in advance.
func Definitions(module []byte) (functions, others int) {
	m, err := read(module)
	if err != nil {
		return 0, 0
	}
	others = len(m.types) + len(m.imports) + len(m.globals) + m.segments
	if m.dynamic {
		others += len(m.elements) + m.filling
	}
	return len(m.bodies), others
}

// StripCode returns the module with functions that only trap. It is for an engine that has their machine code already,
// and would decode and validate them again. Errors are those of Inspect.
func StripCode(module []byte) ([]byte, error) {
	m, err := read(module)
	if err != nil {
		return nil, err
	}
	trap := []byte{3, 0, byte(opUnreachable), byte(opEnd)} // behind its size, and no locals
	code := append(appendU32(nil, uint32(len(m.bodies))), bytes.Repeat(trap, len(m.bodies))...)
	return m.withSection(sectionCode, code), nil
}

// withSection is the module without custom sections, and with other content in one section, if it has that.
func (m *module) withSection(id byte, content []byte) []byte {
	out := slices.Clone(m.bytes[:8])
	for _, s := range m.sections {
		if s.id == id {
			out = appendSection(out, id, content)
		} else {
			out = appendSection(out, s.id, m.bytes[s.from:s.to])
		}
	}
	return out
}
