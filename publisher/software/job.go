package software

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// CommandLine is the Job.Path of a job that has no job file.
const CommandLine = "command line"

// MaxInputBytes bounds the inputs of a task together, if volunteers' sandboxes hold them in memory.
const MaxInputBytes = int64(2) << 30

// ErrProgram is the value of publisher.ErrProgram.
var ErrProgram = errors.New("cannot be run by volunteers")

// Job is what an add-on is told about a job. Fields without a comment are those of publisher.JobFile.
type Job struct {
	Reporter

	Path, Dir  string
	Gather     string   // the directory for the tasks' files, or ""
	Invocation []string // the arguments of sheaf, for messages that suggest a corrected command

	Main, Reduce, Proof, Compare Program // zero if the job has no such program

	Env, Mkdir []string
	NoDirs     bool               // tasks must not get the directories that a script seems to write to
	Grid       []task.Axis        // nil unless the job is split by a grid
	Values     []string           // its arguments and variables, and the values of its parameters
	Tasks      iter.Seq[[]string] // the arguments and variables of its tasks, or of a sample if there are very many
	Calls      bool               // its tasks are function calls made by the Python package

	InheritsInputs bool
	OtherInputs    []string
	SplitInputs    []string // the paths under /in of each task's lines, or of the files in its input columns
	After          []string // the names of the results that it reads in a chain

	Image        string
	ImageVersion int
	Models       []string
	Packages     []string
	Runtime      string
	Python       PythonTools
	Requirements Requirements
	Environments EnvironmentTools
	Fits         func(*task.JobSpec) error // see publisher.JobFile

	Environment *Environment // nil until one has been built
	Memo        Memo         // nil unless the job is being planned

	// RunHere runs another job's only task on this machine, and returns its only output. It may be nil.
	RunHere func(ctx context.Context, jobFile string, inputs []Input) ([]byte, error)
}

// Program is one of a job's programs.
type Program struct {
	Key           string // in the job file, such as reduce.program
	Name          string // the path as written; "" if the program is a command
	Module        string // the name by which python -m starts that file, or "" if it runs as a script
	Command, Args []string
	Inputs        []Input
}

// ModuleFile returns the path of a module's file from its Root.
func (p Program) ModuleFile() string {
	name := strings.ReplaceAll(p.Module, ".", "/")
	if filepath.Base(p.Name) == "__main__.py" {
		return strings.TrimSuffix(name, "/__main__") + "/__main__.py"
	}
	return name + ".py"
}

// Root returns the directory, as written, that holds a script, or the outermost package of a module.
func (p Program) Root() string {
	if p.Module == "" {
		return filepath.Dir(p.Name)
	}
	return filepath.Join(p.Name, strings.Repeat("../", strings.Count(p.ModuleFile(), "/")+1))
}

// Input is a local file that tasks find at /in/Path.
type Input struct{ Path, File string }

// Requirements describes the software that a job needs. The zero value means that the job names none.
type Requirements struct {
	File     string   // a requirements.txt, pyproject.toml, environment.yml, lock, or script with a PEP 723 header
	Packages []string // more packages, as pip takes them; for an R script, as conda does
	Lock     []byte   // the lock of an earlier job, instead of File
	Python   string   // a minor version, such as 3.12; implies Native
	Prefer   []string // NAME==VERSION, used if the package is needed and the requirements allow that version
	Native   bool     // use an environment even if the WebAssembly runtime would do
	Upgrade  bool     // resolve again, instead of keeping the versions of the last run
	Publish  []string // the private packages that may be uploaded
}

// Given reports whether the job asks for particular software.
func (r Requirements) Given() bool {
	return r.File != "" || r.Packages != nil || r.Lock != nil || r.Python != "" || r.Native
}

// With returns r combined with other, which takes precedence. A file in other replaces r's file and packages.
func (r Requirements) With(other Requirements) Requirements {
	if other.File != "" || other.Lock != nil {
		r.File = other.File
		r.Lock = other.Lock
		r.Packages = nil
	}
	r.Packages = append(slices.Clip(r.Packages), other.Packages...)
	r.Prefer = slices.Concat(r.Prefer, other.Prefer)
	r.Publish = slices.Concat(r.Publish, other.Publish)
	r.Python = cmp.Or(other.Python, r.Python)
	r.Native = r.Native || other.Native
	r.Upgrade = r.Upgrade || other.Upgrade
	return r
}

// EnvironmentTools connects the building of an environment to its caller. Any field may be nil.
type EnvironmentTools struct {
	Check    func(context.Context) error        // is called first; an error prevents the build
	CanRun   func(context.Context) error        // says why this machine cannot run environments
	Progress func(step string, done, total int) // total is 0 for a step that cannot be counted
	Say      func(format string, args ...any)   // is told where the job runs
}

// Reporter ties messages to the keys and lines of a job file.
type Reporter interface {
	// Has reports whether the file has a key, or a mapping that the key would belong to.
	Has(key string) bool
	// Doubt adds a warning to the job.
	Doubt(format string, args ...any)
	// Fail returns an error that starts with the key.
	Fail(key, format string, args ...any) error
	// Unreadable returns an error about the file that a key names.
	Unreadable(key, name string, err error) error
	// Reject returns an error that wraps cause, and shows each text unchanged at the key's line.
	Reject(key string, cause error, texts ...string) error
}

// Say tells the user where the job runs.
func (j *Job) Say(format string, args ...any) {
	if j.Environments.Say != nil {
		j.Environments.Say(format, args...)
	}
}

// OnCommandLine reports whether advice should name flags, rather than the keys of a job file.
func (j *Job) OnCommandLine() bool { return j.Path == CommandLine }

// IsNative reports whether the job is known to run in an environment.
func (j *Job) IsNative() bool { return j.Environment != nil || j.Requirements.Native }

// Sets reports whether the job sets an environment variable.
func (j *Job) Sets(variable string) bool { return task.NewSetup(j.Env, nil, "").Sets(variable) }

// OwnScripts returns the scripts that an environment would run. Programs that check results stay in WebAssembly.
func (j *Job) OwnScripts() []string {
	return slices.DeleteFunc([]string{j.Main.Name, j.Reduce.Name}, func(name string) bool { return Interpreter(name) == "" })
}

// RuntimeScripts returns the scripts that need the WebAssembly runtime for Python.
func (j *Job) RuntimeScripts() []string {
	names := []string{j.Proof.Name, j.Compare.Name}
	if j.Environment == nil {
		names = append(j.OwnScripts(), names...)
	}
	return slices.DeleteFunc(names, func(name string) bool { return !IsScript(name) })
}

// Interpreter returns the command that runs a script in an environment, or "" if the file is not a script.
func Interpreter(file string) string {
	return map[string]string{".py": "python", ".r": "Rscript", ".sh": "bash"}[strings.ToLower(filepath.Ext(file))]
}

// IsRequests reports whether a program is a file of requests for a language model.
func IsRequests(program string) bool { return strings.EqualFold(filepath.Ext(program), ".jsonl") }

// RunModule starts the code that stands in for python -m in WebAssembly. The module's quoted name and ")" follow.
const RunModule = "import runpy; runpy._run_module_as_main("

// ScriptCommand returns how many of a task's arguments start a script or a module, and the module's name if it is one.
func ScriptCommand(args []string, native bool) (words int, module string) {
	switch {
	case native && len(args) > 1 && args[0] == Interpreter(args[1]) && path.Dir(args[1]) == ".":
		return 2, ""
	case native && len(args) > 2 && args[0] == "python" && args[1] == "-m":
		return 3, args[2]
	case !native && len(args) > 0 && strings.HasPrefix(args[0], "/in/") && IsScript(args[0]):
		return 1, ""
	case !native && len(args) > 1 && args[0] == "-c" && strings.HasPrefix(args[1], RunModule):
		return 2, strings.Trim(args[1][len(RunModule):], `")`)
	}
	return 0, ""
}

// A job's static executables have these paths in the image that is made for them.
const (
	ExecutablePath = "/sheaf/app"
	ReducerPath    = "/sheaf/reduce"
)

// RunsExecutable reports whether a task's arguments start such an executable.
func RunsExecutable(args []string) bool {
	return len(args) > 0 && (args[0] == ExecutablePath || args[0] == ReducerPath)
}

// Clip shortens a user's text for a message.
func Clip(s string) string { return quantity.Clip(s, 80) }

// Memo holds what planning has made of files, so that the steps of a chain can share it.
type Memo map[string]any

// Once returns the value that m holds for a key, and calls build if there is none. Errors are not remembered.
func Once[T any](m Memo, build func() (T, error), key ...any) (T, error) {
	name := fmt.Sprintf("%#v", key)
	if made, ok := m[name].(T); ok {
		return made, nil
	}
	made, err := build()
	if err == nil {
		m[name] = made
	}
	return made, err
}
