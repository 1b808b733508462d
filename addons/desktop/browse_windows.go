package desktop

import (
	"context"
	"runtime"

	"golang.org/x/sys/windows"
)

// browse opens a URL from pageURL in the user's browser. No command interpreter sees the URL, and only
// administrators can read another user's command lines.
func browse(_ context.Context, url string, _ bool) error {
	target, err := windows.UTF16PtrFromString(url)
	if err != nil {
		return err
	}
	runtime.LockOSThread() // ShellExecute may need COM, which is initialized per thread
	defer runtime.UnlockOSThread()
	err = windows.CoInitializeEx(0, windows.COINIT_APARTMENTTHREADED|windows.COINIT_DISABLE_OLE1DDE)
	if err == nil {
		defer windows.CoUninitialize()
	}
	return windows.ShellExecute(0, nil, target, nil, nil, windows.SW_SHOWNORMAL)
}
