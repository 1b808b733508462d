package sandbox_test

import (
	"errors"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/task"
)

// inBrowser runs programs in the browser that -browser names; ok is false if none is named.
func inBrowser(t *testing.T) (r sandbox.Runner, ok bool) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return sandbox.Runner{Command: []string{self, "sandbox-relay", sandbox.BrowserAddress}}, sandbox.BrowserAddress != ""
}

// sameInBrowser wants the outcome, or the kind of error, that the first engine had. The browser may give a task back where
// its stack or memory ends first, or where its words fit several traps.
func sameInBrowser(t *testing.T, q sandbox.Request, want sandbox.Outcome, wantErr error) {
	t.Helper()
	r, ok := inBrowser(t)
	if !ok {
		return
	}
	got, err := r.Run(t.Context(), q, nil)
	switch {
	case errors.Is(err, sandbox.ErrUnfit) && (err == sandbox.ErrUnfit || q.Limits.Memory == task.MaxMemory || strings.Contains(err.Error(), ": index out of bounds")):
		sandbox.BrowserGaveBack.Add(1)
		t.Logf("given back, where the first engine says %v: %v", want.Exit, err)
	case !errors.Is(err, wantErr) || !reflect.DeepEqual(outcomeOf(got), want):
		t.Errorf("the browser: %v after %d instructions, outputs %v, error %v; the first engine: %v after %d, %v, %v",
			got.Exit, got.Work, got.Outputs, err, want.Exit, want.Work, want.Outputs, wantErr)
	default:
		sandbox.BrowserAgreed.Add(1)
	}
}
