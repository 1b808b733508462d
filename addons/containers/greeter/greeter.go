// Package greeter builds a minimal Linux executable, with which a machine finds out whether it can run native programs.
package greeter

import (
	"debug/elf"
	"encoding/binary"

	"github.com/sheafgrid/sheaf/task"
)

// helloCode calls write(1, line, 6) and exit_group(0). The line must follow the code.
var helloCode = map[uint16][]byte{
	task.MeterLinuxAMD64: []byte("\xb8\x01\x00\x00\x00\xbf\x01\x00\x00\x00\x48\x8d\x35\x10\x00\x00\x00" +
		"\xba\x06\x00\x00\x00\x0f\x05\xb8\xe7\x00\x00\x00\x31\xff\x0f\x05"),
	task.MeterLinuxARM64: []byte("\x08\x08\x80\xd2\x20\x00\x80\xd2\xc1\x00\x00\x10\xc2\x00\x80\xd2\x01\x00\x00\xd4" +
		"\xc8\x0b\x80\xd2\x00\x00\x80\xd2\x01\x00\x00\xd4"),
}

// HelloLine is what Hello's program prints.
const HelloLine = "hello\n"

// Hello returns the executable for a meter, or nil if the meter is not one for executables.
func Hello(meter uint16) []byte {
	code, machine := helloCode[meter], elf.EM_X86_64
	if code == nil {
		return nil
	}
	if meter == task.MeterLinuxARM64 {
		machine = elf.EM_AARCH64
	}
	const address, headerSize, segmentSize = 0x400000, 64, 56
	size := uint64(headerSize + segmentSize + len(code) + len(HelloLine))
	header := elf.Header64{
		Type: uint16(elf.ET_EXEC), Machine: uint16(machine), Version: 1, Entry: address + headerSize + segmentSize,
		Phoff: headerSize, Ehsize: headerSize, Phentsize: segmentSize, Phnum: 1,
	}
	copy(header.Ident[:], elf.ELFMAG+"\x02\x01\x01") // 64 bits, little-endian, version 1
	segment := elf.Prog64{
		Type: uint32(elf.PT_LOAD), Flags: uint32(elf.PF_R | elf.PF_X), Vaddr: address, Paddr: address, Filesz: size, Memsz: size, Align: 0x1000,
	}
	b, _ := binary.Append(nil, binary.LittleEndian, header) // cannot fail for values of a fixed size
	b, _ = binary.Append(b, binary.LittleEndian, segment)
	return append(append(b, code...), HelloLine...)
}
