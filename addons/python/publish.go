package python

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	addon "github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/addons/models"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/task"
)

// PublishCommand is sheaf operator python.
type PublishCommand struct {
	File    string `arg:"" optional:"" help:"The runtime. Default: the python.wasm that came with this program, and the large runtimes and llama.wasm if they are installed." placeholder:"FILE"`
	Project string `help:"The operator's project that holds the runtime, created if necessary." default:"sheaf-python" placeholder:"NAME"`
	operate.Flags
}

// publishedRuntime is the command's JSON output.
type publishedRuntime struct {
	Existed bool        `json:"existed"`
	Program task.Digest `json:"program"`
	Project string      `json:"project"`
	Python  string      `json:"python"`

	Large map[string]*publishedRuntime `json:"large,omitempty"` // published along with it, by stack
}

func (c *PublishCommand) Run(a *app) error {
	if err := task.CheckHandle(c.Project); err != nil {
		return terminal.Usagef("--project: %w", err)
	}
	s, err := c.Operator(a)
	if err != nil {
		return err
	}
	if _, err := s.Members(a.Context); err != nil { // otherwise any publisher could take the project's name by mistake
		return err
	}
	published, err := c.publishFile(a, s, c.File)
	if err == nil && c.File == "" {
		published.Large, err = c.publishLarge(a, s)
	}
	if err != nil {
		return err
	}
	a.Print(published)
	return nil
}

// publishLarge publishes the large runtimes that are installed. Those in the cache may be another cluster's.
func (c *PublishCommand) publishLarge(a *app, s *admin.Client) (map[string]*publishedRuntime, error) {
	all := map[string]*publishedRuntime{}
	for _, stack := range []cpython.Stack{cpython.Data, cpython.Science} {
		file := cpython.Tools{}.Find(stack)
		if file == "" {
			a.Say("Skipped %s, which is not installed (docs/use/python-libraries.md).", stack.File())
			continue
		}
		published, err := c.publishFile(a, s, file)
		if err != nil {
			return nil, fmt.Errorf("publishing %s: %w", stack.File(), err)
		}
		all[stack.String()] = published
	}
	file, err := addon.Tools{}.Locate(a.Context, models.Runtime)
	if err != nil {
		a.Say("Skipped %s, which is not installed (docs/use/models.md).", models.Runtime)
		return all, nil
	}
	p, err := publisher.ReadRuntime(file)
	if err != nil {
		return nil, cli.ExplainProgram(file, err)
	}
	done, err := c.upload(a, s, protocol.LlamaApp, models.Runtime, p, func(v protocol.PythonView) task.Digest { return v.Llama })
	if err != nil {
		return nil, fmt.Errorf("publishing %s: %w", models.Runtime, err)
	}
	a.Say("Published %s, which answers requests with a language model.", models.Runtime)
	all["llama"] = &publishedRuntime{Existed: done.Existed, Program: task.Sum(p.Module), Project: c.Project}
	return all, nil
}

// publishFile publishes a runtime, or the default one if file is empty.
func (c *PublishCommand) publishFile(a *app, s *admin.Client, file string) (*publishedRuntime, error) {
	p, path, err := LoadRuntime(a.Context, cpython.Tools{Cache: cli.ServerFlags{}.Python(a).Cache}, file)
	if errors.Is(err, cpython.ErrNoRuntime) {
		return nil, fmt.Errorf("%w. Specify the runtime file from a release, or build it first with: sheaf app python --build", cpython.ErrNoRuntime)
	}
	if err != nil {
		return nil, err
	}
	name, stack, err := identify(a, path, p.Module)
	if err != nil {
		return nil, err
	}
	done, err := c.publish(a, s, p, stack, filepath.Dir(path))
	if protocol.HasCode(err, protocol.CodeConflict) {
		return nil, fmt.Errorf("%w (with --project)", err)
	}
	if err != nil {
		return nil, err
	}
	digest := task.Sum(p.Module)
	a.Say("Published %s (%s, %s). Publishers without %s will now download it from the cluster.", name, digest.Short(), quantity.BytesText(len(p.Module)), stack.File())
	return &publishedRuntime{Existed: done.Existed, Program: digest, Project: c.Project, Python: name}, nil
}

// publishLicenses publishes the notices that lie in a runtime's directory.
func (c *PublishCommand) publishLicenses(a *app, s *admin.Client, stack cpython.Stack, dir string) error {
	for i, name := range stack.LicenseFiles() {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if errors.Is(err, os.ErrNotExist) {
			a.Warn("%s is not in %s; to publish these licenses with the runtime, copy the file there from a release and repeat this command", name, dir)
			continue
		}
		if err != nil {
			return err
		}
		wrapped := &publisher.Program{Module: cpython.WrapLicenses(text), Meter: wasm.BaseMeter}
		_, err = s.UploadProgram(a.Context, c.Project, protocol.PythonLicenseApps[i], name, wrapped)
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *PublishCommand) publish(a *app, s *admin.Client, p *publisher.Program, stack cpython.Stack, dir string) (*protocol.Done, error) {
	ctx := a.Context
	if _, err := account.Get[protocol.PythonView](ctx, s.Account, protocol.PathPython); err != nil {
		return nil, cli.IfNotFound(err, "update the coordinators first")
	}
	if _, err := s.Call(ctx, protocol.PurposeCreateProject, protocol.CreateProject{Name: c.Project, AccountName: s.Name()}); err != nil {
		return nil, err
	}
	if err := c.publishLicenses(a, s, stack, dir); err != nil {
		return nil, err
	}
	return c.upload(a, s, protocol.PythonApps[stack], stack.File(), p, func(v protocol.PythonView) task.Digest { return v.Runtimes()[stack] })
}

// upload publishes a runtime, and makes sure that it is the one that the cluster offers now.
func (c *PublishCommand) upload(a *app, s *admin.Client, name, file string, p *publisher.Program, offered func(protocol.PythonView) task.Digest) (*protocol.Done, error) {
	done, err := s.UploadProgram(a.Context, c.Project, name, file, p)
	if err != nil || !done.Existed {
		return done, err
	}
	v, err := account.Get[protocol.PythonView](a.Context, s.Account, protocol.PathPython)
	if err == nil && offered(v) != task.Sum(p.Module) {
		err = fmt.Errorf("project %s already has this runtime, but the runtime was superseded by %s; to roll back, specify a new project with --project", c.Project, offered(v).Short())
	}
	return done, err
}
