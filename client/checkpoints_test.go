package client_test

import (
	"bytes"
	"context"
	"log/slog"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// realSandbox makes an agent compute as volunteers' do, keep states often, and
// log to standard output.
func realSandbox(c client.Config, self string) client.Config {
	c.Sandbox = sandbox.Runner{Command: []string{self, childSandbox, "checkpoints"}}
	c.Checkpoint = 2 * time.Millisecond
	c.Logger = slog.New(slog.NewTextHandler(os.Stdout, nil))
	return c
}

// An agent that is killed in the middle of a task goes on from the task's last
// state, and reports what one reports that never was. A state that a disk
// damaged costs time alone.
func TestARestartedAgentGoesOnWithItsTask(t *testing.T) {
	slow.Test(t)
	if testing.Short() {
		t.Skip("needs a run without -short: it starts and kills processes")
	}
	t.Parallel()
	module, err := os.ReadFile("../internal/sandbox/testdata/steps.wasm")
	if err != nil {
		t.Fatal(err)
	}
	c := newCoordinator(t)
	c.after, c.next = 20, 200
	server := httptest.NewServer(c)
	defer server.Close()
	const input = "1000 16 50"
	file := c.blob([]byte(input))
	var given task.Task
	id := c.task(c.blob(module), func(a *protocol.Attempt) {
		a.Task.Inputs = []task.InputRange{{Path: "steps", Blob: file, Length: int64(len(input)), Digest: file}}
		a.Task.Limits.Work, a.Task.Limits.Wall = 1e12, 600_000
		sign(a)
		given = a.Task
	})
	dir := t.TempDir()
	state := filepath.Join(dir, "checkpoints", "1")
	for round, want := range []string{"", "resumes from its checkpoint", "is starting from scratch", "resumes from its checkpoint"} {
		said := killOnce(t, dir, server.URL, state)
		if !strings.Contains(said, want) {
			t.Errorf("round %d: the agent does not say that it %s:\n%s", round, want, said)
		}
		if round == 1 {
			damage(t, state)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- runAgent(ctx, realSandbox(realConfig(dir, server.URL, nil), os.Args[0])) }()
	c.wait(ctx, func() bool { return c.reported(id) != nil })
	trail := showStates(ctx, t, c, id)
	if _, err := os.Stat(filepath.Join(dir, "states", "1")); !os.IsNotExist(err) {
		t.Errorf("states that nobody can ask for are still there: %v", err)
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	o, err := sandbox.Runner{Command: []string{os.Args[0], childSandbox, t.Name()}}.Run(t.Context(), sandbox.Request{
		Module: module, Meter: given.Meter, Limits: given.Limits, Seed: given.Seed,
		Inputs: []sandbox.InputFile{{Path: "steps", Size: int64(len(input)), Content: strings.NewReader(input)}},
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if r := c.reported(id); r.Exit != 0 || r.Work != o.Work || !bytes.Equal(r.Outputs, o.Outputs.Encode()) {
		t.Errorf("reported %v, %v, %d instructions; want %v, %d, and the same outputs", r.Failure, r.Exit, r.Work, o.Exit, o.Work)
	}
	if !bytes.Equal(trail, o.Trail.Encode()) || len(o.Trail.States) < 2 {
		t.Errorf("reported a trail of %d bytes, want the one of %d states", len(trail), len(o.Trail.States))
	}
	if _, err := os.Stat(state); !os.IsNotExist(err) {
		t.Errorf("the state of a task that is done is still there: %v", err)
	}
}

// showStates asks for all states of a reported attempt, and then for none ever
// again. It returns the trail as it was reported.
func showStates(ctx context.Context, t *testing.T, c *coordinator, id task.AttemptID) []byte {
	t.Helper()
	reported := c.reported(id).States
	trail, err := task.DecodeTrail(reported)
	if err != nil {
		t.Error(err)
	}
	set := func(drop []task.AttemptID, wanted []protocol.State) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.drop, c.wanted = drop, wanted
	}
	var all []protocol.State
	for _, s := range trail.States {
		all = append(all, protocol.State{Attempt: id, Digest: s})
	}
	set(nil, all)
	c.wait(ctx, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return !slices.ContainsFunc(all, func(s protocol.State) bool { return c.uploads[s.Digest] == nil }) && slices.Equal(c.kept, []task.AttemptID{id})
	})
	set([]task.AttemptID{id}, nil)
	c.wait(ctx, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.kept) == 0
	})
	return reported
}

// killOnce runs an agent until it has kept a new state, and kills it. A new file
// may have the number of one that was removed.
func killOnce(t *testing.T, dir, url, state string) string {
	t.Helper()
	before, _ := os.Stat(state)
	child := exec.CommandContext(t.Context(), os.Args[0])
	child.Env = append(os.Environ(), childAgent+"="+url, "DIR="+dir, "SANDBOX=real")
	var said bytes.Buffer
	child.Stdout = &said
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), slow.Patience)
	defer cancel()
	for {
		if ctx.Err() != nil {
			t.Errorf("no new state in %v", slow.Patience)
			break
		}
		if now, err := os.Stat(state); err == nil && (before == nil || !os.SameFile(now, before) || !now.ModTime().Equal(before.ModTime())) {
			break
		}
		time.Sleep(time.Millisecond)
	}
	_ = child.Process.Kill()
	_ = child.Wait() // killed
	return said.String()
}

// damage changes a byte in the middle of a file.
func damage(t *testing.T, path string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b[len(b)/2] ^= 1
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}
