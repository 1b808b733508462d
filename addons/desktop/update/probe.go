package update

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/internal/platform"
)

// Task is a WebAssembly program with a known result. A new version must compute it.
type Task struct {
	Module []byte
	Args   []string
	Stdout string
}

// probeTimeout bounds a task, which includes compiling Python on a slow machine.
const probeTimeout = 8 * time.Minute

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
		case PythonRuntime:
			err = runTask(ctx, program, dir, path(p.Program), []string{"-c", "print(sum(range(101)))"}, "5050")
			if errors.Is(err, errSlow) { // a damaged runtime fails at once
				err = nil
			}
		case Tray:
			err = checkTray(ctx, path(p.Program))
		case GPUHelper:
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

// runTask has a program run a module in its sandbox, and checks the output.
func runTask(ctx context.Context, program, dir, module string, args []string, want string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, probeTimeout, errSlow)
	defer cancel()
	var stdout, stderr lastWords
	cmd := exec.CommandContext(ctx, program, append([]string{"task", "run", module, "--"}, args...)...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "XDG_CACHE_HOME="+dir)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &stdout, &stderr, time.Second
	err := platform.RunTethered(cmd)
	switch {
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return fmt.Errorf("%w; %s", err, &stderr)
	}
	if got := bytes.TrimSpace(stdout.end); string(got) != want {
		return fmt.Errorf("the result is %.100q instead of %q", got, want)
	}
	return nil
}

// startHelper checks that sheaf-gpu starts. Without arguments it loads no driver, and complains under its own name.
func startHelper(ctx context.Context, path string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var stderr lastWords
	cmd := exec.CommandContext(ctx, path)
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	if err := platform.RunTethered(cmd); err != nil && !bytes.HasPrefix(stderr.end, []byte(GPUHelper+": ")) {
		return fmt.Errorf("%w; %s", err, &stderr)
	}
	return nil
}

// checkTray checks that the tray program starts.
func checkTray(ctx context.Context, path string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return exec.CommandContext(ctx, path, "--check").Run()
}
