package sandbox_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/task"
)

// saved are programs that can be saved: one in steps, and one that keeps its own
// checkpoints.
func saved(t testing.TB) map[string]sandbox.Request {
	q := sandbox.Request{
		Meter: wasm.BaseMeter, Seed: 7, Limits: task.Limits{Work: 1e12, Memory: 4 << 20, Output: 1 << 20, Wall: 600_000},
		Inputs: []sandbox.InputFile{file("steps", "400 16 50")},
	}
	steps, again := q, q
	steps.Module = module(t, "steps")
	again.Module, again.Args = module(t, "again"), []string{"200", "1000000"}
	reopens := q
	reopens.Module, reopens.Meter, reopens.Stdin = module(t, "reopens"), wasm.FolderMeter, "steps"
	return map[string]sandbox.Request{"in steps": steps, "reopens": reopens, "begins again": again}
}

func TestAProgramThatCanBeSavedIsTheSameEverywhere(t *testing.T) {
	for name, q := range saved(t) {
		t.Run(name, func(t *testing.T) {
			q.Inputs = []sandbox.InputFile{file("steps", "12 16 1")}
			if q.Args != nil {
				q.Args = []string{"5", "1000"}
			}
			o := same(t, q)
			if o.Exit != 0 {
				t.Errorf("%v: %s", o.Exit, o.Diagnostic)
			}
			golden(t, strings.ReplaceAll(name, " ", "-"), output(t, o, "stdout")+output(t, o, "out/printed")+output(t, o, "out/log"))
		})
	}
}

var kills = flag.Int("kills", 4, "how often TestKilledAtAnyMomentItGoesOn kills each program")

// However often a program is killed, and whenever, its outcome is that of one
// that never was. Each time it goes on with any engine that is quick enough. It
// is killed while its first, second or third state arrives, or a little later:
// any moment, and yet it comes to its end on a slow machine.
func TestKilledAtAnyMomentItGoesOn(t *testing.T) {
	slow.Test(t)
	seed := rand.Uint64()
	quick := slices.DeleteFunc(sandbox.Engines(), func(e sandbox.Engine) bool { return e == sandbox.EngineInterpreter })
	for name, q := range saved(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, random := runner(t), rand.New(rand.NewPCG(seed, 0))
			want := run(t, r, q)
			resumed, done, left := 0, 0, 0
			var cancel context.CancelFunc
			q.Checkpoint = &sandbox.Checkpoint{
				Path: filepath.Join(t.TempDir(), "state"), Every: 2 * time.Millisecond,
				Tell: func(text string) {
					if resumed++; !strings.HasPrefix(text, "resumes") {
						t.Error(text)
					}
				},
				Room: func(int64) bool {
					if left--; left == 0 {
						time.AfterFunc(time.Duration(random.IntN(10))*time.Millisecond, cancel)
					}
					return true
				},
			}
			for killed := 0; killed < *kills; {
				var ctx context.Context
				ctx, cancel = context.WithCancel(t.Context())
				r.Engine = quick[random.IntN(len(quick))]
				left = 1 + random.IntN(8) // a state takes five writes
				o, err := r.Run(ctx, q, nil)
				cancel()
				if err == nil {
					if done++; done > 10**kills {
						t.Fatal("it ends before it is killed")
					}
					compare(t, o, want)
					if err := os.Remove(q.Checkpoint.Path); err != nil {
						t.Fatal(err)
					}
				} else if killed++; !errors.Is(err, context.Canceled) {
					t.Fatal(err)
				}
			}
			left = 0
			o, err := r.Run(t.Context(), q, nil)
			if err != nil {
				t.Fatal(err)
			}
			compare(t, o, want)
			t.Logf("seed %d: killed %d times, went on %d times, came to its end %d times, with %d instructions each time",
				seed, *kills, resumed, done+1, want.Work)
			if resumed < *kills/3 {
				t.Errorf("it went on from a checkpoint %d times only", resumed)
			}
		})
	}
}

// interrupted runs a program until its first state is kept, and returns the
// request that goes on from there.
func interrupted(t *testing.T, q sandbox.Request) sandbox.Request {
	t.Helper()
	for range 10 { // on a busy machine, the program may end before the interruption reaches it
		ctx, cancel := context.WithCancel(t.Context())
		c := sandbox.Checkpoint{Path: filepath.Join(t.TempDir(), "state"), Every: time.Millisecond, Precious: true}
		first := c
		first.Kept = cancel
		q.Checkpoint = &first
		_, err := runner(t).Run(ctx, q, nil)
		cancel()
		if errors.Is(err, context.Canceled) {
			q.Checkpoint = &c
			return q
		} else if err != nil {
			t.Fatal(err)
		}
	}
	t.Fatal("the program always ended before it was interrupted")
	return q
}

// A program that met its limit on work, or would, goes on with a higher one.
func TestAStateServesForAnotherLimitOnWork(t *testing.T) {
	slow.Test(t)
	for name, q := range saved(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			want := run(t, runner(t), q)
			q.Limits.Work = want.Work - 1
			q = interrupted(t, q)
			if o := run(t, runner(t), q); o.Exit != task.ExitWorkLimit {
				t.Errorf("with one instruction less: %v, want %v", o.Exit, task.ExitWorkLimit)
			}
			q.Limits.Work++
			told := ""
			q.Checkpoint.Tell = func(text string) { told += text }
			compare(t, run(t, runner(t), q), want)
			if told != "resumes from its checkpoint" {
				t.Errorf("it %s", told)
			}
		})
	}
}

func TestAPreciousFileStays(t *testing.T) {
	t.Parallel()
	good := interrupted(t, saved(t)["begins again"])
	state, err := os.ReadFile(good.Checkpoint.Path)
	if err != nil {
		t.Fatal(err)
	}
	damaged := bytes.Clone(state)
	damaged[len(damaged)/2] ^= 1
	for _, c := range []struct {
		name    string
		content []byte
		change  func(*sandbox.Request)
		want    error
	}{
		{"notes", []byte("buy some milk\n"), nil, sandbox.ErrNoCheckpoint},
		{"long notes", bytes.Repeat([]byte("buy some milk\n"), 100), nil, sandbox.ErrNoCheckpoint},
		{"damaged", damaged, nil, sandbox.ErrCheckpoint},
		{"cut short", state[:40], nil, sandbox.ErrCheckpoint},
		{"other arguments", state, func(q *sandbox.Request) { q.Args = []string{"200", "1000001"} }, sandbox.ErrOtherCheckpoint},
		{"other memory", state, func(q *sandbox.Request) { q.Limits.Memory *= 2 }, sandbox.ErrOtherCheckpoint},
		{"less work than was done", state, func(q *sandbox.Request) { q.Limits.Work = 1 }, sandbox.ErrSpent},
	} {
		t.Run(c.name, func(t *testing.T) {
			if err := os.WriteFile(good.Checkpoint.Path, c.content, 0o600); err != nil {
				t.Fatal(err)
			}
			q := good
			if c.change != nil {
				c.change(&q)
			}
			if _, err := runner(t).Run(t.Context(), q, nil); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
			if left, err := os.ReadFile(good.Checkpoint.Path); err != nil || !bytes.Equal(left, c.content) {
				t.Errorf("the file was changed: %d bytes, %v", len(left), err)
			}
		})
	}
}

func compare(t *testing.T, got, want sandbox.Outcome) {
	t.Helper()
	got = outcomeOf(got)
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %v with %d instructions and %q, trail %v\nwant %v with %d and %q, trail %v",
			got.Exit, got.Work, got.Contents, got.Trail, want.Exit, want.Work, want.Contents, want.Trail)
	}
}

func TestRunInterruptedResumesWhateverCanBeSaved(t *testing.T) {
	for name, q := range saved(t) {
		o, resumed, err := runner(t).RunInterrupted(t.Context(), q, time.Hour, nil) // it ends long before that
		if err != nil || !resumed || !q.Resumable() {
			t.Fatalf("%s: resumable: %t; resumed: %t; %v", name, q.Resumable(), resumed, err)
		}
		compare(t, o, run(t, runner(t), q))
	}
	q := request(t)
	if _, resumed, err := runner(t).RunInterrupted(t.Context(), q, 0, nil); err != nil || resumed || q.Resumable() {
		t.Errorf("a plain program is resumable: %t; was resumed: %t; %v", q.Resumable(), resumed, err)
	}
}
