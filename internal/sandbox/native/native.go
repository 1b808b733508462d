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
