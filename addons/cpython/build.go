package cpython

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote/proxy"
)

// Build compiles the runtime with deploy/python/build.sh from recipe into the cache. The script
// shows its progress on stderr, and may ask a question if stdin is a terminal. Finished steps survive an interruption.
// Cancelling ctx stops the script and the compilers that it has started.
func (t Tools) Build(ctx context.Context, recipe fs.FS, stdin io.Reader, stderr io.Writer) error {
	switch {
	case runtime.GOOS != "linux":
		return errors.New(RuntimeName + " can be built only on Debian 12. " + otherSources)
	case t.Cache == "":
		return errors.New("there is no cache directory to build in; set HOME or XDG_CACHE_HOME")
	}
	dir, err := os.MkdirTemp("", "sheaf-recipe-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := os.CopyFS(dir, recipe); err != nil {
		return err
	}
	path := filepath.Join(t.Cache, RuntimeName)
	script := exec.CommandContext(ctx, "sh", filepath.Join(dir, "deploy", "python", "build.sh"), path)
	script.Stdin, script.Stderr, script.WaitDelay = stdin, stderr, time.Second
	script.Env = append(script.Environ(), proxy.FromEnvironment("").Variables()...)
	script.Cancel = func() error { return terminateTree(script.Process) }
	if err := script.Run(); err != nil {
		return fmt.Errorf("building %s failed (%w). %s", RuntimeName, cmp.Or(ctx.Err(), err), otherSources)
	}
	return nil
}
