package cli

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// SetupFlags give tasks environment variables, directories and software.
type SetupFlags struct {
	Env   []string `help:"Set an environment variable for the program. In a job, the value can contain placeholders such as {seed}. Can be repeated." sep:"none" placeholder:"NAME=VALUE"`
	Mkdir []string `help:"Create an empty output directory in the task. Can be repeated." sep:"none" placeholder:"DIR" rare:""`
	EnvironmentFlags
}

// Dirs returns the values of --mkdir as a task sees them, with forward slashes.
func (f SetupFlags) Dirs() (dirs []string) {
	for _, dir := range f.Mkdir {
		dirs = append(dirs, filepath.ToSlash(dir))
	}
	return dirs
}

// CheckSetup rejects invalid values.
func (f SetupFlags) CheckSetup() error {
	if err := task.NewSetup(publisher.MergeEnv(f.Env), f.Dirs(), "").Check(); err != nil {
		return terminal.Usagef("--%s", strings.Replace(err.Error(), "env.", "env ", 1))
	}
	return nil
}

// LoadChain reads job files, and adds the flags to every step. The flags' variables override those of the files.
func (f SetupFlags) LoadChain(path string) (*publisher.ChainFile, error) {
	if err := f.CheckSetup(); err != nil {
		return nil, err
	}
	chain, err := publisher.LoadChain(path)
	if err != nil {
		return nil, err
	}
	for _, step := range chain.Steps {
		step.Env, step.Mkdir = publisher.MergeEnv(step.Env, f.Env), slices.Concat(step.Mkdir, f.Dirs())
	}
	return chain, f.Override(chain.Steps...)
}
