package projects

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// PublishCommand is sheaf app publish.
type PublishCommand struct {
	Program string `arg:"" help:"The program: a WebAssembly module, or a Linux executable." placeholder:"PROGRAM"`
	Project string `help:"One of your projects." required:"" placeholder:"NAME"`
	App     string `help:"Name of the app. Default: the file's name." placeholder:"NAME"`
	cli.ContractFlag
	cli.ServerFlags
}

func (c *PublishCommand) Run(a *terminal.Terminal) error {
	if software.IsScript(c.Program) {
		return terminal.Usagef("scripts are uploaded with each job rather than published; submit a job with: sheaf job submit")
	}
	p, err := publisher.BuildProgram(c.Program, task.MaxMemory)
	if err != nil {
		return cli.ExplainProgram(c.Program, err)
	}
	p = p.Under(c.Contract)
	if c.App == "" {
		c.App = strings.ToLower(strings.TrimSuffix(filepath.Base(c.Program), filepath.Ext(c.Program)))
	}
	if err := task.CheckHandle(c.Project); err != nil {
		return terminal.Usagef("--project: %w", err)
	}
	if err := task.CheckHandle(c.App); err != nil {
		return terminal.Usagef("app: %w; specify a name with --app", err)
	}
	s, err := c.Connect(a)
	if err != nil {
		return err
	}
	digest := task.Sum(p.Module)
	done, err := s.UploadProgram(a.Context, c.Project, c.App, c.Program, p)
	if protocol.HasCode(err, protocol.CodeUnknownKey) || protocol.HasCode(err, protocol.CodeNotFound) {
		return fmt.Errorf("%w; run: sheaf project create %s --server %s", err, c.Project, s.Servers())
	}
	if err != nil {
		return err
	}
	a.Print(struct {
		App     string      `json:"app"`
		Existed bool        `json:"existed"`
		Meter   uint16      `json:"meter"`
		Program task.Digest `json:"program"`
		Project string      `json:"project"`
	}{c.App, done.Existed, p.Meter, digest, c.Project})
	a.Say("Published %s of project %s: %s, %s, signed by %s.", c.App, c.Project, digest.Short(), quantity.BytesText(len(p.Module)), s.Name())
	return nil
}
