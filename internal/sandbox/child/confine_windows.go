package child

import (
	"errors"
	"fmt"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Confine completes the isolation that Start began.
func Confine() (Isolation, error) {
	if os.Getenv(strictVariable) == "" {
		return Isolation{}, SetIntegrity(lowestIntegrity)
	}
	if !inAppContainer() {
		return Isolation{}, errors.New("it was not started in an AppContainer")
	}
	_ = SetIntegrity(lowestIntegrity) // a container has low integrity already; this also makes its own directory read-only
	return Isolation{}, nil
}

func inAppContainer() bool {
	const tokenIsAppContainer = 29
	var inside, size uint32
	err := windows.GetTokenInformation(windows.GetCurrentProcessToken(), tokenIsAppContainer, (*byte)(unsafe.Pointer(&inside)), 4, &size)
	return err == nil && inside != 0
}

// The SIDs of two integrity levels.
const (
	LowIntegrity    = "S-1-16-4096"
	lowestIntegrity = "S-1-16-0"
)

// SetIntegrity lowers this process's integrity level, so that it cannot write to any object of a higher level.
func SetIntegrity(level string) error {
	sid, err := windows.StringToSid(level)
	if err != nil {
		return err
	}
	var token windows.Token
	if err := windows.OpenProcessToken(windows.CurrentProcess(), windows.TOKEN_ADJUST_DEFAULT|windows.TOKEN_QUERY, &token); err != nil {
		return fmt.Errorf("opening the process token: %w", err)
	}
	defer token.Close()
	label := windows.Tokenmandatorylabel{Label: windows.SIDAndAttributes{Sid: sid, Attributes: windows.SE_GROUP_INTEGRITY}}
	if err := windows.SetTokenInformation(token, windows.TokenIntegrityLevel, (*byte)(unsafe.Pointer(&label)), label.Size()); err != nil {
		return fmt.Errorf("lowering the integrity level: %w", err)
	}
	return nil
}

// LimitMemory does nothing, because Start has set the limit.
func (Isolation) LimitMemory(uint64) error { return nil }

// CPUTime returns the CPU time that this process has used.
func CPUTime() time.Duration {
	var created, exited, kernel, user windows.Filetime
	if windows.GetProcessTimes(windows.CurrentProcess(), &created, &exited, &kernel, &user) != nil {
		return 0
	}
	return ticks(kernel) + ticks(user)
}

// ticks reads a duration in units of 100 ns.
func ticks(f windows.Filetime) time.Duration {
	return time.Duration(uint64(f.HighDateTime)<<32|uint64(f.LowDateTime)) * 100
}

// Reserve returns n bytes of address space. They are unusable, and cost no memory, until they are passed to Commit.
func Reserve(n uint64) ([]byte, error) {
	if n == 0 {
		return nil, nil
	}
	address, err := windows.VirtualAlloc(0, uintptr(n), windows.MEM_RESERVE, windows.PAGE_NOACCESS)
	if err != nil {
		return nil, err
	}
	return unsafe.Slice(*(**byte)(unsafe.Pointer(&address)), n), nil
}

// Commit makes reserved bytes usable. They start as zeros, and count against the machine's memory even if untouched.
func Commit(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	_, err := windows.VirtualAlloc(uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), windows.MEM_COMMIT, windows.PAGE_READWRITE)
	return err
}
