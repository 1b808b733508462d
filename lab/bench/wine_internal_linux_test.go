package bench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/kernels"
)

var (
	wineRelease = flag.String("release", "", "absolute path of a release whose Windows program is compared with its Linux program")
	wineRuns    = flag.Int("runs", 5, "number of turns for each kernel")
)

// The two programs of a release run each kernel in turns. Startup time is subtracted, as in sheaf bench sandbox.
func TestKernelsUnderWine(t *testing.T) {
	const wine, target = "../../.ci/wine.sh", 1.15
	if *wineRelease == "" {
		t.Skip("needs Wine and a release: run it with -args -release DIR")
	}
	t.Setenv("SHEAF_EAGER", "1")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("WINEPREFIX", t.TempDir())
	defer exec.Command(wine, "--end").Run()
	if out, err := exec.Command(wine, "--setup").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	// Wine cannot tell another process's CPU time, and it detaches the sandbox's process. Adopting that lets Linux count it.
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		t.Fatal(err)
	}
	defer unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0)

	s, ratios := sandboxBench{flags: benchSandboxCommand{Runs: *wineRuns}}, map[string]float64{}
	for _, k := range kernels.All() {
		linux := taskRun(k, filepath.Join(*wineRelease, "sheaf-linux-amd64"))
		windows := taskRun(k, wine, filepath.Join(*wineRelease, "sheaf-windows-amd64.exe"))
		if err := s.measure(t.Context(), k.PerSecond, []*way{linux, windows}); err != nil {
			t.Fatalf("%s: %v", k.Name, err)
		}
		ratios[k.Name] = windows.over(linux)
		t.Logf("%-9s %.3f   Linux %.2f s (startup %.2f), Wine %.2f s (startup %.2f)", k.Name, ratios[k.Name],
			figures.Median(linux.full), figures.Median(linux.empty), figures.Median(windows.full), figures.Median(windows.empty))
		if ratios[k.Name] == 0 {
			t.Fatal("the run was too short to distinguish from startup time")
		}
	}
	mean := means(map[string]map[string]float64{"Wine": ratios})["Wine"]
	t.Logf("geometric mean %.3f", mean)
	if mean > target {
		t.Errorf("want at most %.2f", target)
	}
}

// taskRun runs a kernel with a sheaf command, and adds up the CPU time of all processes that it starts.
func taskRun(k kernels.Kernel, sheaf ...string) *way {
	return &way{run: func(ctx context.Context, rounds uint64) (string, time.Duration, error) {
		cmd := exec.CommandContext(ctx, sheaf[0], sheaf[1:]...)
		cmd.Args = append(cmd.Args, "task", "run", "--engine", "wasmtime", "../kernels/"+k.Name+".wasm", "--", fmt.Sprint(rounds))
		out, err := cmd.Output()
		if err != nil {
			return "", 0, fmt.Errorf("%s: %w", cmd, err)
		}
		cpu := figures.CPUOf(cmd)
		for !errors.Is(err, unix.ECHILD) {
			var adopted unix.Rusage
			_, err = unix.Wait4(-1, nil, 0, &adopted)
			cpu += time.Duration(adopted.Utime.Nano() + adopted.Stime.Nano())
		}
		return string(out), cpu, nil
	}}
}
