package scripts

import (
	"context"
	"errors"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// OwnCodeAdvice implements software.Scripts.
func (j *Job) OwnCodeAdvice(ctx context.Context, stderr string) string {
	if strings.Contains(stderr, "attempted relative import with no known parent package") {
		return "The script is a module of a package. Run it as python -m would: use -m PACKAGE.MODULE, or the key module in a job file."
	}
	native, missing := *j, environments.MissingModule(stderr)
	native.Requirements.Native = true
	if missing == "" {
		return ""
	}
	facts := native.facts(ctx)
	if !j.IsNative() && !slices.Equal(facts.Reached, j.facts(ctx).Reached) {
		return "" // an environment would get more modules through sys.path, which ImportAdvice says
	}
	return j.localAdvice(missing, j.Main, facts.Paths)
}

// localAdvice says how to send a module that lies near a script, but that the script's imports do not reach, or returns "".
func (j *Job) localAdvice(module string, p software.Program, paths cpython.Paths) string {
	dirs := j.importDirs(p, paths)
	for dir := dirs[0]; fsutil.Exists(filepath.Join(dir, "__init__.py")) && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		dirs = append(dirs, filepath.Dir(dir))
	}
	return environments.LocalAdvice(module, append(dirs, j.Dir, filepath.Dir(dirs[0]))...)
}

// ImportAdvice says how to get an environment for a script that failed on an import, or on another limitation of
// WebAssembly. It returns "" for other failures.
func (j *Job) ImportAdvice(ctx context.Context, stderr string) string {
	if own := j.OwnCodeAdvice(ctx, stderr); own != "" || !environments.WouldHelp(stderr) || !software.IsScript(j.Main.Name) {
		return own
	}
	native := *j
	native.Requirements.Native = true
	var modules []string
	missing := environments.MissingModule(stderr)
	for _, p := range j.ownPrograms() {
		script, err := native.readScript(ctx, p, nil)
		if err != nil {
			continue
		}
		if j.Requirements.Given() || p.Key == j.Main.Key && requirements.HasHeader(script.Files[script.Name]) {
			return "To run it in a native environment, " + j.nativeRemedy() + "."
		}
		if j.localAdvice(missing, p, script.Paths) != "" {
			missing = ""
		}
		for _, i := range script.Imports {
			if (i.Certain || i.Module == "numpy") && !j.Provides(i.Module) && !j.Provides(i.Module+".py") && native.localAdvice(i.Module, p, script.Paths) == "" {
				modules = append(modules, i.Module)
			}
		}
	}
	own, _ := j.localPackages(ctx) // planning reports the error
	modules = slices.DeleteFunc(append(modules, missing), func(m string) bool { return slices.Contains(own.Modules, m) })
	return j.environmentRemedy(environments.Distributions(modules)) + j.stackAdvice(missing)
}

// stackAdvice says how a missing module could run in WebAssembly, if a large runtime has it or it is known to be pure.
func (j *Job) stackAdvice(module string) string {
	stack := cpython.StackOf(module)
	pure := slices.Contains([]string{"emcee", "networkx", "openpyxl", "seaborn", "tabulate", "xlrd"}, module)
	if stack == software.Numpy && !pure {
		return ""
	}
	name := environments.Distribution(module)
	option := "packages: [" + name + "]"
	if j.OnCommandLine() {
		option = "--package " + name
	}
	if pure {
		return "\n" + name + " also runs in WebAssembly, on every volunteer's machine: add " + option + "."
	}
	advice := "\nWith Sheaf's large runtimes, " + name + " also runs in WebAssembly. A top-level import selects them, and so does " + option + ".\n"
	return strings.TrimSuffix(advice+j.tools().InstallAdvice(stack), "\n")
}

// environmentRemedy offers a requirements file that lies near the script, or else the given packages.
func (j *Job) environmentRemedy(packages []string) string {
	flags, value := []string{"--native"}, "{native: true}"
	if file := environments.FindFile(j.Dir, j.Main.Root(), "."); file != "" {
		flags, value = []string{"--requirements", file}, yamlfile.Quote(filepath.ToSlash(file))
	} else if len(packages) > 0 {
		flags, value = withFlags(packages), "["+strings.Join(packages, ", ")+"]"
	}
	offer := "A native environment works like ordinary Linux, and can have any package. To use one, " + j.submitInstead()
	if j.OnCommandLine() {
		return offer + j.commandWith(flags...)
	}
	return offer + "add this line to the job file:\n  requirements: " + value
}

func withFlags(packages []string) (flags []string) {
	for _, name := range packages {
		flags = append(flags, "--with", name)
	}
	return flags
}

func (j *Job) nativeRemedy() string {
	if j.OnCommandLine() {
		return j.submitInstead() + "add --native"
	}
	return j.submitInstead() + "add --native, or set native: true under requirements"
}

// submitInstead begins a remedy that needs a native environment, if the user's command cannot run one on this system.
// Otherwise it returns "".
func (j *Job) submitInstead() string {
	local := len(j.Invocation) == 0 || slices.Contains(j.Invocation, "run") || slices.Contains(j.Invocation, "check")
	if !local || runtime.GOOS == "linux" && runtime.GOARCH == "amd64" {
		return ""
	}
	return "send the job to a cluster with sheaf job submit (this machine cannot run native environments), and "
}

// commandWith tells the user to repeat the command with more flags.
func (j *Job) commandWith(flags ...string) string {
	lead, words := "add", flags
	if len(j.Invocation) > 0 && j.submitInstead() == "" {
		at := slices.Index(j.Invocation, "--")
		if at < 0 {
			at = len(j.Invocation)
		}
		lead, words = "run:\n  sheaf", slices.Concat(j.Invocation[:at], flags, j.Invocation[at:])
	}
	for _, word := range words {
		lead += " " + terminal.ShellWord(word)
	}
	return lead
}

// PackagesAdvice says how to use packages that the WebAssembly runtime rejected as compiled, or returns "".
func (j *Job) PackagesAdvice(err error) string {
	if !errors.Is(err, cpython.ErrCompiled) {
		return ""
	}
	if _, named := cpython.SplitPackages(j.Dir, j.Packages); len(named) == 0 || j.Environment != nil {
		return "To install it in a native environment, name its project directory or wheel with --with, or under requirements, instead."
	}
	return j.environmentRemedy(nil) + j.missingStackAdvice(err)
}

// missingStackAdvice says how to get a large runtime, if the error names one of its libraries.
func (j *Job) missingStackAdvice(err error) string {
	stack := software.Numpy
	text := strings.ReplaceAll(strings.ToLower(err.Error()), "-", "_")
	for word := range strings.FieldsFuncSeq(text, func(c rune) bool { return c != '_' && (c < 'a' || c > 'z') && (c < '0' || c > '9') }) {
		stack = max(stack, cpython.StackOf(word))
	}
	install := j.tools().InstallAdvice(stack)
	if stack == software.Numpy || install == "" || j.tools().Find(stack) != "" {
		return ""
	}
	return "\nSheaf's large runtimes have pandas, matplotlib, scipy and scikit-learn, but " + install
}

func (j *Job) packagesError(err error) error {
	if advice := j.PackagesAdvice(err); advice != "" {
		return j.Fail("packages", "%w\n%s", err, advice)
	}
	return j.Fail("packages", "%w", err)
}
