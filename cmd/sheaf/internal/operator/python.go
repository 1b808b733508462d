package operator

import (
	"context"
	"errors"
	"fmt"

	"github.com/sheafgrid/sheaf/cmd/sheaf/internal/cli"
	"github.com/sheafgrid/sheaf/cmd/sheaf/internal/programs"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/task"
)

type pythonCommand struct {
	File    string `arg:"" optional:"" help:"The runtime. Default: the python.wasm that came with this program. Publish python-data.wasm and python-science.wasm by naming them." placeholder:"FILE"`
	Project string `help:"The operator's project that holds the runtime, created if necessary." default:"sheaf-python" placeholder:"NAME"`
	operatorFlags
}

func (c *pythonCommand) Run(a *app) error {
	if err := task.CheckHandle(c.Project); err != nil {
		return terminal.Usagef("--project: %w", err)
	}
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	if _, err := s.Members(a.Context); err != nil { // otherwise any publisher could take the project's name by mistake
		return err
	}
	p, path, err := programs.LoadRuntime(a.Context, cpython.Tools{Cache: cli.ServerFlags{}.Python(a).Cache}, c.File)
	if errors.Is(err, cpython.ErrNoRuntime) {
		return fmt.Errorf("%w. Specify the runtime file from a release, or build it first with: sheaf app python --build", cpython.ErrNoRuntime)
	}
	if err != nil {
		return err
	}
	name, stack, err := programs.PythonVersion(a, path, p.Module)
	if err != nil {
		return err
	}
	done, err := c.publish(a.Context, s, p, stack)
	if protocol.HasCode(err, protocol.CodeConflict) {
		return fmt.Errorf("%w (with --project)", err)
	}
	if err != nil {
		return err
	}
	digest := task.Sum(p.Module)
	a.Print(struct {
		Existed bool        `json:"existed"`
		Program task.Digest `json:"program"`
		Project string      `json:"project"`
		Python  string      `json:"python"`
	}{done.Existed, digest, c.Project, name})
	a.Say("Published %s (%s, %s). Publishers without a runtime will now download it from the cluster.", name, digest.Short(), quantity.BytesText(len(p.Module)))
	return nil
}

func (c *pythonCommand) publish(ctx context.Context, s *session, p *publisher.Program, stack cpython.Stack) (*protocol.Done, error) {
	before, err := account.Get[protocol.PythonView](ctx, s.Account, protocol.PathPython)
	if err != nil {
		return nil, cli.IfNotFound(err, "update the coordinators first")
	}
	if _, err := s.Call(ctx, protocol.PurposeCreateProject, protocol.CreateProject{Name: c.Project, AccountName: s.Name()}); err != nil {
		return nil, err
	}
	done, err := s.UploadProgram(ctx, c.Project, protocol.PythonApps[stack], stack.File(), p)
	if err == nil && done.Existed && before.Runtimes()[stack] != task.Sum(p.Module) {
		err = fmt.Errorf("project %s already has this runtime, but the runtime was superseded by %s; to roll back, specify a new project with --project", c.Project, before.Runtimes()[stack].Short())
	}
	return done, err
}
