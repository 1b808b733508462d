package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/task"
)

// pythonTools lends the sandbox and the user's cache to package cpython. Where no runtime is installed, it comes from
// the cluster that the command works with, which may be nil.
func pythonTools(a *app, cluster *serverFlags) cpython.Tools {
	t := cpython.Tools{
		Say: func(format string, args ...any) { fmt.Fprintf(a.Stderr, "sheaf: "+format+"\n", args...) },
		Run: func(ctx context.Context, module []byte, args []string, in cpython.Files) ([]byte, error) {
			return runPython(ctx, a, module, args, in)
		},
		Fetch: func(ctx context.Context, path string) error {
			if cluster != nil && len(cluster.Server) > 0 {
				return cluster.fetchPython(ctx, a, path)
			}
			servers := os.Getenv("SHEAF_SERVER")
			if _, err := os.Stat(path); err == nil || servers == "" {
				return nil // work on this machine waits for no cluster unless it must
			}
			return (&serverFlags{Server: strings.Split(servers, ","), Timeout: 10 * time.Second}).fetchPython(ctx, a, path)
		},
	}
	if dir, err := os.UserCacheDir(); err == nil {
		t.Cache = filepath.Join(dir, "sheaf")
	}
	return t
}

// runPython is cpython.Tools.Run.
func runPython(ctx context.Context, a *app, module []byte, args []string, in cpython.Files) ([]byte, error) {
	runner, err := userRunner(a)
	if err != nil {
		return nil, err
	}
	const hour = task.Millis(3_600_000)
	o, err := runner.Run(ctx, sandbox.Request{
		Module: module, Meter: wasm.MatrixMeter, Args: args, Inputs: withFiles(nil, in),
		Limits: task.Limits{Work: task.MaxWork, Memory: 1 << 30, Output: 512 << 20, Wall: hour, Deadline: hour},
	}, nil)
	if err != nil {
		return nil, err
	}
	if o.Exit != 0 {
		return nil, fmt.Errorf("the runtime failed (%s); is it a build of %s? It wrote: %s", o.Exit, cpython.RuntimeName, errorEnd(o.Diagnostic, true))
	}
	for i, f := range o.Outputs {
		if f.Name == task.OutputStdout {
			return o.Contents[i], nil
		}
	}
	return nil, nil
}

// maxRuntime is the most bytes that a cluster takes as a program.
const maxRuntime = 32 << 20

// fetchPython makes the file at path the cluster's runtime. One that is there will do for a cluster that has none.
func (f *serverFlags) fetchPython(ctx context.Context, a *app, path string) error {
	s, err := f.reader(a)
	if err != nil {
		return fmt.Errorf("asking the cluster for Python's runtime: %w", err)
	}
	v, err := get[protocol.PythonView](ctx, s, protocol.PathPython)
	if err != nil && !protocol.HasCode(err, protocol.CodeNotFound) { // an older coordinator has no such route
		return err
	}
	if kept, err := os.ReadFile(path); err == nil && (v.Program.IsZero() || task.Sum(kept) == v.Program) {
		return nil
	}
	if v.Program.IsZero() {
		return fmt.Errorf("%w or in the cluster. Its operator publishes it once with: sheaf operator python --account operator.key --server %s", cpython.ErrNoRuntime, s.servers)
	}
	fmt.Fprintf(a.Stderr, "sheaf: fetching Python's runtime %s from the cluster; this is done once\n", v.Program.Short())
	b, err := s.read(ctx, protocol.PathBlobs+v.Program.String(), maxRuntime)
	if err == nil && task.Sum(b) != v.Program {
		err = errors.New("what came has another digest; try again, or tell the cluster's operator")
	}
	if err != nil {
		return fmt.Errorf("fetching Python's runtime: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return fsutil.WriteFileAtomic(path, b, 0o644)
}

// loadRuntime reads the runtime in a file, or without one the runtime that scripts get.
func loadRuntime(ctx context.Context, t cpython.Tools, file string) (p *publisher.Program, path string, err error) {
	if path = file; path == "" {
		if path, err = t.Runtime(ctx); err != nil {
			return nil, "", err
		}
	}
	if p, err = publisher.ReadRuntime(path); err != nil {
		return nil, "", explainProgram(path, err)
	}
	return p, path, nil
}

// pythonVersion runs a runtime, which also shows that it is one.
func pythonVersion(a *app, path string, module []byte) (string, error) {
	out, err := runPython(a.Context, a, module, []string{"-c", "import sys; print('Python', sys.version.split()[0], end='')"}, nil)
	if err == nil && !bytes.HasPrefix(out, []byte("Python 3")) {
		err = fmt.Errorf("it does not run Python; want a build of %s", cpython.RuntimeName)
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return terminal.Printable(string(out)), nil
}

type appPythonCommand struct {
	Build bool `help:"Build the runtime from source first. It needs Debian 12, and takes about ten minutes."`
	serverFlags
}

func (c *appPythonCommand) Run(a *app) error {
	tools := pythonTools(a, &c.serverFlags)
	if c.Build {
		tools.Fetch = nil
		if err := tools.Build(a.Context, sheaf.PythonRecipe, a.Stdin, a.Stderr); err != nil {
			return err
		}
	}
	p, path, err := loadRuntime(a.Context, tools, "")
	if err != nil {
		return err
	}
	name, err := pythonVersion(a, path, p.Module)
	if err != nil {
		return err
	}
	digest := task.Sum(p.Module)
	a.Print(map[string]any{"python": name, "file": path, "program": digest, "bytes": len(p.Module)})
	a.Say("Scripts run with %s.\n", name)
	a.Item("file", "%s", path)
	a.Item("size", "%s", quantity.BytesText(len(p.Module)))
	a.Item("digest", "%s", digest)
	return nil
}

type operatorPythonCommand struct {
	File    string `arg:"" optional:"" help:"The runtime. Default: the python.wasm that came with this program." placeholder:"FILE"`
	Project string `help:"The operator's project that holds it, created if necessary." default:"sheaf-python" placeholder:"NAME"`
	serverFlags
}

func (c *operatorPythonCommand) Run(a *app) error {
	if err := task.CheckHandle(c.Project); err != nil {
		return terminal.Usagef("--project: %w", err)
	}
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	if _, err := s.members(a.Context); err != nil { // others may publish, too, and would take the project's name in vain
		return err
	}
	p, path, err := loadRuntime(a.Context, cpython.Tools{Cache: pythonTools(a, nil).Cache}, c.File)
	if errors.Is(err, cpython.ErrNoRuntime) {
		return fmt.Errorf("%w. Name the file of a release, or build it first with: sheaf app python --build", cpython.ErrNoRuntime)
	}
	if err != nil {
		return err
	}
	name, err := pythonVersion(a, path, p.Module)
	if err != nil {
		return err
	}
	done, err := c.publish(a.Context, s, p)
	if protocol.HasCode(err, protocol.CodeConflict) {
		return fmt.Errorf("%w (with --project)", err)
	}
	if err != nil {
		return err
	}
	digest := task.Sum(p.Module)
	a.Print(map[string]any{"python": name, "project": c.Project, "program": digest, "existed": done.Existed})
	a.Say("Published %s (%s, %s). Publishers who have no runtime now take it from the cluster.", name, digest.Short(), quantity.BytesText(len(p.Module)))
	return nil
}

func (c *operatorPythonCommand) publish(ctx context.Context, s *session, p *publisher.Program) (*protocol.Done, error) {
	before, err := get[protocol.PythonView](ctx, s, protocol.PathPython)
	if err != nil {
		return nil, ifNotFound(err, "update the coordinators first")
	}
	if _, err := s.Call(ctx, protocol.PurposeCreateProject, protocol.CreateProject{Name: c.Project, AccountName: s.Name()}); err != nil {
		return nil, err
	}
	done, err := s.publish(ctx, c.Project, protocol.PythonApp, cpython.RuntimeName, p)
	if err == nil && done.Existed && before.Program != task.Sum(p.Module) {
		err = fmt.Errorf("project %s has this runtime already, and %s came after it; to go back, name a new project with --project", c.Project, before.Program.Short())
	}
	return done, err
}
