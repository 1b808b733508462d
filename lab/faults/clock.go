package faults

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/lab/processes"
)

// epochGap is the number of seconds from 1885, where a time.Time starts counting, to 1970, where the kernel does.
const epochGap = 2_682_288_000

// Clock steps the wall clock of single processes of a Go program, and leaves the machine's clock alone.
//
// Linux has no namespace for the wall clock, and Go does not call the C library, where libfaketime works. So Clock changes
// the constant epochGap in the process's own copy of time.Now. This needs no help from the program, and works with old
// releases too. The monotonic clock and the timestamps of files are not affected.
type Clock struct{ address int64 }

// FindClock locates the clock of a program for x86-64 that has its symbol table.
func FindClock(program string) (Clock, error) {
	f, err := elf.Open(program)
	if err != nil {
		return Clock{}, err
	}
	defer f.Close()
	symbols, _ := f.Symbols() // a missing table is reported below
	i := slices.IndexFunc(symbols, func(s elf.Symbol) bool { return s.Name == "time.Now" })
	if i < 0 || f.Machine != elf.EM_X86_64 || f.Type != elf.ET_EXEC {
		return Clock{}, fmt.Errorf("cannot find time.Now in %s; build it for x86-64 with a plain go build", program)
	}
	now := symbols[i]
	text, code := f.Sections[now.Section], make([]byte, now.Size)
	if _, err := text.ReadAt(code, int64(now.Value-text.Addr)); err != nil {
		return Clock{}, err
	}
	gap := binary.LittleEndian.AppendUint32(nil, epochGap)
	if bytes.Count(code, gap) != 1 {
		return Clock{}, fmt.Errorf("time.Now in %s has unfamiliar code; adapt FindClock to this version of Go", program)
	}
	return Clock{int64(now.Value) + int64(bytes.Index(code, gap))}, nil
}

// Set puts the clock of a running process ahead of the machine's by whole seconds, until it ends or calls exec.
func (c Clock) Set(p *processes.Process, ahead time.Duration) error {
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", p.Cmd.Process.Pid), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = memory.WriteAt(binary.LittleEndian.AppendUint32(nil, uint32(epochGap+ahead/time.Second)), c.address)
	return errors.Join(err, memory.Close())
}
