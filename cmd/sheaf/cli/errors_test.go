package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
)

// Whoever may not open a file that is there needs other permissions, not
// another folder.
func TestAdviceAboutPermissions(t *testing.T) {
	dir := t.TempDir()
	key := filepath.Join(dir, "account.key")
	if err := os.WriteFile(key, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{key: "you do not have access to that path", filepath.Join(dir, "new"): "choose a directory that you own"} {
		if got := advice(&fs.PathError{Op: "open", Path: path, Err: syscall.EACCES}); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q in it", path, got, want)
		}
	}
}

// TestAdviceAboutPorts: a port that one may not take is no folder.
func TestAdviceAboutPorts(t *testing.T) {
	for op, want := range map[string]string{"listen": "choose a higher port", "dial": ""} {
		err := fmt.Errorf("listening: %w", &net.OpError{Op: op, Net: "tcp", Err: os.NewSyscallError("bind", syscall.EACCES)})
		if got := advice(err); !strings.Contains(got, want) || strings.Contains(got, "directory") {
			t.Errorf("%s: got %q, want %q in it", op, got, want)
		}
	}
}

func TestInterruptedForPrograms(t *testing.T) {
	var b bytes.Buffer
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	Report(&terminal.Terminal{Context: ctx, Stdout: &b, JSON: true}, context.Canceled)
	if got := b.String(); got != `{"error":"interrupted","exit":130,"ok":false,"code":"interrupted"}`+"\n" {
		t.Errorf("got %s", got)
	}
}

func TestAVerdictCarriesItsStatement(t *testing.T) {
	for state, want := range map[string]string{
		protocol.SampleRefuted:     `"exit":3,"ok":false,"code":"check_failed","statement":{"state":"refuted","tasks":2,"wrong_at_most":2,"why":"x","text":"WRONG: x"}}`,
		protocol.SampleUncertified: `"exit":6,"ok":false,"code":"unchecked","statement":{"state":"not_certified","tasks":2,"wrong_at_most":2,"why":"x","text":"NOT checked: x"}}`,
	} {
		var b bytes.Buffer
		err := publisher.Verdict(protocol.Statement{State: state, Tasks: 2, WrongAtMost: 2, Why: "x"}, true)
		Report(&terminal.Terminal{Context: t.Context(), Stdout: &b, JSON: true}, fmt.Errorf("job abc: %w", err))
		if got := b.String(); !strings.HasSuffix(got, want+"\n") {
			t.Errorf("got %s, want it to end with %s", got, want)
		}
	}
}

// Scripts go by the exit code, whichever command it was and wherever in it the
// cluster went away.
func TestExitCodes(t *testing.T) {
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	gone := fmt.Errorf("job abc: %w; gave up after 48s", remote.ErrUnreachable)
	for _, c := range []struct {
		name string
		ctx  context.Context
		err  error
		want int
	}{
		{"nothing wrong", t.Context(), nil, terminal.ExitOK},
		{"some failure", t.Context(), errors.New("x"), terminal.ExitFailed},
		{"the cluster went away", t.Context(), gone, terminal.ExitUnavailable},
		{"most coordinators went away", t.Context(), fmt.Errorf("%w; gave up after 48s", protocol.Refuse(protocol.CodeNoLeader, "x")), terminal.ExitUnavailable},
		{"a code of its own", t.Context(), terminal.WithExit(gone, terminal.ExitUsage), terminal.ExitUsage},
		{"Ctrl-C", interrupted, fmt.Errorf("watching: %w", context.Canceled), terminal.ExitInterrupted},
	} {
		if got := ExitCode(c.ctx, c.err); got != c.want {
			t.Errorf("%s: exit %d, want %d", c.name, got, c.want)
		}
	}
}
