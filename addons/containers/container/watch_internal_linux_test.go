package container

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"
)

func TestNameOf(t *testing.T) {
	for stat, want := range map[string]string{
		"1000 (app) Z 1 1": "app", "7 (exe) Z 1": "exe", "7 (a) b (c) S 1": "a) b (c", "": "", "7 (": "", "7": "",
	} {
		if got := nameOf([]byte(stat)); got != want {
			t.Errorf("%q: got %q, want %q", stat, got, want)
		}
	}
}

// A process that ends as this binary, whatever it ends with, is told from one that
// was the program: its end is no result.
func TestWhatEndsBeforeTheProgram(t *testing.T) {
	for name, want := range map[string]bool{launcherName: false, "app": true} {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", `printf %s "$1" >/proc/self/comm; read line; exit 66`, "sh", name)
		in, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		stat, err := os.Open(filepath.Join("/proc", strconv.Itoa(cmd.Process.Pid), "stat"))
		if err != nil {
			t.Fatal(err)
		}
		defer stat.Close()
		if err := in.Close(); err != nil {
			t.Fatal(err)
		}
		p := &program{cmd: cmd, stat: stat}
		if got := p.await(); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
		if err := cmd.Wait(); err == nil || cmd.ProcessState.ExitCode() != 66 {
			t.Errorf("%s: its end is lost: %v", name, err)
		}
	}
}

func TestLockServerUsesOnlySpareTime(t *testing.T) {
	for taskPercent, want := range map[time.Duration]time.Duration{0: 100, 50: 55, 100: 10} {
		var budget lockBudget
		var server time.Duration
		const idle = time.Hour // must not be saved up
		for now := idle; now < idle+100*time.Second; now += time.Millisecond {
			server += time.Millisecond
			now += budget.delay(now, now.Truncate(treePollInterval)*taskPercent/100, server)
		}
		if server.Round(time.Second) != want*time.Second {
			t.Errorf("beside a task at %d%%, the server used %s of 100s, want %ds", taskPercent, server, want)
		}
	}
}
