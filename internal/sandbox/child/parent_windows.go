package child

import (
	"errors"
	"os"
	"unsafe"

	"golang.org/x/sys/windows"
)

var (
	ntdll          = windows.NewLazySystemDLL("ntdll.dll")
	suspendProcess = ntdll.NewProc("NtSuspendProcess")
	resumeProcess  = ntdll.NewProc("NtResumeProcess")
	getNextThread  = ntdll.NewProc("NtGetNextThread")
	getMemoryInfo  = windows.NewLazySystemDLL("kernel32.dll").NewProc("K32GetProcessMemoryInfo")
)

// Kill kills a child if it is still alive. Its job object keeps it from starting other processes.
func Kill(p *os.Process) { _ = withAccess(p, windows.PROCESS_TERMINATE, terminate) }

func terminate(process windows.Handle) error { return windows.TerminateProcess(process, 1) }

// withAccess calls use with a handle that has more rights than the one from os.FindProcess.
func withAccess(p *os.Process, access uint32, use func(windows.Handle) error) (err error) {
	gone := p.WithHandle(func(uintptr) { // keeps the ID from being reused
		var process windows.Handle
		process, err = windows.OpenProcess(access, false, uint32(p.Pid))
		if err == nil {
			err = errors.Join(use(process), windows.CloseHandle(process))
		}
	})
	return errors.Join(gone, err)
}

// Pause stops or resumes a child. Windows counts the calls, so they must alternate.
func Pause(p *os.Process, stop bool) error {
	call := resumeProcess
	if stop {
		call = suspendProcess
	}
	if err := call.Find(); err != nil {
		return err
	}
	return withAccess(p, windows.PROCESS_SUSPEND_RESUME, func(process windows.Handle) error {
		status, _, _ := call.Call(uintptr(process))
		if uint32(status) != 0 {
			return windows.NTStatus(status)
		}
		return nil
	})
}

// memoryCounters is PROCESS_MEMORY_COUNTERS.
type memoryCounters struct {
	_             [2]uint32
	_, workingSet uintptr
	_             [6]uintptr
}

// StatOf returns the resource usage of a process, and whether it is known.
func StatOf(p *os.Process) (s Stat, known bool) {
	err := withAccess(p, windows.PROCESS_QUERY_INFORMATION, func(process windows.Handle) error {
		var counters memoryCounters
		ok, _, err := getMemoryInfo.Call(uintptr(process), uintptr(unsafe.Pointer(&counters)), unsafe.Sizeof(counters))
		if uint32(ok) == 0 {
			return err
		}
		s = Stat{Memory: uint64(counters.workingSet), Threads: countThreads(process)}
		return nil
	})
	return s, err == nil
}

// countThreads stops counting once the limit is exceeded. The documented way, a Toolhelp snapshot, would list every
// thread on the machine, twice a second for each task.
func countThreads(process windows.Handle) (n int) {
	if getNextThread.Find() != nil {
		return 0
	}
	var thread windows.Handle
	for ; n <= MaxThreads; n++ {
		status, _, _ := getNextThread.Call(uintptr(process), uintptr(thread), windows.THREAD_QUERY_LIMITED_INFORMATION, 0, 0, uintptr(unsafe.Pointer(&thread)))
		if uint32(status) != 0 {
			break
		}
		defer windows.CloseHandle(thread)
	}
	return n
}

// PeakMemory returns 0, because os.ProcessState does not have this figure on Windows.
func PeakMemory(*os.ProcessState) uint64 { return 0 }
