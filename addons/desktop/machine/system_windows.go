package machine

import (
	"runtime"
	"slices"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// pc asks Windows. How hot processors are, it tells administrators alone.
type pc struct{ nothing }

var (
	user32   = windows.NewLazySystemDLL("user32.dll")
	shell32  = windows.NewLazySystemDLL("shell32.dll")
	kernel32 = windows.NewLazySystemDLL("kernel32.dll")
	iphlpapi = windows.NewLazySystemDLL("iphlpapi.dll")

	getLastInputInfo     = user32.NewProc("GetLastInputInfo")
	getWindowInfo        = user32.NewProc("GetWindowInfo")
	monitorFromWindow    = user32.NewProc("MonitorFromWindow")
	getMonitorInfo       = user32.NewProc("GetMonitorInfoW")
	getNotificationState = shell32.NewProc("SHQueryUserNotificationState")
	getTickCount         = kernel32.NewProc("GetTickCount")
	getSystemPowerStatus = kernel32.NewProc("GetSystemPowerStatus")
	getMemoryStatus      = kernel32.NewProc("GlobalMemoryStatusEx")
	getConnectivityHint  = iphlpapi.NewProc("GetNetworkConnectivityHint")
)

func thisSystem() system { return &pc{} }

// OwnLimits returns the machine's CPUs and memory.
func OwnLimits() Limits {
	var status struct { // MEMORYSTATUSEX
		size, _  uint32
		physical uint64
		_        [6]uint64
	}
	status.size = uint32(unsafe.Sizeof(status))
	_, _, _ = getMemoryStatus.Call(uintptr(unsafe.Pointer(&status))) // 0 bytes means unknown
	return Limits{Cores: runtime.NumCPU(), Memory: status.physical}
}

func (p *pc) usedAt(now time.Time) (at time.Time, known bool) {
	var session uint32
	if windows.ProcessIdToSessionId(windows.GetCurrentProcessId(), &session) != nil || session == 0 {
		return at, false // a service hears of no key
	}
	if othersActive(session) {
		return now, true
	}
	input := struct{ size, tick uint32 }{size: 8}
	if ok, _, _ := getLastInputInfo.Call(uintptr(unsafe.Pointer(&input))); ok == 0 {
		return at, false
	}
	var state int32
	if failed, _, _ := getNotificationState.Call(uintptr(unsafe.Pointer(&state))); failed == 0 && filled(state, foreground()) {
		return now, true
	}
	tick, _, _ := getTickCount.Call()
	return now.Add(-sinceTick(uint32(tick), input.tick)), true
}

// othersActive reports whether another user is at the PC.
func othersActive(own uint32) bool {
	var sessions *windows.WTS_SESSION_INFO
	var count uint32
	if windows.WTSEnumerateSessions(0, 0, 1, &sessions, &count) != nil {
		return windows.WTSGetActiveConsoleSessionId() != own
	}
	defer windows.WTSFreeMemory(uintptr(unsafe.Pointer(sessions)))
	return slices.ContainsFunc(unsafe.Slice(sessions, count), func(s windows.WTS_SESSION_INFO) bool {
		return otherUser(own, s.SessionID, s.State)
	})
}

// foreground describes the window that has the focus. If it has just closed, the calls fail and leave the class empty.
func foreground() window {
	info := struct { // WINDOWINFO
		size       uint32
		_, content rect
		_          [6]uint32
	}{size: 60}
	screen := struct { // MONITORINFO
		size   uint32
		bounds rect
		_      [5]uint32
	}{size: 40}
	const nearest = 2 // MONITOR_DEFAULTTONEAREST
	handle := windows.GetForegroundWindow()
	monitor, _, _ := monitorFromWindow.Call(uintptr(handle), nearest)
	_, _, _ = getMonitorInfo.Call(monitor, uintptr(unsafe.Pointer(&screen)))
	_, _, _ = getWindowInfo.Call(uintptr(handle), uintptr(unsafe.Pointer(&info)))
	var class [32]uint16
	_, _ = windows.GetClassName(handle, &class[0], int32(len(class)))
	return window{windows.UTF16ToString(class[:]), info.content, screen.bounds}
}

func (p *pc) power(time.Time) (battery bool, charge int, known bool) {
	var s powerStatus
	if ok, _, _ := getSystemPowerStatus.Call(uintptr(unsafe.Pointer(&s))); ok == 0 {
		return false, 0, false
	}
	return s.read()
}

func (p *pc) others(now time.Time) (percent int, known bool) { return thisCensus().percent(now) }

func (p *pc) running(now time.Time, names []string) (found []string, known bool) {
	shown := map[string]bool{}
	for _, one := range thisCensus().processes(now) {
		shown[plainName(one.name)] = true
	}
	return among(names, func(name string) bool { return shown[plainName(name)] }), len(shown) > 0
}

func (p *pc) metered(time.Time) (costs, known bool) {
	if getConnectivityHint.Find() != nil { // it came with Windows 10, version 2004
		return false, false
	}
	var hint connectivityHint
	failed, _, _ := getConnectivityHint.Call(uintptr(unsafe.Pointer(&hint)))
	return hint.metered(), uint32(failed) == 0
}
