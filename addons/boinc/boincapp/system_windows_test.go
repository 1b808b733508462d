package boincapp

import (
	"crypto/rand"

	"golang.org/x/sys/windows"
)

const (
	exitKilled = 1
	diskFull   = windows.ERROR_DISK_FULL
)

// shareMemory creates the shared memory, as BOINC's client does.
func (s *stage) shareMemory() {
	s.memoryName = "boinc_" + rand.Text()
	name := windows.StringToUTF16Ptr("shm_" + s.memoryName)
	section := must(windows.CreateFileMapping(windows.InvalidHandle, nil, windows.PAGE_READWRITE, 0, memorySize, name))
	s.Cleanup(func() { _ = windows.CloseHandle(section) })
}
