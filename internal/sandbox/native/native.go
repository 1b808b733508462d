// Package native tells whether a file is a program that runs on a machine without WebAssembly, and on which: an
// executable for Linux that needs nothing but itself.
//
// It is pure, reads the few headers that say so, and takes any bytes.
package native

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/sheafgrid/sheaf/task"
)

// ErrProgram is wrapped by every refusal. The text says how to build instead.
var ErrProgram = errors.New("the executable")

// magic is how executables of Linux begin. WebAssembly's begin otherwise.
var magic = []byte("\x7fELF")

// Is reports whether a file claims to be an executable of Linux.
func Is(b []byte) bool { return bytes.HasPrefix(b, magic) }

// What the fields of an executable's headers say.
const (
	headerSize  = 64
	segmentSize = 56

	class64      = 2
	lowestFirst  = 1
	systemV      = 0 // Linux's compilers write either of the two
	systemLinux  = 3
	kindProgram  = 2
	kindMoved    = 3 // it may lie anywhere in memory, as libraries do
	machineAMD64 = 62
	machineARM64 = 183

	segmentLoad   = 1
	segmentLoader = 3 // names the program that loads the libraries
)

// Meter returns the meter for what an executable runs on (task.PlatformOf). Errors wrap ErrProgram.
func Meter(b []byte) (uint16, error) {
	if !Is(b) || len(b) < headerSize {
		return 0, refuse("is not a Linux ELF file, or is truncated")
	}
	if b[4] != class64 || b[5] != lowestFirst || b[7] != systemV && b[7] != systemLinux {
		return 0, refuse("is not built for 64-bit Linux on amd64 or arm64")
	}
	kind, machine := binary.LittleEndian.Uint16(b[16:]), binary.LittleEndian.Uint16(b[18:])
	if kind != kindProgram && kind != kindMoved {
		return 0, refuse("is not a complete program: link it first")
	}
	meter := uint16(0)
	switch machine {
	case machineAMD64:
		meter = task.MeterLinuxAMD64
	case machineARM64:
		meter = task.MeterLinuxARM64
	default:
		return 0, refuse("is for an unsupported CPU architecture (ELF machine %d): build it for amd64 or arm64", machine)
	}
	return meter, checkSegments(b)
}

// checkSegments refuses what cannot run alone.
func checkSegments(b []byte) error {
	entry, at := binary.LittleEndian.Uint64(b[24:]), binary.LittleEndian.Uint64(b[32:])
	size, n := binary.LittleEndian.Uint16(b[54:]), uint64(binary.LittleEndian.Uint16(b[56:]))
	if size != segmentSize || at > uint64(len(b)) || n*segmentSize > uint64(len(b))-at {
		return refuse("is truncated")
	}
	loads := false
	for i := range n {
		s := b[at+i*segmentSize:][:segmentSize]
		offset, length := binary.LittleEndian.Uint64(s[8:]), binary.LittleEndian.Uint64(s[32:])
		if offset > uint64(len(b)) || length > uint64(len(b))-offset {
			return refuse("is truncated")
		}
		switch binary.LittleEndian.Uint32(s) {
		case segmentLoader:
			name := bytes.TrimRight(b[offset:][:min(length, 80)], "\x00")
			return refuse("is dynamically linked (with the loader %q), but the sandbox has no shared libraries: "+
				"link it statically (gcc -static, CGO_ENABLED=0 in Go, --target x86_64-unknown-linux-musl in Rust)", name)
		case segmentLoad:
			loads = true
		}
	}
	if !loads || entry == 0 {
		return refuse("has no entry point: is it a library?")
	}
	return nil
}

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w %s", ErrProgram, fmt.Sprintf(format, args...))
}

// helloCode is machine code that prints a line, which stands behind it, and ends: write(1, line, 6), exit_group(0).
var helloCode = map[uint16][]byte{
	task.MeterLinuxAMD64: []byte("\xb8\x01\x00\x00\x00\xbf\x01\x00\x00\x00\x48\x8d\x35\x10\x00\x00\x00" +
		"\xba\x06\x00\x00\x00\x0f\x05\xb8\xe7\x00\x00\x00\x31\xff\x0f\x05"),
	task.MeterLinuxARM64: []byte("\x08\x08\x80\xd2\x20\x00\x80\xd2\xc1\x00\x00\x10\xc2\x00\x80\xd2\x01\x00\x00\xd4" +
		"\xc8\x0b\x80\xd2\x00\x00\x80\xd2\x01\x00\x00\xd4"),
}

// HelloLine is what Hello's program prints.
const HelloLine = "hello\n"

// Hello is a tiny program with which a machine finds out whether it can run any; nil for an unknown meter.
func Hello(meter uint16) []byte {
	code := helloCode[meter]
	if code == nil {
		return nil
	}
	const where, readAndExecute, page = 0x400000, 5, 0x1000
	machine := uint16(machineAMD64)
	if meter == task.MeterLinuxARM64 {
		machine = machineARM64
	}
	size := uint64(headerSize + segmentSize + len(code) + len(HelloLine))
	le := binary.LittleEndian
	b := append(make([]byte, 0, size), magic...)
	b = append(b, class64, lowestFirst, 1, systemV, 0, 0, 0, 0, 0, 0, 0, 0)
	b = le.AppendUint16(le.AppendUint16(b, kindProgram), machine)
	b = le.AppendUint32(b, 1)
	for _, v := range []uint64{where + headerSize + segmentSize, headerSize, 0} { // where it begins, where the segment is told, no sections
		b = le.AppendUint64(b, v)
	}
	b = le.AppendUint32(b, 0)
	for _, v := range []uint16{headerSize, segmentSize, 1, 0, 0, 0} {
		b = le.AppendUint16(b, v)
	}
	b = le.AppendUint32(le.AppendUint32(b, segmentLoad), readAndExecute)
	for _, v := range []uint64{0, where, where, size, size, page} {
		b = le.AppendUint64(b, v)
	}
	return append(append(b, code...), HelloLine...)
}
