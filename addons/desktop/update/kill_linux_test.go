package update_test

import (
	"bytes"
	"flag"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/lab/system"
)

var kills = flag.Int("kills", 4, "how often to kill who updates")

// TestKilledAtAnyMoment kills updates, most of them at random moments, each fourth just when
// the old program is put aside, and all on the same machine, one after the other. Whatever the
// last one left, there is always a program that runs, and the next update works on.
func TestKilledAtAnyMoment(t *testing.T) {
	r := serve(t, "1.1.0", program(t, "1.1.0", "good"))
	u := machine(t, r)
	path, first := u.Program.Path(), program(t, "1.0.0", "good")
	reset := func() {
		t.Helper()
		if err := system.WriteProgram(path+".again", first); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(path+".again", path); err != nil {
			t.Fatal(err)
		}
	}
	start := func() (*exec.Cmd, *bytes.Buffer) {
		t.Helper()
		var said bytes.Buffer
		cmd := exec.Command(path, "update", u.Dir)
		cmd.Stderr = &said
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		return cmd, &said
	}
	begun := time.Now()
	cmd, said := start()
	if err := cmd.Wait(); err != nil || runs(t, path) != "1.1.0" {
		t.Fatalf("undisturbed: %v, %s", err, said)
	}
	whole := time.Since(begun)
	seed := uint64(time.Now().UnixNano())
	random := rand.New(rand.NewPCG(seed, 0))
	left := map[string]int{}
	staged := 0
	for i := range *kills {
		reset()
		_ = os.Remove(u.Program.Before())
		cmd, said := start()
		if i%4 == 3 {
			for end := time.Now().Add(10 * whole); time.Now().Before(end); {
				var s unix.Stat_t
				if unix.Lstat(u.Program.Before(), &s) == nil {
					break
				}
			}
		} else {
			time.Sleep(time.Duration(random.Int64N(int64(whole))))
		}
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
		version := runs(t, path)
		left[version]++
		if _, err := os.Stat(path + ".new"); err == nil {
			staged++
		}
		if version != "1.0.0" && version != "1.1.0" {
			t.Fatalf("seed %d, kill %d: version %s is left; it said %s", seed, i, version, said)
		}
	}
	reset()
	cmd, said = start()
	if err := cmd.Wait(); err != nil || runs(t, path) != "1.1.0" {
		t.Errorf("seed %d: an update after all these: %v, %s", seed, err, said)
	}
	onlyIn(t, path, ".sheaf.lock", "sheaf", "sheaf.old")
	t.Logf("%d updates of %s killed: a program that runs was there each time, the old one %d times, the new one %d times; %d left an unfinished one beside it",
		*kills, whole.Round(time.Millisecond), left["1.0.0"], left["1.1.0"], staged)
}

// TestFullDisk: where there is no room for a second program, the first one stays.
func TestFullDisk(t *testing.T) {
	r := serve(t, "1.1.0", program(t, "1.1.0", "good"))
	u := machine(t, r)
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size="+strconv.Itoa(len(r.files["sheaf-here"])*3/2)); err != nil {
		t.Skipf("a small disk cannot be made here: %v", err)
	}
	defer func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	}()
	small := updater(filepath.Join(dir, "sheaf"), u.Dir, "1.0.0")
	if err := system.WriteProgram(small.Program.Path(), program(t, "1.0.0", "good")); err != nil {
		t.Fatal(err)
	}
	if _, err := updateNow(t.Context(), small); err == nil || !strings.Contains(err.Error(), "not enough disk space") {
		t.Errorf("got %v", err)
	}
	if got := runs(t, small.Program.Path()); got != "1.0.0" {
		t.Errorf("the program is %s now", got)
	}
	onlyIn(t, small.Program.Path(), ".sheaf.lock", "sheaf")
}
