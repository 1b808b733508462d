package machine

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"unicode/utf16"
	"unsafe"

	"golang.org/x/sys/windows"
)

var (
	createWindow  = user32.NewProc("CreateWindowExW")
	destroyWindow = user32.NewProc("DestroyWindow")
	loadIcon      = user32.NewProc("LoadIconW")
	notifyIcon    = shell32.NewProc("Shell_NotifyIconW")
)

// iconData is NOTIFYICONDATAW.
type iconData struct {
	size               uint32
	window             uintptr
	id, flags, message uint32
	icon               uintptr
	tip                [128]uint16
	state, stateMask   uint32
	text               [256]uint16
	version            uint32
	title              [64]uint16
	infoFlags          uint32
	guid               windows.GUID
	balloonIcon        uintptr
}

// notify shows the notification from a temporary icon in the taskbar, which stays until ctx ends.
func notify(ctx context.Context, title, text string) error {
	const (
		messageOnly      = ^uintptr(2) // HWND_MESSAGE
		information      = 32516       // IDI_INFORMATION
		add, remove      = 0, 2        // NIM_ADD, NIM_DELETE
		hasIcon, hasText = 0x02, 0x10  // NIF_ICON, NIF_INFO
		silent           = 0x10        // NIIF_NOSOUND
	)
	runtime.LockOSThread() // a window belongs to the thread that created it
	defer runtime.UnlockOSThread()
	class := windows.StringToUTF16Ptr("STATIC")
	window, _, err := createWindow.Call(0, uintptr(unsafe.Pointer(class)), 0, 0, 0, 0, 0, 0, messageOnly, 0, 0, 0)
	if window == 0 {
		return fmt.Errorf("desktop notifications are unavailable: %w", err)
	}
	defer destroyWindow.Call(window)
	data := iconData{size: uint32(unsafe.Sizeof(iconData{})), window: window, flags: hasIcon | hasText, infoFlags: silent}
	data.icon, _, _ = loadIcon.Call(0, information)
	putText(data.title[:], title)
	putText(data.text[:], text)
	ok, _, _ := notifyIcon.Call(add, uintptr(unsafe.Pointer(&data)))
	if ok == 0 {
		return errors.New("desktop notifications are unavailable: there is no taskbar")
	}
	<-ctx.Done()
	_, _, _ = notifyIcon.Call(remove, uintptr(unsafe.Pointer(&data)))
	return nil
}

// putText copies text into a zeroed field, and shortens it if necessary to keep a terminating zero.
func putText(field []uint16, text string) {
	units := utf16.Encode([]rune(text))
	if len(units) >= len(field) {
		end := len(field) - 2
		if units[end]&0xFC00 == 0xDC00 { // the second half of a surrogate pair
			end--
		}
		units = append(units[:end], '…')
	}
	copy(field, units)
}
