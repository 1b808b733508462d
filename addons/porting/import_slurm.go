package porting

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/addons/slurm"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
)

type importSlurmCommand struct {
	File     string   `arg:"" help:"The batch script."`
	Args     []string `arg:"" optional:"" help:"The script's own arguments; put them after -- if they include flags."`
	Array    string   `help:"The task IDs, as for sbatch, such as 1-100. Default: the script's #SBATCH --array." placeholder:"IDS"`
	SlurmDir string   `help:"The current directory's path on the Slurm cluster, if the script uses absolute paths." placeholder:"PATH"`
	Out      string   `help:"New directory for the job file. Default: NAME-job, for a script NAME.sh." placeholder:"DIR"`
}

func (c *importSlurmCommand) Run(a *app) error {
	if c.SlurmDir != "" && c.SlurmDir[0] != '/' {
		return terminal.Usagef("--slurm-dir needs an absolute path, such as /home/ada/project")
	}
	m, err := slurm.Read(a.Context, slurm.Source{File: c.File, Dir: ".", SlurmDir: c.SlurmDir, Array: c.Array, Args: c.Args})
	if obstacles, ok := errors.AsType[slurm.Obstacles](err); ok {
		a.Print(importResult[slurm.Import]{Obstacles: obstacles})
		a.Say("This script cannot be imported as it is. Nothing was written.")
		sayPoints(a, obstacles)
		return terminal.Told(terminal.ExitInvalid)
	}
	if err != nil {
		return err
	}
	dir := cmp.Or(c.Out, strings.TrimSuffix(filepath.Base(c.File), filepath.Ext(c.File))+"-job")
	path, err := m.Write(dir)
	if err != nil {
		return err
	}
	if _, err := publisher.Load(path); err != nil {
		return fmt.Errorf("%s was written, but needs manual editing: %w", path, err)
	}
	a.Print(importResult[slurm.Import]{OK: true, JobFile: path, Import: m})
	a.Say("Wrote %s, which runs %s in %s.", path, terminal.Printable(m.Program), terminal.Plural(m.Tasks, "task"))
	a.Say("\nDifferences from Slurm:")
	sayPoints(a, m.Notes)
	a.Say("\nTry it on this machine:\n\n    sheaf job run %s --out %s", terminal.ShellWord(path), terminal.ShellWord(filepath.Join(dir, "out")))
	return nil
}
