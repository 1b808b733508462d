package doctor

import (
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/client/plan"
)

// statusOnly is a running client that can only report its status.
type statusOnly struct {
	control.Machine
	status control.Status
}

func (c statusOnly) Status() control.Status { return c.status }

func checkRunningClient(t *testing.T, status control.Status) (findings []Finding) {
	dir := t.TempDir()
	listener, err := control.Listen(dir)
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	serving.Go(func() {
		_ = control.Serve(t.Context(), listener, statusOnly{status: status})
	})
	err = Doctor{
		Dir: dir, Account: filepath.Join(dir, "account.key"), Command: childCommand(t),
		Warnings: func(plan.Rules, *plan.Machine) []string { return nil },
		Report:   func(f Finding) { findings = append(findings, f) },
	}.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return findings
}

func TestProtectionRefusedToRunningClientIsReported(t *testing.T) {
	t.Parallel()
	const gap = "The system refused a limit."
	findings := checkRunningClient(t, control.Status{RefusedProtections: []string{gap}})
	if !slices.ContainsFunc(findings, func(f Finding) bool { return f.Text == gap && f.Weak }) {
		t.Errorf("got %+v", findings)
	}
}

func TestClientInSetupIsSentToItsPage(t *testing.T) {
	t.Parallel()
	findings := checkRunningClient(t, control.Status{Code: control.CodeSetup})
	if !slices.ContainsFunc(findings, func(f Finding) bool { return f.Name == "cluster" && strings.Contains(f.Text, "sheaf client open") }) {
		t.Errorf("got %+v", findings)
	}
}
