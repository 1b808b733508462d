package sandbox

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

// prepare sets what a child process gets from its birth: no window, no Ctrl-C of the parent's, and the lowest priority.
func prepare(cmd *exec.Cmd) {
	cmd.Dir = filepath.VolumeName(cmd.Path) + `\`
	cmd.SysProcAttr = &syscall.SysProcAttr{
		HideWindow:    true,
		CreationFlags: windows.CREATE_NO_WINDOW | windows.CREATE_NEW_PROCESS_GROUP | windows.IDLE_PRIORITY_CLASS,
	}
}

// widen leaves a pipe as the system makes it.
func widen(*os.File) {}

// killGroup kills a child process. Its job (confine) lets it start no other.
func killGroup(p *os.Process) error { return p.Kill() }

// haltGroup stops a child process, or lets it go on.
func haltGroup(p *os.Process, stop bool) (err error) {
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

// usageOf knows nothing: the child's job limits its memory.
func usageOf(*os.Process) (usage, error) { return usage{}, errors.ErrUnsupported }

// confine puts up the system's walls around this process, for good. It is the one place for that.
func confine() (walls, error) {
	err := enterJob(windows.JobObjectExtendedLimitInformation, windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION{
		BasicLimitInformation: windows.JOBOBJECT_BASIC_LIMIT_INFORMATION{
			LimitFlags: windows.JOB_OBJECT_LIMIT_ACTIVE_PROCESS | windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE |
				windows.JOB_OBJECT_LIMIT_DIE_ON_UNHANDLED_EXCEPTION,
			ActiveProcessLimit: 1,
		},
	})
	if err != nil {
		return walls{}, err
	}
	err = enterJob(windows.JobObjectBasicUIRestrictions, windows.JOBOBJECT_BASIC_UI_RESTRICTIONS{
		UIRestrictionsClass: windows.JOB_OBJECT_UILIMIT_DESKTOP | windows.JOB_OBJECT_UILIMIT_DISPLAYSETTINGS |
			windows.JOB_OBJECT_UILIMIT_EXITWINDOWS | windows.JOB_OBJECT_UILIMIT_GLOBALATOMS | windows.JOB_OBJECT_UILIMIT_HANDLES |
			windows.JOB_OBJECT_UILIMIT_READCLIPBOARD | windows.JOB_OBJECT_UILIMIT_SYSTEMPARAMETERS | windows.JOB_OBJECT_UILIMIT_WRITECLIPBOARD,
	})
	if err != nil {
		return walls{}, err
	}
	return walls{}, distrust()
}

// distrust gives this process the lowest integrity: it can write to nothing of a higher one.
func distrust() error {
	untrusted, err := windows.StringToSid("S-1-16-0")
	if err != nil {
		return err
	}
	var token windows.Token
	if err := windows.OpenProcessToken(windows.CurrentProcess(), windows.TOKEN_ADJUST_DEFAULT|windows.TOKEN_QUERY, &token); err != nil {
		return fmt.Errorf("own token: %w", err)
	}
	defer token.Close()
	label := windows.Tokenmandatorylabel{Label: windows.SIDAndAttributes{Sid: untrusted, Attributes: windows.SE_GROUP_INTEGRITY}}
	if err := windows.SetTokenInformation(token, windows.TokenIntegrityLevel, (*byte)(unsafe.Pointer(&label)), label.Size()); err != nil {
		return fmt.Errorf("lowest integrity: %w", err)
	}
	return nil
}

// limitMemory bounds the memory that this process may commit, to n bytes and what the Go runtime had before.
func (walls) limitMemory(n uint64) error {
	return enterJob(windows.JobObjectExtendedLimitInformation, windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION{
		BasicLimitInformation: windows.JOBOBJECT_BASIC_LIMIT_INFORMATION{LimitFlags: windows.JOB_OBJECT_LIMIT_PROCESS_MEMORY},
		ProcessMemoryLimit:    uintptr(n + runtimeCommit),
	})
}

// runtimeCommit is more than a Go process commits before it does anything.
const runtimeCommit = 64 << 20

// enterJob puts this process into a new job with limits, inside its others. The job ends with the process.
func enterJob[Limits any](kind uint32, limits Limits) error {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return fmt.Errorf("job: %w", err)
	}
	_, err = windows.SetInformationJobObject(job, kind,
		uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits)))
	if err != nil {
		return fmt.Errorf("job's limits: %w", err)
	}
	if err := windows.AssignProcessToJobObject(job, windows.CurrentProcess()); err != nil {
		return fmt.Errorf("entering a job: %w", err)
	}
	return nil
}

// cpuTime is the processor time that this process has taken.
func cpuTime() time.Duration {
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

// reserve returns n bytes of zeros, of which the system gives pages as they are touched.
func reserve(n uint64) ([]byte, error) { return make([]byte, n), nil }

// resident is 0: Windows keeps no such figure of a process that is gone.
func resident(*os.ProcessState) uint64 { return 0 }
