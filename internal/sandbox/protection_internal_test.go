package sandbox

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/lab/wine"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
)

func runnerOf(t *testing.T, role, name string) Runner {
	return Runner{Command: []string{self(t), role, name}, Eager: true}
}

func useTempDir(t *testing.T, dir string) {
	t.Setenv("TMPDIR", dir)
	t.Setenv("TMP", dir)
}

func TestProtectionComesFromEvidence(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "Zoë Müller")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	useTempDir(t, dir)
	p, err := runnerOf(t, "sandbox-child", t.Name()).Protection(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	want := [...]child.Verdict{child.Blocked, child.Blocked, child.Blocked, child.Blocked}
	switch {
	case wine.Running(): // it accepts every limit, and enforces none
		want = [...]child.Verdict{child.Allowed, child.Allowed, child.Allowed, child.Allowed}
	case runtime.GOOS == "darwin":
		want[child.TryMemory] = child.Allowed
	}
	if p.verdicts != want || p.Holds() == wine.Running() {
		t.Errorf("got %v, %q; want %v", p, p.Missing, want)
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestFailedProbeClaimsNothing(t *testing.T) {
	for _, fake := range []string{"nothing", "garbage", "a crash"} {
		p, err := runnerOf(t, "sandbox-fake", fake).probe(t.Context(), child.Standard)
		if err == nil || p.verdicts != (Protection{}).verdicts {
			t.Errorf("%s: got %v, %v", fake, p, err)
		}
	}
	useTempDir(t, filepath.Join(t.TempDir(), "missing"))
	p, err := runnerOf(t, "sandbox-child", t.Name()).Protection(t.Context())
	if err != nil || p.Holds() || !strings.Contains(strings.Join(p.Missing, " "), "did not finish") {
		t.Errorf("without a temporary directory: got %v, %q, %v", p, p.Missing, err)
	}
}

// Real children play a Strict mode that is broken in different ways.
func TestBrokenStrictModeFallsBack(t *testing.T) {
	for reason, strict := range map[string]Runner{
		"starting the sandbox process": {Command: []string{filepath.Join(t.TempDir(), "missing.exe")}},
		"exit status 3":                runnerOf(t, "sandbox-fake", "nothing"),
		"did not protect a test file":  runnerOf(t, "sandbox-emulated", t.Name()),
	} {
		c := newChooser(true, func(ctx context.Context, mode child.Mode) (Protection, error) {
			if mode == child.Strict {
				return strict.examine(ctx, child.Standard)
			}
			return runnerOf(t, "sandbox-child", t.Name()).examine(ctx, mode)
		})
		p, err := c.protection(t.Context())
		if err != nil || c.chosen != child.Standard || !strings.Contains(strings.Join(p.Missing, " "), reason) {
			t.Errorf("%s: got mode %d, %q, %v", reason, c.chosen, p.Missing, err)
		}
	}
}

func TestWhenStrictModeIsTried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trials, failure := 0, errors.New("busy")
		c := newChooser(true, func(context.Context, child.Mode) (Protection, error) {
			trials++
			time.Sleep(time.Second)
			return Protection{verdicts: [...]child.Verdict{child.Blocked, child.Blocked, child.Blocked, child.Allowed}}, failure
		})
		expect := func(when string, want child.Mode, wantTrials int) {
			var tasks sync.WaitGroup
			for range 4 {
				tasks.Go(func() {
					mode, err := c.mode(t.Context())
					if mode != want || err != nil || trials != wantTrials {
						t.Errorf("%s: got mode %d after %d trials, %v", when, mode, trials, err)
					}
				})
			}
			tasks.Wait()
		}
		impatient, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := c.mode(impatient); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a cancelled trial: got %v", err)
		}
		expect("after a cancelled trial", child.Standard, 2)
		failure = nil
		expect("soon after a fallback", child.Standard, 2)
		time.Sleep(retryStrict)
		expect("long after a fallback", child.Strict, 3)
		failure = errors.New("the profile is gone")
		time.Sleep(retryStrict)
		expect("long after a success", child.Strict, 3)
		if err := c.repair(t.Context()); !errors.Is(err, failure) {
			t.Errorf("a failed repair: got %v", err)
		}
		expect("after a failed repair", child.Strict, 4)
		if p, err := c.protection(t.Context()); err == nil {
			t.Errorf("outdated evidence is still reported: %v", p)
		}
		failure = nil
		if err := c.repair(t.Context()); err != nil {
			t.Error(err)
		}
		expect("after a repair", child.Strict, 6)
	})
}
