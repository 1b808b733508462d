package control

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/windows"
)

// leaveStaleEndpoint creates what a killed client leaves behind.
func leaveStaleEndpoint(t *testing.T, dir string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, seedFile), []byte("stale"), 0o600); err != nil {
		t.Fatal(err)
	}
}

func serve(t *testing.T, listener net.Listener, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error)
	go func() { served <- Serve(t.Context(), listener, &machine{}) }()
	t.Cleanup(func() { <-served })
}

func TestPipeBelongsToTheDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "Zoë Müller")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	listener, err := Listen(dir)
	serve(t, listener, err)
	t.Chdir(filepath.Dir(dir))
	for _, spelling := range []string{dir, strings.ToUpper(dir), filepath.ToSlash(dir) + "/", `\\?\` + dir, "zoë müller"} {
		if _, err := Ask(t.Context(), spelling, nil); err != nil {
			t.Errorf("%s: %v", spelling, err)
		}
	}
	if err := os.CopyFS("backup", os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	if _, err := Ask(t.Context(), "backup", nil); !errors.Is(err, ErrNotRunning) {
		t.Errorf("asking in a copy of the directory: %v", err)
	}
}

func TestPipeAdmitsOnlyItsOwner(t *testing.T) {
	dir := t.TempDir()
	listener, err := Listen(dir)
	serve(t, listener, err)
	c, err := dial(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	handle := windows.Handle(c.(interface{ Fd() uintptr }).Fd())
	descriptor, err := windows.GetSecurityInfo(handle, windows.SE_KERNEL_OBJECT, windows.OWNER_SECURITY_INFORMATION|windows.DACL_SECURITY_INFORMATION)
	if err != nil {
		t.Fatal(err)
	}
	owner, entries, _ := strings.Cut(strings.TrimPrefix(descriptor.String(), "O:"), "D:")
	if strings.Count(entries, "(") != 1 || !strings.HasSuffix(entries, ";"+owner+")") {
		t.Errorf("the pipe's security descriptor is %s", descriptor)
	}
}

func TestPipeOfAnotherOwnerIsRefused(t *testing.T) {
	dir := t.TempDir()
	listener, err := listen(dir, "O:BAD:P(A;;GA;;;WD)") // owned by the administrators, and open to everyone
	if errors.Is(err, windows.ERROR_INVALID_OWNER) {
		t.Skip("Windows lacks a way for an ordinary user to create another owner's pipe")
	}
	serve(t, listener, err)
	if _, err := Ask(t.Context(), dir, nil); !errors.Is(err, ErrForeign) || strings.Contains(err.Error(), "sudo") {
		t.Errorf("got %v", err)
	}
}

func TestAskWaitsForABusySeedFile(t *testing.T) {
	dir := t.TempDir()
	listener, err := Listen(dir)
	serve(t, listener, err)
	const shareAll = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	renaming, err := windows.CreateFile(windows.StringToUTF16Ptr(filepath.Join(dir, seedFile)), windows.DELETE, shareAll, nil, windows.OPEN_EXISTING, 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(100*time.Millisecond, func() { _ = windows.CloseHandle(renaming) })
	if _, err := Ask(t.Context(), dir, nil); err != nil {
		t.Error(err)
	}
}
