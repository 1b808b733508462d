package machine

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestTerminals types into a real terminal. What a program writes there is no use of the machine,
// and neither is what was typed before the clock was set back.
func TestTerminals(t *testing.T) {
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skip("this system gives no terminals:", err)
	}
	defer keyboard.Close()
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	path := fmt.Sprintf("/dev/pts/%d", number)
	terminal, err := os.OpenFile(path, os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	dir := filepath.Join(t.TempDir(), "dev/pts") // somebody may sit at others
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(path, filepath.Join(dir, "0")); err != nil {
		t.Fatal(err)
	}
	l := &linux{sys: os.DirFS(filepath.Dir(filepath.Dir(dir)))}
	now := time.Now()
	used := func(at time.Time) time.Duration {
		t.Helper()
		last, known := l.usedAt(at)
		if !known {
			t.Fatal("it is not known")
		}
		return at.Sub(last)
	}
	if err := os.Chtimes(path, now.Add(-time.Hour), now.Add(-time.Hour)); err != nil {
		t.Fatal(err)
	}
	if _, err := terminal.WriteString("a line that nobody typed\n"); err != nil {
		t.Fatal(err)
	}
	if ago := used(now); ago < 50*time.Minute {
		t.Errorf("an hour after the last key: %s", ago)
	}
	if _, err := keyboard.WriteString("ls\n"); err != nil {
		t.Fatal(err)
	}
	if _, err := terminal.Read(make([]byte, 100)); err != nil {
		t.Fatal(err)
	}
	if ago := used(time.Now()); ago > 10*time.Second {
		t.Errorf("just after a key: %s", ago)
	}
	if ago := used(now.Add(-24 * time.Hour)); ago < 1000*time.Hour {
		t.Errorf("when the clock was set back by a day: %s", ago)
	}
}
