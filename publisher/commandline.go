package publisher

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// CommandLine is a job without a job file.
type CommandLine struct {
	Program string
	Module  string   // in place of Program, a module to start as python -m would
	Args    []string // one of the form NAME=VALUES is a parameter of a grid, and stands for its value
	Table   string   // a file of parameters in place of a grid; without Args, programs get all its columns
	Inputs  []string
	Stdin   string

	Split     string  // a file or a directory to divide among tasks, in place of parameters
	ChunkSize uint64  // its records or files in each task; 0 lets Sheaf choose
	Header    *uint32 // its first lines, which every task gets; nil for the default

	InputColumns []string // COLUMN or COLUMN=PATH: the columns of Table that name input files

	Packages []string // for Python
	Runtime  string
	Python   software.PythonTools // for reading a script if this machine has no python3

	Requirements software.Requirements // if they are given, Program may also be a command of the environment
	Invocation   []string              // the arguments of sheaf, for messages that suggest a corrected command

	// Flags follow Args, after a "--". A parameter whose placeholder they use is not also passed by position.
	Flags []string

	Env   []string // NAME=value; like Flags, they can use a parameter in place of its position
	Mkdir []string // JobFile.Mkdir
	Out   string   // the value of --out, for a warning if the script has that option too
}

const commandLine = software.CommandLine

// JobFile is the job file that says the same, in the absolute folder dir. Its messages name no lines.
// The context ends the reading of a script, which may download the Python runtime.
func (c CommandLine) JobFile(ctx context.Context, dir string) (*JobFile, error) {
	f := &JobFile{Path: commandLine, Dir: dir}
	if software.IsRequests(c.Program) {
		c.Split = cmp.Or(c.Split, c.Program)
	}
	described := software.Job{Reporter: f, Dir: dir, Packages: c.Packages, Python: c.Python, Memo: software.Memo{}}
	described.Main = software.Program{Name: cmp.Or(c.Program, f.findModule(c.Module)), Module: c.Module}
	if c.Module == "" {
		c.Module = scriptsOf(&described).Module(ctx)
		described.Main.Module = c.Module
	}
	script := scriptsOf(&described).Parser(ctx)
	if ctx.Err() != nil { // the script may be unread, which would change its arguments
		return nil, ctx.Err()
	}
	var notes, more []string
	c.Args, notes = params.SweepOptions(c.Args, script.TakesNumber)
	c.Flags, more = params.SweepOptions(c.Flags, script.TakesNumber)
	words := slices.Concat(c.Args, c.Flags)
	grid, args, err := params.ParseGrid(words)
	if err != nil {
		return nil, err
	}
	if len(grid) > 0 && c.Table != "" {
		return nil, errors.New("parameters come from a table or from the command line, not from both; add a column to the table")
	}
	if c.Split != "" && (len(grid) > 0 || c.Table != "") {
		return nil, fmt.Errorf("tasks come from %s or from parameters, not from both; run one job for each value", clip(c.Split))
	}
	text, err := json.Marshal(c.keys()) // which is YAML
	if err != nil {
		return nil, err
	}
	mistakes := f.parse(text)
	for _, in := range c.Inputs {
		if strings.ContainsAny(filepath.Base(in), "*?") && !fsutil.Exists(f.local(in)) { // Windows shells pass wildcards on
			return f.unless([]Mistake{{Text: fmt.Sprintf("--input %s: wildcards are not expanded; name the directory, or repeat --input for each file", clip(in))}})
		}
	}
	f.Requirements, f.invocation = c.Requirements, c.Invocation
	f.Env, f.Mkdir = MergeEnv(c.Env), c.Mkdir
	if f.Args = args; len(grid) > 0 {
		f.Split = SplitFile{Kind: task.SplitGrid, Grid: grid}
	}
	if t := f.Split.Table; t != nil && len(args) == 0 {
		for _, column := range t.read.Columns {
			f.Args = append(f.Args, fmt.Sprintf("{%s}", column.Name))
		}
	}
	if err := c.placeParameters(f, script); err != nil {
		return nil, err
	}
	script.CheckTakenFlags(f.Args, c.Out, c.Table, c.Inputs)
	c.checkHeader(f, script)
	if f.Image != "" && len(args) > 0 {
		f.Command, f.Args = f.Args, nil
	}
	for _, doubt := range slices.Concat(notes, more, params.Doubts(words)) {
		f.Doubt("%s", doubt)
	}
	clear(f.lines)
	for i := range mistakes {
		mistakes[i].Line = 0
	}
	return f.unless(slices.Concat(mistakes, f.validate(mistakes), f.missing()))
}

// keys are those of a job file, but for arguments and grid.
func (c CommandLine) keys() any {
	type object = map[string]any
	base := filepath.Base(c.Program)
	keys := object{
		"name": strings.TrimSuffix(base, filepath.Ext(base)), "program": c.Program, "app": cmp.Or(appName(c.Program), "program"),
		"collect": task.CollectTable, "split": object{"range": object{"to": 1, "step": 1}},
	}
	if c.Module != "" {
		keys["name"], keys["module"] = c.Module, c.Module
	}
	if c.Program == "" && c.Module != "" {
		delete(keys, "program")
		delete(keys, "app")
		if c.Requirements.Given() { // they may provide the module
			keys["requirements"] = []string{}
		}
	}
	if isImage(c.Program) {
		keys["image"] = c.Program
		delete(keys, "program")
	}
	if isCommand(c.Requirements, c.Program) {
		keys["command"], keys["requirements"] = []string{c.Program}, []string{}
		delete(keys, "program")
	}
	if c.Table != "" {
		keys["split"] = object{"table": c.Table}
	}
	if c.Split != "" {
		keys["split"] = c.Split
	}
	if c.Header != nil {
		keys["split"] = object{"file": c.Split, "header": *c.Header}
	}
	if c.ChunkSize > 0 {
		keys["chunksize"] = c.ChunkSize
	}
	inputs := []object{}
	for _, file := range c.Inputs {
		path := filepath.Clean(file)
		if !filepath.IsLocal(path) {
			path = filepath.Base(path)
		}
		inputs = append(inputs, object{"file": file, "path": filepath.ToSlash(path)})
	}
	for _, written := range c.InputColumns {
		column, path, _ := strings.Cut(written, "=")
		inputs = append(inputs, object{"column": column, "path": cmp.Or(path, column)})
	}
	keys["inputs"] = inputs
	if c.Stdin != "" {
		keys["stdin"] = c.Stdin
	}
	if len(c.Packages) > 0 {
		keys["packages"] = c.Packages
	}
	if c.Runtime != "" {
		keys["runtime"] = c.Runtime
	}
	return keys
}
