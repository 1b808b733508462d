//go:build unix

package faults_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/faults"
	"github.com/sheafgrid/sheaf/lab/processes"
)

// newHarness returns a harness whose only process is a client that sleeps.
func newHarness(t *testing.T) (*faults.Harness, *processes.Process) {
	t.Setenv("TMPDIR", t.TempDir()) // for the logs of a failed test
	p := &processes.Process{Name: "sleeper", Program: "sleep", Args: []string{"3600"}}
	c := &processes.Cluster{Dir: t.TempDir(), Clients: []*processes.Process{p}}
	if err := c.Start(p); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Stop)
	p.Started = time.Time{} // a process that has only just started is not restarted yet
	return faults.New(&terminal.Terminal{Context: t.Context(), Stdout: io.Discard}, c, 1), p
}

func TestAnExitWithoutAFaultIsAProblem(t *testing.T) {
	h, p := newHarness(t)
	p.Kill()
	h.Supervise()
	if got := h.Report.Problems; len(got) != 1 || !strings.Contains(got[0], "sleeper exited") || !p.Running() {
		t.Errorf("problems %q, running %v; want one problem, and a restart", got, p.Running())
	}
}

func TestAKilledProcessStaysDownUntilItRecovers(t *testing.T) {
	h, p := newHarness(t)
	if err := h.Inject(t.Context(), faults.VolunteerKilled, p); err != nil {
		t.Fatal(err)
	}
	h.Supervise()
	if p.Running() {
		t.Error("the supervisor ended the fault")
	}
	if err := h.Recover(t.Context(), p); err != nil || !p.Running() || h.Fault(p) != "" {
		t.Errorf("after recovery: %v, running %v, fault %q", err, p.Running(), h.Fault(p))
	}
	if h.Report.Faults[faults.VolunteerKilled] != 1 || len(h.Report.Problems) > 0 {
		t.Errorf("got %+v, want one fault and no problem", h.Report)
	}
}

func TestEveryFindingFailsTheTest(t *testing.T) {
	for name, find := range map[string]func(*faults.Harness) error{
		"nothing":          func(*faults.Harness) error { return nil },
		"error":            func(*faults.Harness) error { return io.EOF },
		"problem":          func(h *faults.Harness) error { h.Problem("broken"); return nil },
		"lost":             func(h *faults.Harness) error { h.Findings(1, 0); return nil },
		"credited twice":   func(h *faults.Harness) error { h.Findings(0, 1); return nil },
		"unchecked states": func(h *faults.Harness) error { h.Report.StatesEqual = false; return nil },
	} {
		t.Run(name, func(t *testing.T) {
			h, _ := newHarness(t)
			h.Report.StatesEqual = true
			err := h.Conclude(find(h), &h.Report, func() {})
			_, missing := os.Stat(filepath.Join(h.Report.Logs, "sleeper.log"))
			if ok := name == "nothing"; (err == nil) != ok || h.Report.OK != ok || (missing != nil) != ok {
				t.Errorf("got %v and %+v; looking for the log: %v", err, h.Report, missing)
			}
		})
	}
}

func TestDamageLeavesNoIntactCopy(t *testing.T) {
	dir, blob := t.TempDir(), []byte("output")
	for _, store := range []string{"blobs", "outputs", "segments"} {
		if err := os.Mkdir(filepath.Join(dir, store), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, store, "file"), bytes.Repeat(blob, 2), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := faults.Damage(dir, blob); err != nil {
		t.Fatal(err)
	}
	if copies, err := faults.FindCopies(dir, blob); err == nil {
		t.Errorf("%d copies are intact", len(copies))
	}
}
