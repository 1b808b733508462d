package python

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// PublishCommand is sheaf operator python.
type PublishCommand struct {
	File    string `arg:"" optional:"" help:"The runtime. Default: this program's python.wasm, and the large runtimes if they are installed." placeholder:"FILE"`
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
	for _, stack := range []software.Stack{software.Data, software.Science} {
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
	return all, nil
}

// publishFile publishes a runtime, or the default one if file is empty.
func (c *PublishCommand) publishFile(a *app, s *admin.Client, file string) (*publishedRuntime, error) {
	p, path, err := LoadRuntime(a.Context, cpython.Tools{}, file)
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
	a.Say("Published %s as %s (%s, %s).", name, stack.File(), digest.Short(), quantity.BytesText(len(p.Module)))
	return &publishedRuntime{Existed: done.Existed, Program: digest, Project: c.Project, Python: name}, nil
}

// publishLicenses publishes the notices that lie beside a large runtime.
func (c *PublishCommand) publishLicenses(a *app, s *admin.Client, dir string) error {
	text, err := os.ReadFile(filepath.Join(dir, cpython.LargeLicenses))
	if errors.Is(err, os.ErrNotExist) {
		a.Warn("%s is not in %s; to publish these licenses with the runtime, copy the file there from a release and repeat this command", cpython.LargeLicenses, dir)
		return nil
	}
	if err != nil {
		return err
	}
	wrapped := &publisher.Program{Module: cpython.WrapLicenses(text), Meter: wasm.BaseMeter}
	_, err = s.UploadProgram(a.Context, c.Project, protocol.PythonLicenseApps[1], cpython.LargeLicenses, wrapped)
	return err
}

// publish publishes a runtime, and makes sure that it is the one that the cluster offers now.
func (c *PublishCommand) publish(a *app, s *admin.Client, p *publisher.Program, stack software.Stack, dir string) (*protocol.Done, error) {
	ctx := a.Context
	if _, err := s.Call(ctx, protocol.PurposeCreateProject, protocol.CreateProject{Name: c.Project, AccountName: s.Name()}); err != nil {
		return nil, err
	}
	if stack != software.Numpy {
		if err := c.publishLicenses(a, s, dir); err != nil {
			return nil, err
		}
	}
	done, err := s.UploadProgram(ctx, c.Project, protocol.PythonApps[stack], stack.File(), p)
	if err != nil || !done.Existed {
		return done, err
	}
	v, err := account.Get[protocol.PythonView](a.Context, s.Account, protocol.PathPython)
	offered := v.Runtimes()[stack]
	if err == nil && offered != task.Sum(p.Module) {
		err = fmt.Errorf("project %s already has this runtime, but the runtime was superseded by %s; to roll back, specify a new project with --project", c.Project, offered.Short())
	}
	return done, err
}
