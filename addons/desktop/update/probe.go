package update

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/platform"
)

// Task is a WebAssembly program with a known result. A new version must compute it.
type Task struct {
	Module []byte
	Args   []string
	Stdout string
}

// probeTimeout bounds the test task on a slow, busy machine.
const probeTimeout = 8 * time.Minute

// maxAnswer is how many bytes of a program's output are kept. It leaves room for whatever a later version reports.
const maxAnswer = 64 << 10

var errSlow = errors.New("it did not finish in time; try again when this machine is less busy")

// probe tries the files of an installation: the staged ones or the installed ones, as path chooses.
func (u *Updater) probe(ctx context.Context, parts []part, version Version, path func(Program) string) error {
	program := path(u.Program)
	actual, err := VersionOf(ctx, program)
	if err != nil {
		return err
	}
	if actual != version {
		return fmt.Errorf("the new program reports version %s, expected %s", actual, version)
	}
	dir, err := os.MkdirTemp("", "sheaf-update-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	module := filepath.Join(dir, "task.wasm")
	if err := os.WriteFile(module, u.Task.Module, 0o600); err != nil {
		return err
	}
	if err := runTask(ctx, program, dir, module, u.Task.Args, u.Task.Stdout); err != nil {
		return fmt.Errorf("a test task failed: %w", err)
	}
	for _, p := range parts {
		switch p.name() {
		case Tray:
			_, _, err = run(ctx, patience, "", path(p.Program), "--check")
		case GPUHelper, GPUHelper + ".exe":
			if startHelper(ctx, p.path) == nil { // otherwise this system cannot load any version of it
				err = startHelper(ctx, path(p.Program))
			}
		}
		if err != nil {
			return fmt.Errorf("its %s does not work: %w", p.name(), err)
		}
	}
	return nil
}

// run runs a program, and returns the ends of its output and standard error. dir is its working directory and its
// cache; if dir is empty, it has the usual ones. A program that exceeds the limit fails with errSlow.
func run(ctx context.Context, limit time.Duration, dir, program string, args ...string) (stdout, stderr []byte, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, errSlow)
	defer cancel()
	for {
		out := lastWords{limit: maxAnswer}
		complaint := lastWords{limit: maxWords}
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Dir = dir
		if dir != "" {
			cmd.Env = append(os.Environ(), "XDG_CACHE_HOME="+dir)
		}
		cmd.Stdout, cmd.Stderr = &out, &complaint
		cmd.WaitDelay = time.Second
		err := platform.RunTethered(cmd)
		if errors.Is(err, syscall.ETXTBSY) && pace.Sleep(ctx, 20*time.Millisecond) {
			continue // a process that was just started has the new file open for a moment
		}
		if err != nil {
			err = cmp.Or(context.Cause(ctx), fmt.Errorf("%w; %s", err, &complaint))
		}
		return bytes.TrimSpace(out.end), complaint.end, err
	}
}

// VersionOf asks a program for its version. A program that is truncated, or made for another system, cannot answer.
func VersionOf(ctx context.Context, path string) (Version, error) {
	var said struct{ Version Version }
	out, _, err := run(ctx, patience, "", path, "version", "--json")
	err = cmp.Or(err, json.Unmarshal(out, &said))
	if err != nil {
		return Version{}, fmt.Errorf("%s does not run here: %w", path, err)
	}
	return said.Version, nil
}

// runTask has a program run a module in its sandbox, and checks the output.
func runTask(ctx context.Context, program, dir, module string, args []string, want string) error {
	got, _, err := run(ctx, probeTimeout, dir, program, append([]string{"task", "run", module, "--"}, args...)...)
	if err == nil && string(got) != want {
		return fmt.Errorf("the result is %.100q instead of %q", got, want)
	}
	return err
}

// startHelper checks that sheaf-gpu starts. Without arguments it loads no driver, and complains under its own name.
func startHelper(ctx context.Context, path string) error {
	_, complaint, err := run(ctx, patience, "", path)
	if !bytes.HasPrefix(complaint, []byte(GPUHelper+": ")) {
		return err
	}
	return nil
}
