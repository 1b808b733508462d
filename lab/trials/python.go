package trials

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/kernels"
	"github.com/sheafgrid/sheaf/task"
)

type benchPythonCommand struct {
	Runtime string `help:"The python.wasm to measure. Default: the one in this program." placeholder:"FILE"`
	Native  string `help:"The native Python to compare with." default:"/usr/bin/python3" placeholder:"PROGRAM"`
	Engine  string `help:"Engine for WebAssembly: ${engines}. Default: the first." placeholder:"NAME"`
	Runs    int    `help:"Number of runs per program, alternating between modes; the median is reported. 0: measure only startup." default:"3" range:"0 to 100" unit:"runs"`
}

// Help is printed below the flags.
func (*benchPythonCommand) Help() string {
	return `Example:

    sheaf-lab bench python --json

Startup time is measured with a task that prints one word, from request to response, with its compiled code already cached. Four programs then run both as tasks and natively, and their CPU times are compared, including startup. Takes one to two minutes. Exit code 1 if a program's output differs from its native output.`
}

// Run measures.
func (c *benchPythonCommand) Run(a *terminal.Terminal) error { return conduct(a, c.measure) }

func (c *benchPythonCommand) measure(t *trial) {
	engine, err := sandbox.ParseEngine(cmp.Or(c.Engine, sandbox.Engines()[0].String()))
	if err != nil {
		must(terminal.Usagef("--engine: %w", err))
	}
	if _, err := exec.LookPath(c.Native); err != nil && c.Runs > 0 {
		failf("cannot find %s to compare with; specify a Python interpreter with --native, or measure only startup with --runs 0", c.Native)
	}
	if c.Runtime == "" {
		c.Runtime = get(cpython.Tools{}.Runtime(t.Context))
	}
	s := localSandbox{
		trial: t, request: bench.Request(get(os.ReadFile(c.Runtime)), 512<<20),
		runner: sandbox.Runner{Command: get(sandbox.ChildCommand()), Eager: true, Engine: engine, Code: sandbox.NewCodeCache(filepath.Join(t.tempDir(), "code"), 1<<30)},
	}
	s.request.Digest = task.Sum(s.request.Module)
	hello := []string{"-c", `print("hello")`}
	t.record("engine", engine.String(), "")
	t.record("first_start_s", timed(func() { s.run(hello) }).Seconds(), "which compiles Python")
	s.timeStart(hello)
	if c.Runs == 0 {
		return
	}
	ratios := map[string]float64{}
	for _, name := range kernels.PythonPrograms() {
		args := []string{"-c", kernels.Python(name)}
		ratios[name] = s.compare(name, c.Runs, args, func() *exec.Cmd {
			return exec.CommandContext(t.Context, c.Native, append([]string{"-I"}, args...)...)
		})
	}
	t.record("geomean", figures.Geomean(ratios), "times, for all programs")
}
