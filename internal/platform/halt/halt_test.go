package halt_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/platform/halt"
)

func TestRunWaitsForAnOrderlyEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		want := errors.New("ended")
		err := halt.Run(ctx, time.Minute, func() error {
			time.Sleep(time.Hour + 59*time.Second)
			return want
		})
		if err != want {
			t.Errorf("got %v, want the function's own error", err)
		}
	})
}

// The child process never returns from its work, and then blocks as if it could not print the error.
func TestStuckProcessDisconnectsAndExits(t *testing.T) {
	const variable = "HALT_TEST_CHILD"
	if os.Getenv(variable) != "" {
		runStuck(t)
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), variable+"=1")
	out, _ := child.CombinedOutput()
	if child.ProcessState.ExitCode() != 1 || string(out) != "disconnected\n" {
		t.Errorf("the child ended with %s and printed %q, want status 1 after it was disconnected", child.ProcessState, out)
	}
}

func runStuck(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := halt.Run(ctx, time.Millisecond, func() error { select {} }); !errors.Is(err, halt.ErrStuck) {
		t.Fatalf("got %v, want ErrStuck", err)
	}
	if runtime.GOOS == "linux" {
		_, _ = io.Copy(io.Discard, conn) // returns when the connection has ended
		if _, err := net.Dial("tcp", listener.Addr().String()); err == nil {
			t.Fatal("the port is still open")
		}
	}
	os.Stdout.WriteString("disconnected\n")
	select {}
}

func TestLogGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for range 3 {
			go waitForEnd(t.Context())
		}
		synctest.Wait()
		var log strings.Builder
		halt.LogGoroutines(slog.New(slog.NewTextHandler(&log, nil)), "it hangs")
		if want := `(?s)it hangs.*count=3 stack="halt_test.waitForEnd halt_test.go:\d+"`; !regexp.MustCompile(want).MatchString(log.String()) {
			t.Errorf("the log does not match %s:\n%s", want, &log)
		}
		unread, blocked := io.Pipe()
		defer unread.Close()
		halt.LogGoroutines(slog.New(slog.NewTextHandler(blocked, nil)), "the log hangs too")
	})
}

func waitForEnd(ctx context.Context) { <-ctx.Done() }
