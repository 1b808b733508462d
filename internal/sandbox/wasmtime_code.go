//go:build wasmtime

package sandbox

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"slices"
	"unsafe"
)

// withoutAddressMap empties the table by which wasmtime finds the instructions of a backtrace, in the ELF file that it
// made of a module. Nobody reads backtraces here, the table is two fifths of what each start copies, and wasmtime's
// interface for C has no switch for it.
func withoutAddressMap(code []byte) []byte {
	const (
		count = 4        // bytes with which the table begins
		align = 64 << 10 // what follows stays aligned
	)
	f, err := elf.NewFile(bytes.NewReader(code))
	if err != nil || f.Class != elf.ELFCLASS64 || f.ByteOrder != binary.LittleEndian {
		return code
	}
	table := f.Section(".wasmtime.addrmap")
	if table == nil || table.Size < count {
		return code
	}
	from, cut := table.Offset+count, (table.Size-count)/align*align
	shift := func(offset []byte) {
		if at := f.ByteOrder.Uint64(offset); at >= from+cut {
			f.ByteOrder.PutUint64(offset, at-cut)
		}
	}
	var section elf.Section64
	headersAt := code[unsafe.Offsetof(elf.Header64{}.Shoff):]
	header := code[f.ByteOrder.Uint64(headersAt):]
	for _, s := range f.Sections {
		if s == table {
			f.ByteOrder.PutUint64(header[unsafe.Offsetof(section.Size):], count)
		}
		shift(header[unsafe.Offsetof(section.Off):])
		header = header[unsafe.Sizeof(section):]
	}
	shift(headersAt)
	clear(code[table.Offset:from])
	return slices.Delete(code, int(from), int(from+cut))
}
