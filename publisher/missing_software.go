package publisher

import (
	"context"
	"errors"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/task"
)

// ImageAdvice says what to do about a task that failed in the job's image or environment, or returns "".
func ImageAdvice(spec *task.JobSpec, level uint8, stderr string) string {
	switch {
	case spec.ImageDisk(level) == 0:
		return ""
	case spec.Lock() != nil:
		return environments.Advice(stderr)
	}
	return image.Advice(stderr)
}

// FailureAdvice says what to do about a failed task of the job, going by its standard error.
func (f *JobFile) FailureAdvice(ctx context.Context, spec *task.JobSpec, level uint8, stderr string) []string {
	own := *f
	own.Requirements.Native = spec.Lock() != nil
	all := []string{ImageAdvice(spec, level, stderr)}
	if level == 0 {
		all = append(all, own.MissingAdvice(stderr, spec.Setup))
	}
	if spec.Image == nil {
		all = append(all, environments.VersionAdvice(stderr), f.ImportAdvice(ctx, stderr))
	}
	return slices.DeleteFunc(all, func(advice string) bool { return advice == "" })
}

// ImportAdvice says how to get an environment for a script that failed on an import, or on another limitation of
// WebAssembly. It returns "" for other failures.
func (f *JobFile) ImportAdvice(ctx context.Context, stderr string) string {
	if !environments.WouldHelp(stderr) || !cpython.IsScript(f.Program) {
		return ""
	}
	native := *f
	native.Requirements.Native = true
	var modules []string
	missing := environments.MissingModule(stderr)
	for _, name := range f.ownScripts() {
		script, err := native.readScript(ctx, name, nil)
		if err != nil {
			continue
		}
		if f.Requirements.Given() || name == f.Program && requirements.HasHeader(script.Files[script.Name]) {
			return "To run it in a native environment, " + f.nativeRemedy() + "."
		}
		for file := range script.Files {
			if cpython.TopModule(file) == missing {
				missing = ""
			}
		}
		for _, i := range script.Imports() {
			if (i.Certain || i.Module == "numpy") && !f.provides(i.Module) && !f.provides(i.Module+".py") {
				modules = append(modules, i.Module)
			}
		}
	}
	paths, _ := cpython.SplitPackages(f.Dir, f.Packages)
	own, _ := cpython.Tools{}.Pack(ctx, nil, f.Dir, paths) // planning reports the error
	modules = slices.DeleteFunc(append(modules, missing), func(m string) bool { return slices.Contains(own.Modules, m) })
	return f.environmentRemedy(environments.Distributions(modules)) + f.stackAdvice(missing)
}

// stackAdvice says how a missing module could run in WebAssembly, if a large runtime has it or it is known to be pure.
func (f *JobFile) stackAdvice(module string) string {
	stack := cpython.StackOf(module)
	pure := slices.Contains([]string{"emcee", "networkx", "openpyxl", "seaborn", "tabulate", "xlrd"}, module)
	if stack == cpython.Numpy && !pure {
		return ""
	}
	name := environments.Distribution(module)
	option := "packages: [" + name + "]"
	if f.Path == commandLine {
		option = "--package " + name
	}
	if pure {
		return "\n" + name + " also runs in WebAssembly, on every volunteer's machine: add " + option + "."
	}
	advice := "\nWith Sheaf's large runtimes, " + name + " also runs in WebAssembly. A top-level import selects them, and so does " + option + ".\n"
	return strings.TrimSuffix(advice+f.Python.InstallAdvice(stack), "\n")
}

// environmentRemedy offers a requirements file that lies near the script, or else the given packages.
func (f *JobFile) environmentRemedy(packages []string) string {
	flags, value := []string{"--native"}, "{native: true}"
	if file := environments.FindFile(f.Dir, filepath.Dir(f.Program), "."); file != "" {
		flags, value = []string{"--requirements", file}, yamlText(filepath.ToSlash(file))
	} else if len(packages) > 0 {
		flags, value = withFlags(packages), "["+strings.Join(packages, ", ")+"]"
	}
	offer := "A native environment works like ordinary Linux, and can have any package. To use one, " + f.submitInstead()
	if f.Path == commandLine {
		return offer + f.commandWith(flags...)
	}
	return offer + "add this line to the job file:\n  requirements: " + value
}

func withFlags(packages []string) (flags []string) {
	for _, name := range packages {
		flags = append(flags, "--with", name)
	}
	return flags
}

func (f *JobFile) nativeRemedy() string {
	if f.Path == commandLine {
		return f.submitInstead() + "add --native"
	}
	return f.submitInstead() + "add --native, or set native: true under requirements"
}

// submitInstead begins a remedy that needs a native environment, if the user's command cannot run one on this system.
// Otherwise it returns "".
func (f *JobFile) submitInstead() string {
	local := len(f.invocation) == 0 || slices.Contains(f.invocation, "run") || slices.Contains(f.invocation, "check")
	if !local || runtime.GOOS == "linux" && runtime.GOARCH == "amd64" {
		return ""
	}
	return "send the job to a cluster with sheaf job submit (this machine cannot run native environments), and "
}

// commandWith tells the user to repeat the command with more flags.
func (f *JobFile) commandWith(flags ...string) string {
	lead, words := "add", flags
	if len(f.invocation) > 0 && f.submitInstead() == "" {
		at := slices.Index(f.invocation, "--")
		if at < 0 {
			at = len(f.invocation)
		}
		lead, words = "run:\n  sheaf", slices.Concat(f.invocation[:at], flags, f.invocation[at:])
	}
	for _, word := range words {
		lead += " " + terminal.ShellWord(word)
	}
	return lead
}

// PackagesAdvice says how to use packages that the WebAssembly runtime rejected as compiled, or returns "".
func (f *JobFile) PackagesAdvice(err error) string {
	if !errors.Is(err, cpython.ErrCompiled) {
		return ""
	}
	if _, named := cpython.SplitPackages(f.Dir, f.Packages); len(named) == 0 || f.environment != nil {
		return "To install it in a native environment, name its project directory or wheel with --with, or under requirements, instead."
	}
	return f.environmentRemedy(nil) + f.missingStackAdvice(err)
}

// missingStackAdvice says how to get a large runtime, if the error names one of its libraries.
func (f *JobFile) missingStackAdvice(err error) string {
	stack := cpython.Numpy
	for _, word := range packageWord.FindAllString(strings.ToLower(err.Error()), -1) {
		stack = max(stack, cpython.StackOf(strings.ReplaceAll(word, "-", "_")))
	}
	install := f.Python.InstallAdvice(stack)
	if stack == cpython.Numpy || install == "" || f.Python.Find(stack) != "" {
		return ""
	}
	return "\nSheaf's large runtimes have pandas, matplotlib, scipy and scikit-learn, but " + install
}

var packageWord = lazyregexp.New(`[\w-]+`)

func (f *JobFile) packagesError(err error) error {
	if advice := f.PackagesAdvice(err); advice != "" {
		return f.fail("packages", "%w\n%s", err, advice)
	}
	return f.fail("packages", "%w", err)
}
