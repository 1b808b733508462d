package porting

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/porting/trial"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/task"
)

// TaskCommand is sheaf task.
type TaskCommand struct {
	Run taskRunCommand `cmd:"" help:"Run a program once, as a volunteer's machine would."`
}

type taskRunCommand struct {
	Program string         `arg:"" help:"The program: a script, a WebAssembly module, a statically linked Linux executable, or a container image." placeholder:"PROGRAM"`
	Args    []string       `arg:"" optional:"" help:"Its arguments, after --; for an image, the command." passthrough:""`
	In      string         `help:"Directory with input files, which the program finds in /in." placeholder:"DIR"`
	Stdin   string         `help:"File that the program reads as standard input. The file also appears in /in." placeholder:"FILE"`
	Out     string         `help:"New or empty directory for the files that the program writes to /out." placeholder:"DIR"`
	Seed    uint64         `help:"Seed for random numbers." default:"0"`
	Work    *workFlag      `help:"Limit on counted instructions, such as 20M or 1G; for a native program, on nanoseconds of CPU time. Default: 1T; 20T for a script." placeholder:"N" group:"Limits:"`
	Memory  cli.Size       `help:"Limit on the program's memory, in MiB or with a unit, such as 64MiB. Default: 1024." default:"1024" placeholder:"SIZE" group:"Limits:"`
	Output  cli.Size       `help:"Limit on the program's outputs, in MiB or with a unit, such as 10kB. Default: 64." default:"64" placeholder:"SIZE" group:"Limits:" rare:""`
	Tensors cli.Size       `help:"Limit on the program's tensors, in MiB or with a unit, such as 10GiB. Default: 0." placeholder:"SIZE" group:"Limits:" rare:""`
	Wall    time.Duration  `help:"Limit on wall-clock time." default:"1h" group:"Limits:"`
	Engine  sandbox.Engine `help:"Engine for WebAssembly: ${engines}. All give the same result. The first is the default." placeholder:"NAME" rare:""`
	GPU     bool           `name:"gpu" help:"Keep the program's tensors on the GPU. The result is the same." rare:""`

	cli.SetupFlags
	programFlags

	ImageVersion int `help:"For a native program or an image: the version of the sandbox, from 1 to 4. Default: 4." placeholder:"N" rare:""`

	Checkpoint      string        `help:"Checkpoint file, if the program supports checkpoints. If the run is interrupted or reaches a limit, the same command resumes from it, even with higher limits." placeholder:"FILE" group:"Checkpoints:" rare:""`
	CheckpointEvery time.Duration `help:"How often to write the checkpoint." default:"1m" group:"Checkpoints:" rare:""`
	State           string        `help:"Start from this checkpoint file, downloaded by sheaf operator task." placeholder:"FILE" group:"Checkpoints:" rare:""`
}

// workFlag is a number of instructions, written as in a job file: 1000000, 20M, 1G.
type workFlag uint64

// UnmarshalText reads the flag's value.
func (w *workFlag) UnmarshalText(b []byte) error {
	n, err := quantity.Work(string(b))
	*w = workFlag(n)
	return err
}

// work returns the work limit, which has the same default as in a job file.
func (c *taskRunCommand) work() uint64 {
	if c.Work != nil {
		return uint64(*c.Work)
	}
	return publisher.DefaultWork(c.Program)
}

// taskRunFlags are suggested if one of the program's arguments looks like a misplaced flag.
var taskRunFlags = []string{"--in", "--stdin", "--env", "--mkdir", "--out", "--seed", "--work", "--memory", "--output", "--tensors", "--wall", "--engine", "--gpu", "--contract", "--package", "--runtime", "--requirements", "--with", "--native", "--upgrade", "--checkpoint", "--checkpoint-every", "--state", "--json", "--help", "--help-all"}

// parseArgs removes the -- before the program's arguments. If there is no --, it rejects arguments that look like
// flags, because they were probably meant for sheaf.
func (c *taskRunCommand) parseArgs() error {
	if len(c.Args) > 0 && c.Args[0] == "--" {
		c.Args = c.Args[1:]
		return nil
	}
	for _, word := range c.Args {
		name, _, _ := strings.Cut(word, "=")
		if !params.IsFlag(name) {
			continue
		}
		meant := ""
		if known := yamlfile.Nearest(name, taskRunFlags); known == name {
			meant = "flags must come before them; "
		} else if known != "" {
			meant = "did you mean " + known + "? "
		}
		return terminal.Usagef("found %q among the program's arguments; %s(the program's arguments go after --)", name, meant)
	}
	return nil
}

// checkLimits rejects limits that no task may have.
func (c *taskRunCommand) checkLimits() error {
	if c.work() == 0 || c.work() > task.MaxWork {
		return terminal.Usagef("--work %d: expected 1 to %d instructions", c.work(), task.MaxWork)
	}
	if most := time.Duration(task.MaxDeadline) * time.Millisecond; c.Wall < time.Millisecond || c.Wall > most {
		return terminal.Usagef("--wall %s: expected 1ms to %.0fh", c.Wall, most.Hours())
	}
	if uint64(c.Output) > task.MaxOutput {
		return terminal.Usagef("--output %s: expected 0 to %d MiB", c.Output, task.MaxOutput>>20)
	}
	if uint64(c.Tensors) > task.MaxTensors {
		return terminal.Usagef("--tensors %s: expected 0 to %d MiB", c.Tensors, task.MaxTensors>>20)
	}
	return c.Memory.CheckMemory()
}

// checkOut rejects an output directory in which the outputs could mix with other files, or overwrite them.
func (c *taskRunCommand) checkOut() error {
	if c.Out == "" {
		return nil
	}
	if c.Checkpoint != "" && filepath.Dir(c.Checkpoint) == filepath.Clean(c.Out) {
		return terminal.Usagef("--checkpoint %s: the file must be outside the output directory", c.Checkpoint)
	}
	entries, err := fsutil.Contents(c.Out)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("output directory: %w; choose another one with --out", err)
	case len(entries) > 0:
		return fmt.Errorf("directory %s is not empty (it contains %q); choose another one with --out", c.Out, entries[0].Name())
	}
	return nil
}

// checkProgram rejects flags that do not suit the program.
func (c *taskRunCommand) checkProgram(p program) error {
	native, saves := p.Platform().Native(), c.Checkpoint != "" || c.State != ""
	engine, need, limit := c.Engine, trial.StartMemory(p.Program), trial.ToMiB(uint64(c.Memory))
	switch {
	case native && engine != 0 && engine != sandbox.EngineCompiler:
		return terminal.Usagef("--engine %s: %s is a native program and does not use an engine; omit the flag", engine, c.Program)
	case c.ImageVersion != 0 && !native:
		return terminal.Usagef("--image-version: %s is neither a native program nor a container image; omit the flag", c.Program)
	case c.ImageVersion < 0 || c.ImageVersion > task.NewestImage:
		return terminal.Usagef("--image-version: expected 1 to %d, but got %d", task.NewestImage, c.ImageVersion)
	case native && c.GPU:
		return terminal.Usagef("--gpu: %s is a native program, but only WebAssembly programs can use a GPU; omit the flag", c.Program)
	case c.Tensors > 0 && !task.UsesTensors(p.Meter):
		return terminal.Usagef("--tensors: %s does not use tensors; omit the flag", c.Program)
	case need > limit:
		smaller := ""
		if p.script == nil {
			smaller = ", or make global arrays and the stack (-Wl,-z,stack-size) smaller"
		}
		return fmt.Errorf("%s needs %s of memory to start, but the limit is %s: raise it with --memory%s", c.Program, need, limit, smaller)
	case saves && native:
		return terminal.Usagef("--checkpoint, --state: native programs do not support checkpoints; omit these flags")
	case saves && trial.SavedBy(&p.Info) == "":
		return terminal.Usagef("--checkpoint, --state: %s does not support checkpoints; omit these flags, or have the program %s", c.Program, howToSave)
	}
	return nil
}
