package sandbox

import (
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"
)

// awaitState waits until the child that was started with a token is in one of
// the system's states, such as T for stopped.
func awaitState(t *testing.T, token, states string) {
	t.Helper()
	for {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", childOf(t, token)))
		if err == nil && strings.ContainsAny(string(text[strings.LastIndexByte(string(text), ')')+2:][:1]), states) {
			return
		}
		if t.Context().Err() != nil {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

func TestHold(t *testing.T) {
	t.Parallel()
	q := testRequest(t, "loop")
	q.Hold = &Hold{}
	q.Hold.Pause() // before there is a process
	ctx, cancel := context.WithCancel(t.Context())
	began, ended := make(chan struct{}, 1000), make(chan error, 1)
	go func() {
		_, err := Runner{Command: []string{self(t), "sandbox-child", t.Name()}, Eager: true}.Run(ctx, *q, func(Progress) { began <- struct{}{} })
		ended <- err
	}()
	awaitState(t, t.Name(), "T")
	if len(began) > 0 {
		t.Error("a program began that was held")
	}
	q.Hold.Resume()
	<-began
	q.Hold.Pause()
	awaitState(t, t.Name(), "T")
	q.Hold.Resume()
	awaitState(t, t.Name(), "RS")
	q.Hold.Pause()
	cancel() // what is held can be ended
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	q.Hold.Resume() // nobody is there
}

func TestAHeldProgramEndsAsAnyOther(t *testing.T) {
	t.Parallel()
	r := Runner{Command: []string{self(t), "sandbox-child", t.Name()}, Eager: true}
	q := testRequest(t, "count", "10000")
	want, err := r.Run(t.Context(), *q, nil)
	if err != nil {
		t.Fatal(err)
	}
	q.Hold = &Hold{}
	ctx, cancel := context.WithCancel(t.Context())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for ctx.Err() == nil {
			q.Hold.Pause()
			q.Hold.Resume()
			runtime.Gosched()
			time.Sleep(100 * time.Microsecond)
		}
	}()
	got, err := r.Run(t.Context(), *q, nil)
	cancel()
	<-stopped
	want.CPU, want.Resident, got.CPU, got.Resident = 0, 0, 0, 0
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

// What has got past the engine, and takes all it can, is ended from outside.
func TestWhatTakesTooMuchIsEnded(t *testing.T) {
	t.Parallel()
	p, err := startProcess([]string{self(t), "sandbox-fake", "nothing to do"})
	if err != nil {
		t.Fatal(err)
	}
	defer p.end()
	watch(t.Context(), p, 1<<20, func(e error) { err = e })
	if t.Log(err); !errors.Is(err, ErrOutgrown) {
		t.Error("it may take what it likes")
	}
}
