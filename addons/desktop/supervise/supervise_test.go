package supervise

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// With the arguments "child DIR STEP...", the test program plays a client. Each start takes the next step, which is an
// exit code or "wait".
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != "child" {
		os.Exit(m.Run())
	}
	step := os.Args[2+logged(os.Args[2], "Starting the client")]
	code, err := strconv.Atoi(step)
	if err != nil {
		fmt.Println("waiting")
		<-Obey(context.Background()).Done()
	}
	fmt.Println("sheaf: ended after", step)
	os.Exit(code)
}

func logged(dir, text string) int {
	log, _ := os.ReadFile(LogFile(dir))
	return bytes.Count(log, []byte(text))
}

func supervisor(t *testing.T, steps ...string) *Supervisor {
	t.Helper()
	t.Parallel()
	dir := t.TempDir()
	program, err := os.Executable()
	if err := errors.Join(err, os.WriteFile(filepath.Join(dir, stopName), nil, 0o600)); err != nil { // a stale request has no effect
		t.Fatal(err)
	}
	s, err := Client{program, dir, append([]string{"child", dir}, steps...)}.Claim(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// stopAfter runs a supervisor, calls meanwhile, and stops the supervisor as another process would.
func stopAfter(t *testing.T, s *Supervisor, meanwhile func(context.Context)) {
	t.Helper()
	ended := make(chan error, 1)
	go func() { ended <- s.Run(t.Context()) }()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	meanwhile(ctx)
	if found, err := Stop(t.Context(), s.Dir); !found || err != nil {
		t.Fatalf("stopping: %t, %v", found, err)
	}
	if err := errors.Join(<-ended, Failure(s.Dir)); err != nil {
		t.Error(err)
	}
}

func TestRestartsUntilTheClientSucceeds(t *testing.T) {
	s := supervisor(t, "2", "75", "0")
	err := s.Run(t.Context())
	if starts, delays := logged(s.Dir, "Starting"), logged(s.Dir, "will be restarted in"); err != nil || starts != 3 || delays != 1 {
		t.Errorf("%d starts, %d delays, %v", starts, delays, err)
	}
}

func TestUpdatedSupervisorMakesWay(t *testing.T) {
	s := supervisor(t, "75")
	s.Outdated = func() bool { return true }
	if err := s.Run(t.Context()); !errors.Is(err, ErrOutdated) || held(s.Dir, lockName) {
		t.Errorf("got %v, or the lock is still held", err)
	}
}

func TestStopIsGraceful(t *testing.T) {
	s := supervisor(t, "wait")
	stopAfter(t, s, func(ctx context.Context) {
		waitWhile(ctx, pollEvery, func() bool { return logged(s.Dir, "waiting") == 0 })
		if _, err := s.Claim(ctx); !errors.Is(err, fsutil.ErrLocked) {
			t.Errorf("a second supervisor: %v", err)
		}
	})
	if logged(s.Dir, "ended after wait") != 1 {
		t.Error("the client did not exit by itself")
	}
}

func TestFailureIsReported(t *testing.T) {
	s := supervisor(t, "1", "1", "1", "1", "1", "1")
	stopAfter(t, s, func(ctx context.Context) {
		if err := WaitForStart(ctx, s.Dir); fmt.Sprint(err) != "the client failed (exit status 1): ended after 1" {
			t.Errorf("got %v", err)
		}
	})
}

func TestBackoff(t *testing.T) {
	for _, c := range [][3]time.Duration{{0, 0, minDelay}, {time.Minute, 0, 2 * time.Minute}, {maxDelay, 0, maxDelay}, {maxDelay, time.Hour, minDelay}} {
		if got := nextDelay(c[0], c[1]); got != c[2] {
			t.Errorf("after a delay of %s and a run of %s: got %s, want %s", c[0], c[1], got, c[2])
		}
	}
}

func TestLogIsBounded(t *testing.T) {
	log := &logWriter{dir: t.TempDir()}
	for i := range 200 {
		fmt.Fprintln(log, strings.Repeat("x", 30_000), i)
	}
	if size, err := fsutil.Size(log.dir); err != nil || size < maxLog || size > 2*maxLog || logged(log.dir, " 199\n") != 1 {
		t.Errorf("the logs have %d bytes (%v), or lack the last line", size, err)
	}
}

func TestStopFindsAClientThatWasJustLaunched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, stopped := t.TempDir(), make(chan bool, 1)
		time.AfterFunc(launchTime/2, func() {
			ctx, started := StandIn(t.Context(), dir)
			<-ctx.Done()
			stopped <- started()
		})
		if found, err := Stop(t.Context(), dir); !found || err != nil || !<-stopped {
			t.Fatalf("found: %t, error: %v, or the client would keep running", found, err)
		}
		_, started := StandIn(t.Context(), dir)
		if started() || Active(dir) {
			t.Error("the next client would stop too, or kept the lock")
		}
	})
}
