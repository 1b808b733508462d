package python

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

type app = terminal.Terminal

// RuntimeCommand is sheaf app python.
type RuntimeCommand struct {
	Build bool `help:"Has no effect, because the runtime comes with this program."`
	cli.ServerFlags
}

func (c *RuntimeCommand) Run(a *app) error {
	p, path, err := LoadRuntime(a.Context, cpython.Tools{}, "")
	if err != nil {
		return err
	}
	name, _, err := identify(a, path, p.Module)
	if err != nil {
		return err
	}
	digest := task.Sum(p.Module)
	a.Print(struct {
		Bytes   int         `json:"bytes"`
		File    string      `json:"file"`
		Program task.Digest `json:"program"`
		Python  string      `json:"python"`
	}{len(p.Module), path, digest, name})
	a.Say("Scripts run with %s.\n", name)
	a.Item("file", "%s", path)
	a.Item("size", "%s", quantity.BytesText(len(p.Module)))
	a.Item("digest", "%s", digest)
	return nil
}

// identify runs a runtime and returns its version and stack. This also proves that the module really is Python.
func identify(a *app, path string, module []byte) (version string, stack software.Stack, err error) {
	const probe = "import sys; print('Python', sys.version.split()[0]); print(*sys.modules)"
	out, err := local.PythonTools(a.Warn).Run(a.Context, module, []string{"-c", probe}, nil)
	if err == nil && !bytes.HasPrefix(out, []byte("Python 3")) {
		err = fmt.Errorf("it does not run Python; expected a build of %s", software.RuntimeName)
	}
	if err != nil {
		return "", 0, fmt.Errorf("%s: %w", path, err)
	}
	version, preloaded, _ := strings.Cut(string(out), "\n")
	for name := range strings.FieldsSeq(preloaded) {
		stack = max(stack, cpython.StackOf(name))
	}
	return terminal.Printable(version), stack, nil
}

// LoadRuntime reads the Python runtime in file, or the default runtime if file is empty. It also returns the path.
func LoadRuntime(ctx context.Context, t cpython.Tools, file string) (p *publisher.Program, path string, err error) {
	if file == "" {
		file, err = t.Runtime(ctx)
		if err != nil {
			return nil, "", err
		}
	}
	p, err = publisher.ReadRuntime(file)
	return p, file, cli.ExplainProgram(file, err)
}
