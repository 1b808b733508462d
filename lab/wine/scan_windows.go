package wine

import (
	"sync"
	"testing"

	"golang.org/x/sys/windows"
)

// What a virus scanner lets other programs do with a file. It never lets them rename, replace or remove the file.
const (
	ShareNothing = 0
	ShareReading = windows.FILE_SHARE_READ
	ShareWriting = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE
)

// Scan keeps a file or directory open as a virus scanner does, until done is called or the test ends.
func Scan(t testing.TB, path string, share uint32) (done func()) {
	t.Helper()
	h, err := windows.CreateFile(windows.StringToUTF16Ptr(path), windows.GENERIC_READ, share, nil, windows.OPEN_EXISTING, windows.FILE_FLAG_BACKUP_SEMANTICS, 0)
	if err != nil {
		t.Fatalf("scanning %s: %v", path, err)
	}
	done = sync.OnceFunc(func() { _ = windows.CloseHandle(h) })
	t.Cleanup(done)
	return done
}
