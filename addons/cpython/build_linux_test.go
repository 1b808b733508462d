package cpython

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"testing"
	"testing/fstest"
	"time"
)

// SIGTERM reaches only sheaf, unlike Ctrl-C, so Build itself must stop the script's descendants.
func TestCancelledBuildStopsCompilers(t *testing.T) {
	const compiler = `sh -c 'echo compiling >&2; exec cat'` // runs until the test closes its standard input
	for name, script := range map[string]string{
		"in a pipeline":            "(" + compiler + "; echo next file >&2) | cat; echo next stage >&2",
		"in its own process group": "setsid " + compiler + "; echo next stage >&2", // as under ninja
	} {
		t.Run(name, func(t *testing.T) {
			stdin, _ := pipe(t)
			output, stderr := pipe(t)
			if err := output.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			lines := bufio.NewReader(output)
			go func() {
				defer cancel()
				if line, err := lines.ReadString('\n'); line != "compiling\n" {
					t.Errorf("the compiler did not start: %q, %v", line, err)
				}
			}()
			recipe := fstest.MapFS{"deploy/python/build.sh": {Data: []byte(script)}}
			err := Tools{Cache: t.TempDir()}.Build(ctx, recipe, stdin, stderr)
			if !errors.Is(err, context.Canceled) {
				t.Errorf("Build returned %v, want a cancellation", err)
			}
			stderr.Close()
			<-ctx.Done()
			// The pipe ends when the last process that inherited it has exited.
			if rest, err := io.ReadAll(lines); err != nil || len(rest) > 0 {
				t.Errorf("the build kept running: %q, %v", rest, err)
			}
		})
	}
}

// pipe returns a pipe that is closed when the test ends.
func pipe(t *testing.T) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		r.Close()
		w.Close()
	})
	return r, w
}
