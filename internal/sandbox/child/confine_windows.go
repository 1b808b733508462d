package child

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Prepare has a child start without a window, with the lowest priority, and out of reach of the parent's Ctrl-C.
func Prepare(cmd *exec.Cmd) {
	cmd.Dir = filepath.VolumeName(cmd.Path) + `\`
	cmd.SysProcAttr = &syscall.SysProcAttr{
		HideWindow:    true,
		CreationFlags: windows.CREATE_NO_WINDOW | windows.CREATE_NEW_PROCESS_GROUP | windows.IDLE_PRIORITY_CLASS,
	}
}

// Kill kills a child if it is still alive. Its job object keeps it from starting other processes.
func Kill(p *os.Process) { _ = p.Kill() }

// Pause stops or resumes a child.
func Pause(p *os.Process, stop bool) (err error) {
	name := "NtResumeProcess"
	if stop {
		name = "NtSuspendProcess"
	}
	call := windows.NewLazySystemDLL("ntdll.dll").NewProc(name)
	if err := call.Find(); err != nil {
		return err
	}
	handled := p.WithHandle(func(handle uintptr) {
		if status, _, _ := call.Call(handle); status != 0 {
			err = windows.NTStatus(status)
		}
	})
	return errors.Join(handled, err)
}

// StatOf reports nothing, because the child's job object limits its memory.
func StatOf(*os.Process) (Stat, bool) { return Stat{}, false }

// Confine permanently isolates this process from the rest of the machine.
func Confine() (Isolation, error) {
	err := enterJob(windows.JobObjectExtendedLimitInformation, windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION{
		BasicLimitInformation: windows.JOBOBJECT_BASIC_LIMIT_INFORMATION{
			LimitFlags: windows.JOB_OBJECT_LIMIT_ACTIVE_PROCESS | windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE |
				windows.JOB_OBJECT_LIMIT_DIE_ON_UNHANDLED_EXCEPTION,
			ActiveProcessLimit: 1,
		},
	})
	if err != nil {
		return Isolation{}, err
	}
	err = enterJob(windows.JobObjectBasicUIRestrictions, windows.JOBOBJECT_BASIC_UI_RESTRICTIONS{
		UIRestrictionsClass: windows.JOB_OBJECT_UILIMIT_DESKTOP | windows.JOB_OBJECT_UILIMIT_DISPLAYSETTINGS |
			windows.JOB_OBJECT_UILIMIT_EXITWINDOWS | windows.JOB_OBJECT_UILIMIT_GLOBALATOMS | windows.JOB_OBJECT_UILIMIT_HANDLES |
			windows.JOB_OBJECT_UILIMIT_READCLIPBOARD | windows.JOB_OBJECT_UILIMIT_SYSTEMPARAMETERS | windows.JOB_OBJECT_UILIMIT_WRITECLIPBOARD,
	})
	if err != nil {
		return Isolation{}, err
	}
	return Isolation{}, lowerIntegrity()
}

// lowerIntegrity gives this process the lowest integrity level, so that it cannot write to any object of a higher level.
func lowerIntegrity() error {
	untrusted, err := windows.StringToSid("S-1-16-0")
	if err != nil {
		return err
	}
	var token windows.Token
	if err := windows.OpenProcessToken(windows.CurrentProcess(), windows.TOKEN_ADJUST_DEFAULT|windows.TOKEN_QUERY, &token); err != nil {
		return fmt.Errorf("opening the process token: %w", err)
	}
	defer token.Close()
	label := windows.Tokenmandatorylabel{Label: windows.SIDAndAttributes{Sid: untrusted, Attributes: windows.SE_GROUP_INTEGRITY}}
	if err := windows.SetTokenInformation(token, windows.TokenIntegrityLevel, (*byte)(unsafe.Pointer(&label)), label.Size()); err != nil {
		return fmt.Errorf("lowering the integrity level: %w", err)
	}
	return nil
}

// LimitMemory limits the memory that this process may commit to n bytes plus what the Go runtime needs.
func (Isolation) LimitMemory(n uint64) error {
	return enterJob(windows.JobObjectExtendedLimitInformation, windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION{
		BasicLimitInformation: windows.JOBOBJECT_BASIC_LIMIT_INFORMATION{LimitFlags: windows.JOB_OBJECT_LIMIT_PROCESS_MEMORY},
		ProcessMemoryLimit:    uintptr(n + runtimeCommit),
	})
}

// runtimeCommit is more than a Go process commits before it does anything.
const runtimeCommit = 64 << 20

// enterJob puts this process into a new job object with the given limits, nested in its existing jobs. The job ends with
// the process.
func enterJob[Limits any](kind uint32, limits Limits) error {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return fmt.Errorf("creating a job object: %w", err)
	}
	_, err = windows.SetInformationJobObject(job, kind,
		uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits)))
	if err != nil {
		return fmt.Errorf("setting the job object's limits: %w", err)
	}
	if err := windows.AssignProcessToJobObject(job, windows.CurrentProcess()); err != nil {
		return fmt.Errorf("assigning the process to a job object: %w", err)
	}
	return nil
}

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

// Reserve returns n zero bytes whose pages are allocated on first use.
func Reserve(n uint64) ([]byte, error) { return make([]byte, n), nil }

// PeakMemory returns 0, because Windows does not keep this figure after a process has exited.
func PeakMemory(*os.ProcessState) uint64 { return 0 }
