package native_test

import (
	"encoding/binary"
	"errors"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/containers/greeter"
	"github.com/sheafgrid/sheaf/internal/sandbox/native"
	"github.com/sheafgrid/sheaf/task"
)

// executable is the smallest one: its headers, and one segment of a kind.
func executable(change func(b []byte)) []byte {
	b := make([]byte, 64+2*56)
	copy(b, "\x7fELF\x02\x01\x01")
	le := binary.LittleEndian
	le.PutUint16(b[16:], 2)
	le.PutUint16(b[18:], 62)
	le.PutUint64(b[24:], 0x400078)
	le.PutUint64(b[32:], 64)
	le.PutUint16(b[54:], 56)
	le.PutUint16(b[56:], 2)
	le.PutUint32(b[64:], 1)
	le.PutUint64(b[64+32:], uint64(len(b)))
	change(b)
	return b
}

func TestMeter(t *testing.T) {
	le := binary.LittleEndian
	for _, c := range []struct {
		name   string
		change func(b []byte)
		want   uint16
		says   string
	}{
		{"amd64", func([]byte) {}, task.MeterLinuxAMD64, ""},
		{"arm64", func(b []byte) { le.PutUint16(b[18:], 183) }, task.MeterLinuxARM64, ""},
		{"static and movable", func(b []byte) { le.PutUint16(b[16:], 3) }, task.MeterLinuxAMD64, ""},
		{"riscv", func(b []byte) { le.PutUint16(b[18:], 243) }, 0, "amd64 or arm64"},
		{"32 bits", func(b []byte) { b[4] = 1 }, 0, "64-bit"},
		{"FreeBSD", func(b []byte) { b[7] = 9 }, 0, "Linux"},
		{"an object file", func(b []byte) { le.PutUint16(b[16:], 1) }, 0, "link it"},
		{"a library", func(b []byte) { le.PutUint64(b[24:], 0) }, 0, "library"},
		{"dynamic", func(b []byte) { le.PutUint32(b[64+56:], 3); le.PutUint64(b[64+56+32:], 4) }, 0, "link it statically"},
		{"headers beyond the end", func(b []byte) { le.PutUint64(b[32:], 1<<63) }, 0, "truncated"},
		{"a segment beyond the end", func(b []byte) { le.PutUint64(b[64+8:], 1) }, 0, "truncated"},
		{"a script", func(b []byte) { copy(b, "#!/bin/sh") }, 0, "not a Linux ELF file"},
	} {
		got, err := native.Meter(executable(c.change))
		if c.says == "" && (err != nil || got != c.want) {
			t.Errorf("%s: meter %d, %v, want %d", c.name, got, err, c.want)
		}
		if c.says != "" && (!errors.Is(err, native.ErrProgram) || !strings.Contains(err.Error(), c.says)) {
			t.Errorf("%s: got %v, want one that says %q", c.name, err, c.says)
		}
	}
}

// What Hello makes is run by package sandbox's tests.
func TestHello(t *testing.T) {
	for _, want := range []uint16{task.MeterLinuxAMD64, task.MeterLinuxARM64} {
		if got, err := native.Meter(greeter.Hello(want)); got != want || err != nil {
			t.Errorf("meter %d, %v, want %d", got, err, want)
		}
	}
	if b := greeter.Hello(2); b != nil {
		t.Errorf("%d bytes for no platform", len(b))
	}
}

func FuzzMeter(f *testing.F) {
	f.Add(executable(func([]byte) {}))
	f.Add([]byte("\x7fELF"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := native.Meter(b); err == nil && !task.PlatformOf(m).Native() {
			t.Errorf("meter %d is no native program's", m)
		}
	})
}
