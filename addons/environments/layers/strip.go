package layers

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
)

// stripDebug empties the debugging sections of an x86-64 program or shared library. Everything that is loaded keeps its
// offset, and every section keeps its number. Other files are returned unchanged.
func stripDebug(data []byte) []byte {
	var h elf.Header64
	if !bytes.HasPrefix(data, []byte(elf.ELFMAG+"\x02\x01")) || !decodeAt(data, 0, &h) || h.Phnum == 0 || h.Shstrndx >= h.Shnum {
		return data
	}
	segments, sections := make([]elf.Prog64, h.Phnum), make([]elf.Section64, h.Shnum)
	if !decodeAt(data, h.Phoff, segments) || !decodeAt(data, h.Shoff, sections) {
		return data
	}
	loaded := max(uint64(binary.Size(h)), h.Phoff+uint64(binary.Size(segments)))
	for _, s := range segments {
		loaded = max(loaded, s.Off+s.Filesz)
	}
	names := span(data, sections[h.Shstrndx].Off, sections[h.Shstrndx].Size)
	out, found := bytes.Clone(span(data, 0, loaded)), false
	if out == nil {
		return data
	}
	for i := range sections {
		s := &sections[i]
		switch {
		case len(out) > len(data): // sections overlap
			return data
		case elf.SectionFlag(s.Flags)&elf.SHF_ALLOC != 0 || s.Size == 0:
		case string(span(names, uint64(s.Name), 7)) == ".debug_":
			clear(span(out[:loaded], s.Off, s.Size)) // patchelf may have added a segment after it
			*s, found = elf.Section64{Name: s.Name, Type: uint32(elf.SHT_NOBITS)}, true
		case s.Off >= loaded:
			content := span(data, s.Off, s.Size)
			out = align(out)
			s.Off = uint64(len(out))
			out = append(out, content...)
		}
	}
	if !found {
		return data
	}
	out = align(out)
	h.Shoff = uint64(len(out))
	// Neither call can fail: the values have fixed sizes, and out has room for the header.
	_, _ = binary.Encode(out, binary.LittleEndian, h)
	out, _ = binary.Append(out, binary.LittleEndian, sections)
	return out
}

// span returns a range of data, or nil if the range is out of bounds.
func span(data []byte, offset, size uint64) []byte {
	if offset > uint64(len(data)) || size > uint64(len(data))-offset {
		return nil
	}
	return data[offset : offset+size]
}

func decodeAt(data []byte, offset uint64, v any) bool {
	_, err := binary.Decode(span(data, offset, uint64(binary.Size(v))), binary.LittleEndian, v)
	return err == nil
}

func align(data []byte) []byte { return append(data, make([]byte, -len(data)&7)...) }
