package sandbox

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/wine"
	"github.com/sheafgrid/sheaf/task"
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

func TestTimeoutCountsOnlyIfThePortWorksAndSawNothing(t *testing.T) {
	p, err := runnerOf(t, "sandbox-timed-out", t.Name()).probe(t.Context(), child.Standard)
	if err != nil || !p.Holds() {
		t.Errorf("nothing arrived: got %v, %v", p, err)
	}
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	late, err := net.Dial("tcp4", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer late.Close()
	if got := explainTimeout(t.Context(), listener); got != child.Untested {
		t.Errorf("a connection arrived after all: got %v", got)
	}
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if got := explainTimeout(expired, listener); got != child.Untested {
		t.Errorf("the parent timed out too: got %v", got)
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

// On a FAT disk, for example, no mode can protect the test file. Falling back would only open the network too.
func TestPartlyEffectiveStrictModeIsKept(t *testing.T) {
	c := newChooser(true, func(context.Context, child.Mode) (Protection, error) {
		return Protection{verdicts: [...]child.Verdict{child.Allowed, child.Allowed, child.Blocked, child.Blocked}}, nil
	})
	p, err := c.protection(t.Context())
	if err != nil || c.chosen != child.Strict || p.Holds() {
		t.Errorf("got mode %d, %v, %v", c.chosen, p, err)
	}
}

func TestInconclusiveProbeIsRepeated(t *testing.T) {
	for _, hasStrict := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			probes, connect := 0, child.Untested
			c := newChooser(hasStrict, func(context.Context, child.Mode) (Protection, error) {
				probes++
				return Protection{verdicts: [...]child.Verdict{child.Blocked, child.Blocked, child.Blocked, connect}}, nil
			})
			expect := func(when string, holds bool, wantProbes int) {
				p, err := c.protection(t.Context())
				if err != nil || p.Holds() != holds || probes != wantProbes {
					t.Errorf("strict %t, %s: got %v after %d probes, %v", hasStrict, when, p, probes, err)
				}
			}
			expect("at first", false, 1)
			connect = child.Blocked
			expect("soon afterwards", false, 1)
			time.Sleep(10 * time.Minute)
			expect("later", true, 2)
			time.Sleep(24 * time.Hour)
			expect("long after a complete probe", true, 2)
		})
	}
}

func TestProtectionRefusedToLaterTaskIsReported(t *testing.T) {
	r := runnerOf(t, "sandbox-child", t.Name())
	before, err := r.Protection(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	const gap = "The system refused a limit."
	defer refusedProtections.Delete(gap)
	defer func() { startChild = child.Start }()
	startChild = func(cmd *exec.Cmd, o child.Options) (child.Started, error) {
		s, err := child.Start(cmd, o)
		s.Missing = []string{gap}
		return s, err
	}
	limits := task.Limits{Work: 1e9, Memory: 2 * task.WasmPage, Wall: 60_000}
	for range 2 {
		if _, err := r.Run(t.Context(), Request{Module: []byte(trialModule), Meter: wasm.BaseMeter, Limits: limits}, nil); err != nil {
			t.Fatal(err)
		}
	}
	after, err := r.Protection(t.Context())
	if err != nil || len(after.Missing) != len(before.Missing)+1 || !slices.Contains(after.Missing, gap) {
		t.Errorf("got %q, %v", after.Missing, err)
	}
}

func TestInspectionIsIsolatedLikeATask(t *testing.T) {
	r, want := runnerOf(t, "sandbox-child", t.Name()), child.Standard
	if child.HasStrict {
		want = child.Strict
	}
	r.chooser().chosen = want
	var modes []child.Mode
	defer func() { startChild = child.Start }()
	startChild = func(cmd *exec.Cmd, o child.Options) (child.Started, error) {
		modes = append(modes, o.Mode)
		o.Mode = child.Standard // Wine has no other
		return child.Start(cmd, o)
	}
	pages, err := r.Inspect(t.Context(), []byte(trialModule), wasm.BaseMeter, 2*task.WasmPage)
	if err != nil || pages != 1 || !slices.Equal(modes, []child.Mode{want}) {
		t.Errorf("got %d pages in modes %d, %v", pages, modes, err)
	}
}
