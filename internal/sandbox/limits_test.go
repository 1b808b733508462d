package sandbox_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/task"
)

func TestLimitOnWork(t *testing.T) {
	q := request(t, "loop")
	q.Limits.Work = 3_000_000
	o := same(t, q)
	if o.Exit != task.ExitWorkLimit || o.Work <= q.Limits.Work || o.Work > q.Limits.Work+1000 {
		t.Errorf("%v after %d instructions, want %v just behind %d", o.Exit, o.Work, task.ExitWorkLimit, q.Limits.Work)
	}
	q = request(t, "count", "10")
	whole := sameOn(t, compilers(), q)
	q.Limits.Work = whole.Work
	if o := sameOn(t, compilers(), q); o.Exit != 0 {
		t.Errorf("with just enough work: %v", o.Exit)
	}
	q.Limits.Work--
	if o := sameOn(t, compilers(), q); o.Exit != task.ExitWorkLimit {
		t.Errorf("with one instruction less: %v, want %v", o.Exit, task.ExitWorkLimit)
	}
}

func TestLimitOnOutput(t *testing.T) {
	for _, c := range []struct {
		args []string
		want task.Exit
		says string // of a name that is refused
	}{
		{[]string{"flood"}, task.ExitOutputLimit, ""},
		{[]string{"files", "100000"}, task.ExitOutputLimit, ""},
		{[]string{"files", strconv.Itoa(task.MaxOutputFiles)}, 0, ""},
		{[]string{"create", "/out/chr1:1-100"}, task.ExitBadOutput, `invalid file name in /out/: path "chr1:1-100": found ':'`},
		{[]string{"create", "/out/COM1.txt"}, task.ExitBadOutput, `"COM1.txt" is a device on Windows`},
		{[]string{"create", "/out/" + strings.Repeat("x", 300)}, task.ExitBadOutput, "limited to 255 bytes"},
	} {
		t.Run(fmt.Sprintf("%.30s", c.args), func(t *testing.T) {
			t.Parallel()
			if o := same(t, request(t, c.args...)); o.Exit != c.want || !strings.Contains(o.Diagnostic, c.says) {
				t.Errorf("got %v, %q, want %v, %q", o.Exit, o.Diagnostic, c.want, c.says)
			}
		})
	}
}

func TestLimitOnMemory(t *testing.T) {
	q := request(t, "grow", "4000")
	q.Limits.Memory = 64 << 20
	o, err := runner(t).Run(t.Context(), q, nil)
	if err != nil {
		t.Fatal(err)
	}
	if o.Memory <= 63<<20 || o.Memory > q.Limits.Memory {
		t.Errorf("it had %d bytes of memory", o.Memory)
	}
	if o.Resident < o.Memory && runtime.GOOS != "windows" {
		t.Errorf("its process held %d bytes, and the program alone %d", o.Resident, o.Memory)
	}
	if o := sameOn(t, compilers(), q); output(t, o, "stdout") != "touched 63 MiB\n" {
		t.Errorf("%v: %q", o.Exit, o.Contents)
	}
}

// Each call leaves a little garbage. Were it not collected, this program would
// take more memory than its process may have.
func TestGarbageIsCollected(t *testing.T) {
	t.Parallel()
	q := request(t, "opens", "200000")
	q.Limits.Work = 10e9
	if o := sameOn(t, compilers(), q); o.Exit != 0 {
		t.Errorf("%v: %s", o.Exit, o.Diagnostic)
	}
}

func TestLimitOnTime(t *testing.T) {
	for _, command := range []string{"loop", "sleep"} {
		onEach(t, command, func(t *testing.T, r sandbox.Runner) {
			t.Parallel()
			q := request(t, command)
			q.Limits.Work, q.Limits.Wall = task.MaxWork, 300
			start := time.Now()
			o, err := r.Run(t.Context(), q, nil)
			if !errors.Is(err, sandbox.ErrWallLimit) || time.Since(start) > 5*time.Second {
				t.Errorf("%v, %v after %v; want ErrWallLimit after 0.3 s", o.Exit, err, time.Since(start))
			}
		})
	}
}

// A cancelled program is gone at once, whatever it does. BenchmarkKill says
// how soon: on a busy machine a test cannot.
func TestCancelling(t *testing.T) {
	for _, args := range [][]string{{"loop"}, {"sleep"}, {"hold", "512"}} {
		onEach(t, args[0], func(t *testing.T, r sandbox.Runner) {
			t.Parallel()
			q := request(t, args...)
			q.Limits.Work, q.Limits.Memory = task.MaxWork, 1<<30
			ctx, cancel := context.WithCancelCause(t.Context())
			why := errors.New("the owner is back")
			var at time.Time
			o, err := r.Run(ctx, q, func(sandbox.Progress) {
				at = time.Now()
				cancel(why)
			})
			took := time.Since(at)
			if !errors.Is(err, why) {
				t.Errorf("%v, %v; want the cause of the cancellation", o.Exit, err)
			}
			if t.Logf("gone after %v", took); took > 2*time.Second {
				t.Errorf("it took %v to end it", took)
			}
		})
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := runner(t).Run(ctx, request(t, "loop"), nil); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled before it began: %v", err)
	}
}

func TestProgress(t *testing.T) {
	onEach(t, "loop", func(t *testing.T, r sandbox.Runner) {
		t.Parallel()
		q := request(t, "loop")
		q.Limits.Work = 20e9
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var seen []sandbox.Progress
		_, _ = r.Run(ctx, q, func(p sandbox.Progress) {
			// On a machine that is busy with other things a program may stand still.
			if seen = append(seen, p); p.Work > 0 || len(seen) == 60 {
				cancel()
			}
		})
		if last := len(seen) - 1; last < 1 || seen[0].Work != 0 || seen[last].Work == 0 || seen[last].CPU <= seen[0].CPU {
			t.Errorf("saw %+v; want signs of life that move", seen)
		}
	})
}

func TestBadPrograms(t *testing.T) {
	whole := module(t, "guest")
	programs := map[string][]byte{
		"empty": nil, "text": []byte("#!/bin/sh\n"), "half": whole[:len(whole)/2], "no magic": whole[4:],
		"more": append(whole[:len(whole):len(whole)], 0xff),
	}
	for _, name := range []string{"import", "unknown", "signature", "start", "nothing", "memory", "data"} {
		programs[name] = module(t, "bad/"+name)
	}
	for name, module := range programs {
		onEach(t, name, func(t *testing.T, r sandbox.Runner) {
			t.Parallel()
			q := request(t)
			q.Module = module
			if name == "memory" {
				q.Limits.Memory = task.MaxMemory - task.WasmPage
			}
			_, err := r.Run(t.Context(), q, nil)
			if !errors.Is(err, sandbox.ErrBadProgram) {
				t.Fatalf("got %v, want ErrBadProgram", err)
			}
			t.Log(err)
		})
	}
	q := request(t)
	q.Meter = 9999
	if _, err := runner(t).Run(t.Context(), q, nil); !errors.Is(err, sandbox.ErrMeter) {
		t.Errorf("an unknown meter: %v, want ErrMeter", err)
	}
}

func TestBadRequests(t *testing.T) {
	for name, change := range map[string]func(q *sandbox.Request){
		"no work": func(q *sandbox.Request) { q.Limits.Work = 0 }, "odd memory": func(q *sandbox.Request) { q.Limits.Memory = 1000 },
		"much memory": func(q *sandbox.Request) { q.Limits.Memory = task.MaxMemory * 2 }, "no time": func(q *sandbox.Request) { q.Limits.Wall = 0 },
		"much output":  func(q *sandbox.Request) { q.Limits.Output = task.MaxOutput + 1 },
		"much module":  func(q *sandbox.Request) { q.Module = make([]byte, sandbox.MaxModule+1) },
		"arguments":    func(q *sandbox.Request) { q.Args = make([]string, task.MaxArgs+1) },
		"argument":     func(q *sandbox.Request) { q.Args = []string{strings.Repeat("x", task.MaxArgBytes+1)} },
		"inputs":       func(q *sandbox.Request) { q.Inputs = make([]sandbox.InputFile, sandbox.MaxInputs+1) },
		"input":        func(q *sandbox.Request) { q.Inputs[0].Size = sandbox.MaxInputBytes + 1 },
		"size":         func(q *sandbox.Request) { q.Inputs[0].Size = -1 },
		"twice":        func(q *sandbox.Request) { q.Inputs[0].Path = "a" },
		"climbs":       func(q *sandbox.Request) { q.Inputs[0].Path = "../b" },
		"under a file": func(q *sandbox.Request) { q.Inputs[0].Path = "a/b" },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := request(t)
			change(&q)
			if _, err := runner(t).Run(t.Context(), q, nil); !errors.Is(err, sandbox.ErrBadRequest) {
				t.Errorf("got %v, want ErrBadRequest", err)
			}
		})
	}
}

// failing is an input that breaks in the middle.
type failing struct{}

func (failing) ReadAt(b []byte, at int64) (int, error) {
	if at >= 1<<20 {
		return 0, errors.New("bad sector")
	}
	return len(b), nil
}

func TestInputsThatFail(t *testing.T) {
	q := request(t, "loop")
	q.Inputs[0].Content, q.Inputs[0].Size = failing{}, 100<<20
	if _, err := runner(t).Run(t.Context(), q, nil); !errors.Is(err, sandbox.ErrInput) || !strings.Contains(err.Error(), "bad sector") {
		t.Errorf("got %v, want ErrInput", err)
	}
	q = request(t, "loop")
	q.Inputs[0].Size++
	if _, err := runner(t).Run(t.Context(), q, nil); !errors.Is(err, sandbox.ErrInput) {
		t.Errorf("an input that is too short: %v, want ErrInput", err)
	}
}

// A large input arrives whole.
func TestLargeInput(t *testing.T) {
	q := request(t, "read")
	content := strings.Repeat("a line of sixteen\n", 1<<20)
	q.Inputs = append(q.Inputs, file("large", content))
	if o := sameOn(t, compilers(), q); !strings.Contains(output(t, o, "stdout"), fmt.Sprintf("large type 0 size %d", len(content))) {
		t.Errorf("%v: %q", o.Exit, o.Contents)
	}
}

func TestOutputsGoWhereTheyAreAskedFor(t *testing.T) {
	q := request(t, "write")
	kept := sameOn(t, compilers(), q)
	var names []string
	var text strings.Builder
	q.Output = func(name string, size int64) (io.Writer, error) {
		names = append(names, fmt.Sprint(name, size))
		return &text, nil
	}
	o, err := runner(t).Run(t.Context(), q, nil)
	if err != nil || o.Contents != nil || len(names) != len(kept.Outputs) {
		t.Fatalf("%v, %d contents, outputs %q", err, len(o.Contents), names)
	}
	var want strings.Builder
	for i, f := range kept.Outputs {
		want.Write(kept.Contents[i])
		if names[i] != fmt.Sprint(f.Name, f.Size) || o.Outputs[i] != f {
			t.Errorf("output %q, want %q", names[i], f.Name)
		}
	}
	if text.String() != want.String() {
		t.Error("other bytes arrived")
	}
	full := errors.New("disk full")
	q.Output = func(string, int64) (io.Writer, error) { return nil, full }
	if _, err := runner(t).Run(t.Context(), q, nil); !errors.Is(err, full) {
		t.Errorf("got %v, want the writer's error", err)
	}
}
