package slurm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher"
)

const maxScriptBytes = 64 << 10

// ImportCommand is sheaf import slurm.
type ImportCommand struct {
	File     string   `arg:"" help:"The batch script."`
	Args     []string `arg:"" optional:"" help:"The script's own arguments; put them after -- if they include flags."`
	Array    string   `help:"The task IDs, as for sbatch, such as 1-100. Default: the script's #SBATCH --array." placeholder:"IDS"`
	Export   string   `help:"Variables for the script, as for sbatch, such as ALL,RATE=0.1." placeholder:"LIST"`
	SlurmDir string   `help:"The current directory's path on the Slurm cluster, if the script uses absolute paths." placeholder:"PATH"`
	Out      string   `help:"New directory for the job file. Default: NAME-job, for a script NAME.sh." placeholder:"DIR"`
}

// importer builds the job for one script. Its exported fields are the report for --json.
type importer struct {
	Name     string   `json:"name"`
	Program  string   `json:"program"` // the script
	Tasks    int      `json:"tasks"`
	Notes    []string `json:"notes"`    // how the job differs from the script
	Warnings []string `json:"warnings"` // what may leak, or be missing in tasks

	flags     ImportCommand
	project   *project
	script    string            // its text, with the paths that tasks use
	options   map[string]string // of sbatch, by their long names
	env       map[string]string // the tasks' variables
	limits    string            // as YAML
	generated map[string]string // the files beside the job file
	obstacles []string
}

func (c *ImportCommand) Run(a *terminal.Terminal) error {
	if c.SlurmDir != "" && c.SlurmDir[0] != '/' {
		return terminal.Usagef("--slurm-dir needs an absolute path, such as /home/ada/project")
	}
	b, err := fsutil.ReadSmall(a.Context, c.File, maxScriptBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s: %w; give the path of the script that you pass to sbatch", c.File, fs.ErrNotExist)
	} else if err != nil {
		return err
	}
	m, err := c.read(a.Context, string(b))
	if err != nil {
		return err
	}
	if m.obstacles != nil {
		return cli.RefuseImport(a, "script", m.obstacles)
	}
	if err := m.write(); err != nil {
		return err
	}
	path := filepath.Join(m.flags.Out, publisher.JobFileName)
	if err := cli.ConfirmImport(a, path, m); err != nil {
		return err
	}
	a.Say("Wrote %s, which runs %s in %s.\n\nDifferences from Slurm:", path, terminal.Printable(m.Program), terminal.Plural(m.Tasks, "task"))
	cli.SayPoints(a, m.Notes)
	if len(m.Warnings) > 0 {
		a.Say("\nWarnings, to settle before you run the job:")
		cli.SayPoints(a, m.Warnings)
	}
	a.Say("\nTry it on this machine:\n\n    sheaf job run %s --out %s", terminal.ShellWord(path), terminal.ShellWord(filepath.Join(m.flags.Out, "out")))
	return nil
}

// read builds the job for a script that is submitted from the current directory.
func (c ImportCommand) read(ctx context.Context, script string) (m *importer, err error) {
	stem := strings.TrimSuffix(filepath.Base(c.File), filepath.Ext(c.File))
	c.Out = cmp.Or(c.Out, stem+"-job")
	m = &importer{
		flags: c, Program: c.File, script: strings.ReplaceAll(script, "\r\n", "\n"),
		options: map[string]string{}, env: map[string]string{}, generated: map[string]string{taskName: taskText, guardName: guardText},
	}
	m.project, err = findProject(ctx, strings.Join(append([]string{m.script, c.Export}, c.Args...), "\n"))
	if err != nil {
		return nil, err
	}
	m.movePaths()
	m.readDirectives()
	m.Name = quantity.Clip(quantity.Printable(cmp.Or(m.options["job-name"], stem)), 48)
	m.setTasks()
	m.setLimits()
	m.setVariables()
	m.checkCommands()
	return m, nil
}

func (m *importer) note(format string, args ...any) {
	m.Notes = append(m.Notes, fmt.Sprintf(format, args...))
}

// noteList adds a note about some names, if there are any.
func (m *importer) noteList(format string, names []string) {
	if len(names) > 0 {
		m.note(format, quantity.List(unique(names), 8))
	}
}

func (m *importer) refuse(format string, args ...any) {
	m.obstacles = append(m.obstacles, fmt.Sprintf(format, args...))
}
