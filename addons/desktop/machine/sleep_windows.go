package machine

import (
	"context"
	"fmt"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

var (
	powrprof = windows.NewLazySystemDLL("powrprof.dll")

	registerSuspendResume   = powrprof.NewProc("PowerRegisterSuspendResumeNotification")
	unregisterSuspendResume = powrprof.NewProc("PowerUnregisterSuspendResumeNotification")
	powerCreateRequest      = kernel32.NewProc("PowerCreateRequest")
	powerSetRequest         = kernel32.NewProc("PowerSetRequest")
	powerClearRequest       = kernel32.NewProc("PowerClearRequest")
)

const (
	eventSuspend = 0x04 // PBT_APMSUSPEND
	eventResume  = 0x12 // PBT_APMRESUMEAUTOMATIC, which is sent whether or not a person woke the machine

	beforeSleep = 1500 * time.Millisecond // Windows waits for about two seconds
)

// FollowSleep tells s when the machine is about to sleep and when it has woken, until ctx ends.
func FollowSleep(ctx context.Context, s Sleeper) {
	const byCallback = 2 // DEVICE_NOTIFY_CALLBACK
	subscriber := &struct{ callback, context uintptr }{callback: powerCallback(ctx, s)}
	var registration uintptr
	failed, _, _ := registerSuspendResume.Call(byCallback, uintptr(unsafe.Pointer(subscriber)), uintptr(unsafe.Pointer(&registration)))
	if uint32(failed) != 0 {
		return // tasks are then frozen with the rest of the machine
	}
	<-ctx.Done()
	_, _, _ = unregisterSuspendResume.Call(registration)
	runtime.KeepAlive(subscriber)
}

// powerCallback returns the function that Windows calls, on a thread of its own, for each power event.
func powerCallback(ctx context.Context, s Sleeper) uintptr {
	return windows.NewCallback(func(_ uintptr, event uint32, _ uintptr) uintptr {
		switch event {
		case eventSuspend:
			ctx, cancel := context.WithTimeout(ctx, beforeSleep)
			defer cancel()
			s.Sleep(ctx)
		case eventResume:
			s.Wake()
		}
		return 0
	})
}

// preventSleep makes a power request, which "powercfg /requests" lists, and which ends with the process.
func preventSleep() (release func(), err error) {
	const simpleString, systemRequired, executionRequired = 1, 1, 3
	reason := struct { // REASON_CONTEXT
		version, flags uint32
		text           *uint16
		_              [2]uint64 // the rest of a union
	}{flags: simpleString, text: windows.StringToUTF16Ptr(awakeReason)}
	request, _, err := powerCreateRequest.Call(uintptr(unsafe.Pointer(&reason)))
	if windows.Handle(request) == windows.InvalidHandle {
		return nil, fmt.Errorf("creating a power request: %w", err)
	}
	ok, _, err := powerSetRequest.Call(request, systemRequired)
	if ok == 0 {
		_ = windows.CloseHandle(windows.Handle(request))
		return nil, fmt.Errorf("setting a power request: %w", err)
	}
	_, _, _ = powerSetRequest.Call(request, executionRequired) // matters only with Modern Standby
	return func() {
		_, _, _ = powerClearRequest.Call(request, executionRequired)
		_, _, _ = powerClearRequest.Call(request, systemRequired)
		_ = windows.CloseHandle(windows.Handle(request))
	}, nil
}
