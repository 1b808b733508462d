package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/lab/liar"
	"github.com/sheafgrid/sheaf/task"
)

const firstCheckpoint = 10_345 * time.Millisecond // between the agent's own decisions

// fakeSandbox runs what args[0] names, in the time that args[1] says.
type fakeSandbox struct {
	mu      sync.Mutex
	ran     []string // "module: args"
	places  []sandbox.Place
	running map[*sandbox.Hold]bool
	most    int
	deaf    bool // goes on when it is told to stop
}

func (s *fakeSandbox) Run(ctx context.Context, q sandbox.Request, onProgress func(sandbox.Progress)) (sandbox.Outcome, error) {
	module, err := io.ReadAll(q.Stored)
	if err != nil {
		return sandbox.Outcome{}, err
	}
	s.mu.Lock()
	s.places = append(s.places, q.Place)
	s.ran = append(s.ran, string(module)+": "+strings.Join(q.Args, " "))
	if s.running == nil {
		s.running = map[*sandbox.Hold]bool{}
	}
	s.running[q.Hold] = true
	s.most = max(s.most, s.going())
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		delete(s.running, q.Hold)
		s.mu.Unlock()
	}()
	if slices.Contains(q.Args, "compile") {
		onProgress(sandbox.Progress{Compiling: true})
		time.Sleep(time.Minute)
	}
	if slices.Contains(q.Args, "checkpoint") {
		time.Sleep(firstCheckpoint)
		q.Checkpoint.Room(100)
	}
	onProgress(sandbox.Progress{CPU: time.Second, Work: 5})
	d := time.Second
	if len(q.Args) > 1 {
		d, _ = time.ParseDuration(q.Args[1])
	}
	stop := ctx.Done()
	if s.deaf {
		stop = nil
	}
	for d > 0 {
		step := min(d, time.Second)
		select {
		case <-stop:
			return sandbox.Outcome{}, fmt.Errorf("sandbox: %w", context.Cause(ctx))
		case <-time.After(step):
		}
		if !q.Hold.Held() {
			d -= step
		}
	}
	return s.outcome(ctx, q)
}

// going is how many tasks run and are not held.
func (s *fakeSandbox) going() (n int) {
	for hold := range s.running {
		if !hold.Held() {
			n++
		}
	}
	return n
}

func (s *fakeSandbox) outcome(ctx context.Context, q sandbox.Request) (sandbox.Outcome, error) {
	text := ""
	switch q.Args[0] {
	case "say":
		text = strings.Join(q.Args[2:], " ")
	case "read":
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		for _, in := range q.Inputs {
			if in.Piece != nil {
				b := make([]byte, in.Size)
				if err := in.Piece(ctx, 0, b); err != nil {
					return sandbox.Outcome{}, fmt.Errorf("%w: %w", sandbox.ErrInput, err)
				}
				text += in.Path + "=" + string(b) + ";"
				continue
			}
			b, err := io.ReadAll(io.NewSectionReader(in.Content, 0, in.Size+1))
			if err != nil || int64(len(b)) != in.Size {
				return sandbox.Outcome{}, fmt.Errorf("%w: %s", sandbox.ErrInput, in.Path)
			}
			text += in.Path + "=" + string(b) + ";"
		}
	case "large":
		text = strings.Repeat("large output ", 20_000)
	case "trap":
		return sandbox.Outcome{Exit: task.ExitUnreachable, Work: 3, Diagnostic: "oh\x1bno"}, nil
	case "full":
		return sandbox.Outcome{}, syscall.ENOSPC
	case "too large":
		if q.Place == sandbox.OnCard {
			return sandbox.Outcome{}, offload.ErrFull
		}
	case "die":
		return sandbox.Outcome{}, sandbox.ErrChildDied
	case "terminated":
		return sandbox.Outcome{}, sandbox.ErrTerminated
	case "slow":
		return sandbox.Outcome{Log: &task.Log{Stdout: "stage 1"}}, fmt.Errorf("sandbox: %w", sandbox.ErrWallLimit)
	case "bad":
		return sandbox.Outcome{}, sandbox.ErrBadProgram
	}
	o := sandbox.Outcome{Work: 7}
	for _, f := range []struct{ name, text string }{{"out/copy", text}, {"stdout", text}} {
		if text == "" {
			continue
		}
		w, err := q.Output(f.name, int64(len(f.text)))
		if err == nil {
			_, err = io.WriteString(w, f.text)
		}
		if err != nil {
			return sandbox.Outcome{}, fmt.Errorf("output: %w", err)
		}
		o.Outputs = append(o.Outputs, task.OutputFile{Name: f.name, Size: int64(len(f.text)), Digest: task.Sum([]byte(f.text))})
	}
	return o, nil
}

// world is an agent, its coordinator, and what is between them.
type world struct {
	t       *testing.T
	net     *network
	c       *coordinator
	sandbox *fakeSandbox
	dir     string
	program task.Digest
	change  func(*client.Config)
	leaves  bool // it does not come back at once when it is stopped

	agent  *client.Agent
	cancel context.CancelFunc
	done   chan error

	mu     sync.Mutex
	events []client.Event
}

// story tells one in a bubble, where time costs nothing.
func story(t *testing.T, tell func(*world)) {
	t.Helper()
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, net: newNetwork(), c: newCoordinator(t), sandbox: &fakeSandbox{}, dir: dir}
		w.net.serve("a:80", w.c)
		w.program = w.c.blob([]byte("module"))
		defer w.net.close()
		tell(w)
		if w.agent != nil {
			w.stop()
		}
	})
}

func (w *world) config() client.Config {
	c := client.Config{
		Dir: w.dir, URLs: []string{"http://a"}, PlainHTTP: true, Version: "test", Sandbox: w.sandbox, Transport: w.net.own,
		Rules: plan.Rules{Cores: 2, Memory: 1 << 30, Projects: plan.Projects{AllowAll: true}},
		Sense: func() plan.Machine {
			return plan.Machine{Cores: 8, Platform: task.Platform{OS: "linux", Arch: "amd64"}}
		},
		Random: rand.New(rand.NewPCG(1, 2)), Logger: slog.New(slog.DiscardHandler), Returns: func() bool { return !w.leaves },
		Observe: func(e client.Event) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.events = append(w.events, e)
		},
	}
	if w.change != nil {
		w.change(&c)
	}
	return c
}

// start opens an agent and runs it.
func (w *world) start() {
	w.t.Helper()
	a, err := client.Open(w.config())
	if err != nil {
		w.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(w.t.Context())
	w.agent, w.cancel, w.done = a, cancel, make(chan error, 1)
	go func() { w.done <- a.Run(ctx) }()
}

// stop ends it as an update does, or, where it leaves, as Ctrl-C.
func (w *world) stop() {
	w.t.Helper()
	w.cancel()
	if err := w.ended(); err != nil {
		w.t.Errorf("it ended with %v", err)
	}
}

// ended waits for Run, and closes the agent.
func (w *world) ended() error {
	w.t.Helper()
	err := <-w.done
	if e := w.agent.Close(); e != nil {
		w.t.Error(e)
	}
	w.agent = nil
	if w.running() != 0 {
		w.t.Errorf("%d tasks run after Run has returned", w.running())
	}
	return err
}

// until waits until something holds, in the bubble's time.
func (w *world) until(what string, ok func() bool) {
	w.t.Helper()
	for range 30_000 {
		if synctest.Wait(); ok() {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	w.t.Fatalf("waited in vain until %s; status %+v", what, w.agent.Status())
}

func (w *world) untilReported(ids ...task.AttemptID) {
	w.t.Helper()
	for _, id := range ids {
		w.until(fmt.Sprintf("attempt %d is reported", id), func() bool { return w.c.reported(id) != nil })
	}
}

func (w *world) happened(kind client.EventKind) (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.events {
		if e.Kind == kind {
			n++
		}
	}
	return n
}

// running is how many tasks run, and ran what ran.
func (w *world) running() int {
	w.sandbox.mu.Lock()
	defer w.sandbox.mu.Unlock()
	return w.sandbox.going()
}

func (w *world) ran() []string {
	w.sandbox.mu.Lock()
	defer w.sandbox.mu.Unlock()
	return w.sandbox.ran
}

func (w *world) frames() [][]byte {
	w.c.mu.Lock()
	defer w.c.mu.Unlock()
	return w.c.frames
}

func TestEnrolsAndComputes(t *testing.T) {
	story(t, func(w *world) {
		var ids []task.AttemptID
		for i := range 20 {
			ids = append(ids, w.c.task(w.program, nil, "say", "1s", fmt.Sprint("number ", i)))
		}
		w.start()
		w.untilReported(ids...)
		for i, id := range ids {
			if got, want := w.c.stdout(id), fmt.Sprint("number ", i); got != want {
				t.Errorf("attempt %d returned %q, want %q", id, got, want)
			}
		}
		if w.sandbox.most != 2 {
			t.Errorf("%d tasks ran at once, want 2", w.sandbox.most)
		}
		w.until("all is acknowledged", func() bool { return w.agent.Status().Counts.Acknowledged == 20 })
		s := w.agent.Status()
		if len(s.Tasks) != 0 || s.Cluster != cluster || !s.Enrolled || s.Reason.Code != plan.CodeNoWork || s.Counts.Computed != 20 {
			t.Errorf("status %+v", s)
		}
		if len(w.c.enrolled) != 1 || len(w.c.sessions) != 1 || len(w.c.lostAttempts()) != 0 {
			t.Errorf("%d enrolments in %d sessions, lost attempts %v", len(w.c.enrolled), len(w.c.sessions), w.c.lostAttempts())
		}
		for kind, want := range map[client.EventKind]int{
			client.EventEnrolled: 1, client.EventAccepted: 20, client.EventStarted: 20, client.EventComputed: 20, client.EventAcknowledged: 20, client.EventFailed: 0,
		} {
			if got := w.happened(kind); got != want {
				t.Errorf("%d events %s, want %d", got, kind, want)
			}
		}
	})
}

// Outputs are in the report or in files, depending on their size.
func TestOutputsOfTasksThatSucceeded(t *testing.T) {
	story(t, func(w *world) {
		var sizes sync.Map
		w.change = func(c *client.Config) {
			c.Succeeded = func(s client.Subject, output func(string, int64) []byte) {
				sizes.Store(s.Attempt, len(output("stdout", 1<<20)))
				if output("stdout", 4) != nil || output("out/missing", 1<<20) != nil {
					t.Error("got an output that is too large or missing")
				}
			}
		}
		small, large, trap := w.c.task(w.program, nil, "say", "1s", "hello"), w.c.task(w.program, nil, "large"), w.c.task(w.program, nil, "trap")
		w.start()
		w.untilReported(small, large, trap)
		for id, want := range map[task.AttemptID]any{small: 5, large: 260_000, trap: nil} {
			if got, _ := sizes.Load(id); got != want {
				t.Errorf("attempt %d: got %v bytes, want %v", id, got, want)
			}
		}
	})
}

// A machine that is started again is the same to the cluster.
func TestSecondStart(t *testing.T) {
	story(t, func(w *world) {
		w.c.task(w.program, nil, "say", "1s", "x")
		w.start()
		w.untilReported(1)
		w.stop()
		w.c.task(w.program, nil, "say", "1s", "x")
		w.start()
		w.untilReported(2)
		if len(w.c.enrolled) != 1 || len(w.c.sessions) != 1 {
			t.Errorf("%d enrolments, %d sessions, want 1 and 1", len(w.c.enrolled), len(w.c.sessions))
		}
	})
}

func TestStatusOfRunningTasks(t *testing.T) {
	story(t, func(w *world) {
		for range 3 {
			w.c.task(w.program, nil, "say", "1m", "x")
		}
		w.start()
		time.Sleep(10 * time.Second)
		s := w.agent.Status()
		if len(s.Tasks) != 3 || s.Reason.Text != "Computing 2 tasks, the most allowed right now." {
			t.Fatalf("status %+v", s)
		}
		running := 0
		for _, task := range s.Tasks {
			if task.Stage == plan.StageRunning {
				running++
				if task.CPU != time.Second || task.Work != 5 || task.Running < 5*time.Second || task.Project != "primes" {
					t.Errorf("a running task: %+v", task)
				}
			} else if task.Stage != plan.StageReady || task.Reason.Code != plan.CodeWaiting {
				t.Errorf("a waiting task: %+v", task)
			}
		}
		if running != 2 {
			t.Errorf("%d tasks run, want 2", running)
		}
	})
}

func TestSecondAgentIsRefused(t *testing.T) {
	story(t, func(w *world) {
		w.start()
		w.until("it is enrolled", func() bool { return w.happened(client.EventEnrolled) == 1 })
		second, err := client.Open(w.config())
		if second != nil {
			t.Error("an agent that cannot be used was returned")
		}
		if !errors.Is(err, client.ErrInUse) || !strings.Contains(err.Error(), w.dir) || !strings.Contains(err.Error(), "use a different directory") {
			t.Errorf("got %v, want ErrInUse, the folder, and what to do", err)
		}
		if err := w.agent.Run(t.Context()); err == nil {
			t.Error("it runs twice")
		}
	})
}

func TestConfigIsChecked(t *testing.T) {
	lies := func(c *client.Config) {
		if err := (liar.Lies{Percent: 10}).Install(c); err != nil {
			t.Error(err)
		}
	}
	if err := (liar.Lies{Percent: 101}).Install(&client.Config{}); !errors.Is(err, client.ErrBadConfig) {
		t.Errorf("more lies than tasks: got %v, want ErrBadConfig", err)
	}
	for name, change := range map[string]func(*client.Config){
		"no folder":          func(c *client.Config) { c.Dir = "" },
		"no sandbox":         func(c *client.Config) { c.Sandbox = nil },
		"no logger":          func(c *client.Config) { c.Logger = nil },
		"no randomness":      func(c *client.Config) { c.Random = nil },
		"impossible rules":   func(c *client.Config) { c.Rules.Cores = -1 },
		"an endless name":    func(c *client.Config) { c.HostName = strings.Repeat("x", 65) },
		"a name with a bell": func(c *client.Config) { c.AccountName = "a\ab" },
		"lies to others":     lies,
		"lies to one of both": func(c *client.Config) {
			c.URLs = []string{"http://127.0.0.1:1", "http://a"}
			lies(c)
		},
		"lies to nobody": func(c *client.Config) { c.URLs = nil; lies(c) },
	} {
		w := &world{t: t, net: newNetwork(), sandbox: &fakeSandbox{}, dir: t.TempDir(), change: change}
		if a, err := client.Open(w.config()); !errors.Is(err, client.ErrBadConfig) {
			t.Errorf("%s: got %v, %v, want ErrBadConfig", name, a, err)
		}
	}
}
