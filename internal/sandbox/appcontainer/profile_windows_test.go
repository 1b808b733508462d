package appcontainer

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/windows"

	"github.com/sheafgrid/sheaf/lab/wine"
)

func TestCreateFindsExistingProfile(t *testing.T) {
	wine.Lacks(t, "AppContainers")
	first, err := Create()
	if err != nil {
		t.Fatal(err)
	}
	second, err := Create()
	if err != nil || !first.Equals(second) || !strings.HasPrefix(first.String(), "S-1-15-2-") {
		t.Errorf("got %v, then %v, %v", first, second, err)
	}
}

func TestChangesToTheProfileTakeTurns(t *testing.T) {
	var changes sync.WaitGroup
	var finished atomic.Int32
	unlock := lock()
	changes.Go(func() { _, _ = Create(); finished.Add(1) })
	changes.Go(func() { _ = Remove(); finished.Add(1) })
	time.Sleep(200 * time.Millisecond)
	if n := finished.Load(); n > 0 {
		t.Errorf("%d changes ignored the lock", n)
	}
	unlock()
	changes.Wait()
}

func TestRemoveSucceedsWithoutProfile(t *testing.T) {
	for range 2 {
		if err := Remove(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAllowProgramKeepsOwnersAccess(t *testing.T) {
	sid, err := windows.StringToSid("S-1-15-2-1-2-3-4-5-6-7")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "Zoë's program.exe")
	if AllowProgram(sid, path) == nil {
		t.Error("a missing file was accepted")
	}
	for range 2 {
		if err := os.WriteFile(path, []byte("MZ"), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := AllowProgram(sid, path); err != nil {
			t.Fatal(err)
		}
	}
}
