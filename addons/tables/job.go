package tables

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/join"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// JobFlags describe a job: by its file, or by a program and its parameters.
type JobFlags struct {
	File      string      `arg:"" help:"A job file, a directory containing job.yaml, a directory of job files, a program, a container image, or a CSV file or .jsonl file of requests for --model." placeholder:"FILE"`
	Args      programArgs `arg:"" optional:"" sep:"none" help:"The program's arguments. Arguments like seed=1..100 or beta=0.1,0.2 are parameters: each combination of their values becomes a task."`
	Module    bool        `short:"m" help:"FILE is the name of a Python module or package, to be started as by python -m."`
	Table     string      `help:"For a program: a CSV file with a row of parameters for each task." placeholder:"FILE"`
	Input     []string    `help:"For a program: an input file or directory. Can be repeated." sep:"none" placeholder:"FILE"`
	Split     string      `help:"For a program: divide a file among tasks by lines or records, or a directory by files. Each task finds its part under the same path." placeholder:"PATH"`
	Chunksize uint64      `help:"With --split: how many lines, records or files each task gets. Default: chosen by trying the program on samples." placeholder:"N" rare:""`
	Header    *uint32     `help:"With --split: how many lines at the top of the file every task gets. Default: 1 for .csv and .tsv files, and otherwise 0." placeholder:"N" rare:""`
	Stdin     string      `help:"For a program: a file that it reads as standard input." placeholder:"FILE" rare:""`

	InputColumn []string `help:"For a program: a column of --table that names an input file for each task, which finds it at /in/PATH. Can be repeated." sep:"none" placeholder:"COLUMN[=PATH]" rare:""`
	Model       []string `help:"A model from the Hugging Face Hub that the job needs. Tasks find it by name, offline. Can be repeated. For a file of requests: a repository, or a GGUF file." sep:"none" placeholder:"NAME[@REVISION]" group:"Software:"`
	promptFlags
	cli.SetupFlags
	cli.ScriptFlags
	cli.LimitFlags

	audienceFlags

	TrustedSites bool `help:"Let different machines of a site that the operator trusts confirm each other's results." rare:""`

	OutDir string `kong:"-"` // the command's --out, if it has one
}

// Load reads the job. python reads its scripts. Call Close once the job's files are no longer needed.
func (f *JobFlags) Load(a *app, python software.PythonTools) (chain *publisher.ChainFile, err error) {
	if f.Module && len(f.Args) > 0 && (f.File == "python" || f.File == "python3") { // the command as it was written for a shell
		f.File, f.Args = f.Args[0], f.Args[1:]
	} else if !f.Module {
		f.File = cmp.Or(publisher.MainOf(f.File), f.File)
	}
	asks := software.IsRequests(f.File) || f.Prompt != ""
	if f.Prompt == "" && (f.Schema != "" || f.MaxTokens > 0 || join.IsTable(f.File) && f.Model != nil) || f.Prompt != "" && f.Model == nil {
		return nil, terminal.Usagef("labelling a table needs a model and a prompt, as in: reviews.csv --model NAME --prompt 'Is this positive? {text}'")
	}
	if f.Chunksize > 0 && f.Split == "" && !asks {
		return nil, terminal.Usagef("--chunksize applies only to --split; in a job file, set the key chunksize")
	}
	if f.Header != nil && f.Split == "" {
		return nil, terminal.Usagef("--header applies only to --split; in a job file, write split: {file: PATH, header: N}")
	}
	switch described := len(f.Args)+len(f.Input)+len(f.InputColumn)+len(f.Package) > 0 || f.Table != "" || f.Split != "" || f.Stdin != "" || f.Runtime != ""; {
	case described && !f.Module && !asks && IsJobFile(f.File):
		return nil, terminal.Usagef("%s is a job file, so arguments, parameters, inputs and packages must be set in that file; to set them on the command line, specify the program instead", f.File)
	case described || f.Module || asks || software.Interpreter(f.File) != "" || image.Is(f.File) || (len(f.Env)+len(f.Mkdir) > 0 || f.Wanted().Given()) && !IsJobFile(f.File):
		chain = &publisher.ChainFile{Steps: make([]*publisher.JobFile, 1)}
		chain.Steps[0], err = f.program(a, python)
	default:
		chain, err = f.LoadChain(f.File)
	}
	if err != nil {
		return nil, err
	}
	for i, name := range f.Model {
		if path, err := filepath.Abs(name); err == nil && IsJobFile(f.File) && fsutil.Exists(path) && !fsutil.IsDir(path) {
			f.Model[i] = path // a job file's own paths are relative to its directory
		}
	}
	for _, file := range chain.Steps {
		err = cmp.Or(err, f.ChangeLimits(&file.Limits), f.ChangeLimits(&file.ChosenLimits))
		file.Python = python
		if len(chain.Steps) == 1 || file.Requirements.Given() {
			file.Models = slices.Compact(slices.Sorted(slices.Values(slices.Concat(file.Models, f.Model))))
		}
		err = cmp.Or(err, f.setAudience(file))
		if f.TrustedSites {
			file.TrustSites()
		}
	}
	return chain, err
}

func (f *JobFlags) program(a *app, python software.PythonTools) (*publisher.JobFile, error) {
	dir, err := os.Getwd()
	if err := cmp.Or(err, f.CheckSetup()); err != nil {
		return nil, err
	}
	args, flags := f.Args.split()
	c := publisher.CommandLine{
		Program: f.File, Args: args, Flags: flags, Table: f.Table, Inputs: f.Input, InputColumns: f.InputColumn, Stdin: f.Stdin, Packages: f.Package, Runtime: f.Runtime,
		Split: f.Split, ChunkSize: f.Chunksize, Header: f.Header,
		Env: f.Env, Mkdir: f.Dirs(), Out: f.OutDir, Requirements: f.Wanted(), Invocation: a.Args, Python: python,
	}
	if f.Module {
		c.Program, c.Module = "", f.File
	}
	var file *publisher.JobFile
	if f.Prompt != "" {
		file, err = f.labelling(a, c, dir)
	} else {
		file, err = c.JobFile(a.Context, dir)
	}
	if err != nil {
		return nil, cmp.Or(a.Context.Err(), terminal.WithExit(err, terminal.ExitUsage))
	}
	return file, nil
}
