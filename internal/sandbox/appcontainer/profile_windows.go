package appcontainer

import (
	"errors"
	"fmt"
	"runtime"
	"unsafe"

	"golang.org/x/sys/windows"
)

// name identifies the profile. Windows derives the container's SID from it.
const name = "Sheaf.Tasks"

var userenv = windows.NewLazySystemDLL("userenv.dll")

// hresult is a failure code from userenv.dll.
type hresult uint32

const (
	notImplemented hresult = 0x80004001
	alreadyExists  hresult = 0x800700b7
)

func (h hresult) Error() string {
	if h == notImplemented {
		return "this system does not implement AppContainers"
	}
	return fmt.Sprintf("error %#x", uint32(h))
}

// call calls a function whose first parameter is the profile's name.
//
//go:uintptrescapes
func call(function string, args ...uintptr) error {
	proc := userenv.NewProc(function)
	if proc.Find() != nil {
		return notImplemented
	}
	var pin runtime.Pinner
	defer pin.Unpin()
	profile := windows.StringToUTF16Ptr(name)
	pin.Pin(profile)
	result, _, _ := proc.Call(append([]uintptr{uintptr(unsafe.Pointer(profile))}, args...)...)
	if int32(result) < 0 {
		return hresult(result)
	}
	return nil
}

// lock keeps Sheaf's other threads and processes from using a profile that is only half created or deleted. If the
// lock is unavailable, the caller goes ahead anyway, which is better than giving up the container.
func lock() (unlock func()) {
	const waitMillis = 30_000
	mutex, _ := windows.CreateMutex(nil, false, windows.StringToUTF16Ptr(name+".Profile")) // also opens an existing one
	if mutex == 0 {
		return func() {}
	}
	runtime.LockOSThread() // a mutex belongs to a thread
	_, _ = windows.WaitForSingleObject(mutex, waitMillis)
	return func() {
		_ = windows.ReleaseMutex(mutex)
		_ = windows.CloseHandle(mutex)
		runtime.UnlockOSThread()
	}
}

// Create creates the profile unless it exists, and returns the container's SID.
func Create() (*windows.SID, error) {
	defer lock()()
	var sid *windows.SID
	label := windows.StringToUTF16Ptr("Sheaf tasks")
	err := call("CreateAppContainerProfile", uintptr(unsafe.Pointer(label)), uintptr(unsafe.Pointer(label)), 0, 0, uintptr(unsafe.Pointer(&sid)))
	if errors.Is(err, alreadyExists) {
		err = call("DeriveAppContainerSidFromAppContainerName", uintptr(unsafe.Pointer(&sid)))
	}
	if err != nil {
		return nil, fmt.Errorf("creating the profile: %w", err)
	}
	defer func() { _ = windows.FreeSid(sid) }()
	return sid.Copy()
}

// Remove deletes the profile with its directory and registry keys, if it exists. Stop all tasks first.
func Remove() error {
	defer lock()()
	err := call("DeleteAppContainerProfile")
	if err != nil && !errors.Is(err, notImplemented) {
		return fmt.Errorf("removing the AppContainer profile %s: %w", name, err)
	}
	return nil
}

// AllowProgram lets a container read and execute one file. The file's other permissions stay as they are.
func AllowProgram(container *windows.SID, path string) error {
	descriptor, err := windows.GetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
	if err != nil || descriptor == nil {
		return err
	}
	acl, _, err := descriptor.DACL()
	if err != nil || acl == nil { // a new list with just this entry would lock everybody else out
		return err
	}
	var pin runtime.Pinner
	defer pin.Unpin()
	pin.Pin(container)
	acl, err = windows.ACLFromEntries([]windows.EXPLICIT_ACCESS{{
		AccessPermissions: windows.FILE_GENERIC_READ | windows.FILE_GENERIC_EXECUTE,
		AccessMode:        windows.GRANT_ACCESS,
		Trustee:           windows.TRUSTEE{TrusteeForm: windows.TRUSTEE_IS_SID, TrusteeValue: windows.TrusteeValueFromSID(container)},
	}}, acl)
	if err != nil {
		return err
	}
	return windows.SetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION, nil, nil, acl, nil)
}
