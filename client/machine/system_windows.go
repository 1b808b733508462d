package machine

import (
	"errors"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"github.com/sheafgrid/sheaf/internal/usage"
)

// pc asks Windows. How hot processors are, it tells administrators alone.
type pc struct {
	nothing
	load meter
	job  windows.Handle // this process and all that it starts; 0: there is none
}

var (
	user32   = windows.NewLazySystemDLL("user32.dll")
	shell32  = windows.NewLazySystemDLL("shell32.dll")
	kernel32 = windows.NewLazySystemDLL("kernel32.dll")

	getLastInputInfo     = user32.NewProc("GetLastInputInfo")
	getNotificationState = shell32.NewProc("SHQueryUserNotificationState")
	getTickCount         = kernel32.NewProc("GetTickCount")
	getSystemPowerStatus = kernel32.NewProc("GetSystemPowerStatus")
	getSystemTimes       = kernel32.NewProc("GetSystemTimes")
)

func thisSystem() system {
	p := &pc{}
	// What tasks took is counted by a job, those that have ended included.
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return p
	}
	if windows.AssignProcessToJobObject(job, windows.CurrentProcess()) != nil {
		_ = windows.CloseHandle(job) // nothing is in it
		return p
	}
	p.job = job
	return p
}

func (p *pc) usedAt(now time.Time) (at time.Time, known bool) {
	var session uint32
	if windows.ProcessIdToSessionId(windows.GetCurrentProcessId(), &session) != nil || session == 0 {
		return at, false // a service hears of no key
	}
	input := struct{ size, tick uint32 }{size: 8}
	if ok, _, _ := getLastInputInfo.Call(uintptr(unsafe.Pointer(&input))); ok == 0 {
		return at, false
	}
	var state int32
	if failed, _, _ := getNotificationState.Call(uintptr(unsafe.Pointer(&state))); failed == 0 && filled(state) {
		return now, true
	}
	tick, _, _ := getTickCount.Call()
	return now.Add(-sinceTick(uint32(tick), input.tick)), true
}

func (p *pc) power(time.Time) (battery bool, charge int, known bool) {
	var s powerStatus
	if ok, _, _ := getSystemPowerStatus.Call(uintptr(unsafe.Pointer(&s))); ok == 0 {
		return false, 0, false
	}
	return s.read()
}

func (p *pc) others(now time.Time) (percent int, known bool) { return p.load.others(now, p.times) }

func (p *pc) times() (usage.Machine, error) {
	if p.job == 0 {
		return usage.Machine{}, errors.New("the resource usage of tasks is unknown")
	}
	var idle, kernel, programs windows.Filetime
	if ok, _, err := getSystemTimes.Call(uintptr(unsafe.Pointer(&idle)), uintptr(unsafe.Pointer(&kernel)), uintptr(unsafe.Pointer(&programs))); ok == 0 {
		return usage.Machine{}, err
	}
	// JOBOBJECT_BASIC_ACCOUNTING_INFORMATION
	var own struct {
		User, Kernel, PeriodUser, PeriodKernel uint64
		Faults, Processes, Active, Terminated  uint32
	}
	if err := windows.QueryInformationJobObject(p.job, windows.JobObjectBasicAccountingInformation, uintptr(unsafe.Pointer(&own)), uint32(unsafe.Sizeof(own)), nil); err != nil {
		return usage.Machine{}, err
	}
	units := func(t windows.Filetime) uint64 { return uint64(t.HighDateTime)<<32 | uint64(t.LowDateTime) }
	return spent(units(idle), units(kernel), units(programs), own.User+own.Kernel), nil
}

func (p *pc) running(_ time.Time, names []string) (found []string, known bool) {
	all, err := windows.CreateToolhelp32Snapshot(windows.TH32CS_SNAPPROCESS, 0)
	if err != nil {
		return nil, false
	}
	defer windows.CloseHandle(all)
	shown := map[string]bool{}
	entry := windows.ProcessEntry32{}
	entry.Size = uint32(unsafe.Sizeof(entry))
	for err = windows.Process32First(all, &entry); err == nil; err = windows.Process32Next(all, &entry) {
		shown[plainName(windows.UTF16ToString(entry.ExeFile[:]))] = true
	}
	return among(names, func(name string) bool { return shown[plainName(name)] }), len(shown) > 0
}

func (p *pc) close() {
	if p.job != 0 {
		_ = windows.CloseHandle(p.job) // it goes when the last process in it does
		p.job = 0
	}
}
