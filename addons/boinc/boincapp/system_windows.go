package boincapp

import (
	"errors"
	"fmt"
	"unsafe"

	"golang.org/x/sys/windows"
)

// mapMemory maps the section that the client has made. One that runs as a service makes it for all sessions.
func mapMemory(s *slot) (memory []byte, unmap func() error, err error) {
	const access = windows.FILE_MAP_READ | windows.FILE_MAP_WRITE
	open := windows.NewLazySystemDLL("kernel32.dll").NewProc("OpenFileMappingW")
	for _, prefix := range []string{`Global\shm_`, "shm_"} {
		name, bad := windows.UTF16PtrFromString(prefix + s.memoryName)
		if bad != nil {
			return nil, nil, bad
		}
		var section uintptr
		if section, _, err = open.Call(access, 0, uintptr(unsafe.Pointer(name))); section == 0 {
			continue
		}
		address, err := windows.MapViewOfFile(windows.Handle(section), access, 0, 0, memorySize)
		_ = windows.CloseHandle(windows.Handle(section)) // the view keeps it
		if err != nil {
			return nil, nil, err
		}
		return unsafe.Slice((*byte)(unsafe.Add(nil, address)), memorySize), func() error { return windows.UnmapViewOfFile(address) }, nil
	}
	return nil, nil, fmt.Errorf("shared memory %q: %w", s.memoryName, err)
}

// watchProcess returns what tells whether a process has ended; nil if this user may not know. The handle stays open, so
// that no other process gets the number.
func watchProcess(pid int) (gone func() bool) {
	process, err := windows.OpenProcess(windows.SYNCHRONIZE, false, uint32(pid))
	if errors.Is(err, windows.ERROR_ACCESS_DENIED) {
		return nil
	}
	if err != nil {
		return func() bool { return true }
	}
	return func() bool {
		event, err := windows.WaitForSingleObject(process, 0)
		return err == nil && event == windows.WAIT_OBJECT_0
	}
}
