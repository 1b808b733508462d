package trials

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/kernels"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/task"
)

type benchPythonCommand struct {
	Runtime string `help:"The python.wasm to measure. Default: the one in this program." placeholder:"FILE"`
	Native  string `help:"The native Python to compare with." default:"/usr/bin/python3" placeholder:"PROGRAM"`
	Engine  string `help:"Engine for WebAssembly: ${engines}. Default: the first." placeholder:"NAME"`
	Runs    int    `help:"Number of runs per program, alternating between modes; the median is reported. 0: measure only startup." default:"3"`
}

// Help is printed below the flags.
func (*benchPythonCommand) Help() string {
	return `Example:

    sheaf-lab bench python --json

Startup time is measured with a task that prints one word, from request to response, with its compiled code already cached. Four programs then run both as tasks and natively, and their CPU times are compared, including startup. Takes one to two minutes. Exit code 1 if a program's output differs from its native output.`
}

// pythonResult is the last line of --json.
type pythonResult struct {
	OK         bool               `json:"ok"`
	Engine     string             `json:"engine"`
	FirstStart float64            `json:"first_start_s"`  // which compiles
	FirstMB    uint64             `json:"first_start_mb"` // MiB that its process held
	Start      float64            `json:"start_ms"`
	StartCPU   float64            `json:"start_cpu_ms"`        // of the task's process
	Command    float64            `json:"task_run_ms"`         // of a whole process: sheaf task run hello.py
	Native     map[string]float64 `json:"native_s,omitempty"`  // CPU time by program
	VsNative   map[string]float64 `json:"vs_native,omitempty"` // the same in the sandbox, native is 1
	Geomean    float64            `json:"geomean,omitempty"`
}

// pythonBench runs Python as a volunteer's client does.
type pythonBench struct {
	*terminal.Terminal
	runner  sandbox.Runner
	request sandbox.Request
	result  pythonResult
}

// Run measures.
func (c *benchPythonCommand) Run(a *terminal.Terminal) error {
	if err := terminal.InRange("--runs", int64(c.Runs), 0, 100, "runs"); err != nil {
		return err
	}
	engine, err := sandbox.ParseEngine(cmp.Or(c.Engine, sandbox.Engines()[0].String()))
	if err != nil {
		return terminal.Usagef("--engine: %w", err)
	}
	if _, err := exec.LookPath(c.Native); err != nil && c.Runs > 0 {
		return fmt.Errorf("cannot find %s to compare with; specify a Python interpreter with --native, or measure only startup with --runs 0", c.Native)
	}
	if c.Runtime == "" {
		if c.Runtime, err = (cpython.Tools{}).Runtime(a.Context); err != nil {
			return err
		}
	}
	module, err := os.ReadFile(c.Runtime)
	if err != nil {
		return fmt.Errorf("%w; specify a python.wasm with --runtime", err)
	}
	command, err := sandbox.ChildCommand()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "sheaf-python-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	b := &pythonBench{
		Terminal: a, request: bench.Request(module, 512<<20), result: pythonResult{OK: true, Engine: engine.String()},
		runner: sandbox.Runner{Command: command, Eager: true, Engine: engine, Code: sandbox.NewCodeCache(filepath.Join(dir, "sheaf", "code"), 1<<30)},
	}
	b.request.Digest = task.Sum(module)
	if err = b.starts(a.Context); err == nil {
		err = b.commands(a.Context, dir, c.Runtime)
	}
	if err == nil && c.Runs > 0 {
		err = b.programs(a.Context, c.Native, c.Runs)
	}
	if err == nil {
		a.Print(b.result)
	}
	return err
}

// run runs a source that prints to standard output alone.
func (b *pythonBench) run(ctx context.Context, source string) (o sandbox.Outcome, took time.Duration, err error) {
	q, began := b.request, time.Now()
	q.Args = []string{"-c", source}
	if o, err = b.runner.Run(ctx, q, nil); err == nil && (o.Exit != 0 || len(o.Contents) != 1) {
		err = fmt.Errorf("in the sandbox, Python ended with %s: %s", o.Exit, o.Diagnostic)
	}
	return o, time.Since(began), err
}

const hello, helloRuns = `print("hello")`, 21

func (b *pythonBench) starts(ctx context.Context) error {
	r := &b.result
	b.Say("Compiling Python with %s.", r.Engine)
	o, took, err := b.run(ctx, hello)
	if err != nil {
		return err
	}
	r.FirstStart, r.FirstMB = terminal.Round(took.Seconds(), 1), o.Resident>>20
	b.Say("  first start   %.1f s, %d MiB", r.FirstStart, r.FirstMB)
	var wall, cpu []float64
	for range helloRuns {
		if o, took, err = b.run(ctx, hello); err != nil {
			return err
		}
		wall, cpu = append(wall, figures.Millis(took)), append(cpu, figures.Millis(o.CPU))
	}
	r.Start = terminal.Round(figures.Median(wall), 1)
	r.StartCPU = terminal.Round(figures.Median(cpu), 1)
	b.Say("  later starts  %.0f ms, %.0f ms of CPU (medians of %d)", r.Start, r.StartCPU, helloRuns)
	return nil
}

// commands times what a person types. The folder cache holds the machine code already.
func (b *pythonBench) commands(ctx context.Context, cache, runtime string) error {
	path := filepath.Join(cache, "hello.py")
	if err := os.WriteFile(path, []byte(hello), 0o644); err != nil {
		return err
	}
	sheaf, err := processes.Program(ctx)
	if err != nil {
		return err
	}
	var wall []float64
	for range helloRuns {
		cmd := exec.CommandContext(ctx, sheaf, "task", "run", "--engine", b.result.Engine, path)
		cmd.Env = append(os.Environ(), "XDG_CACHE_HOME="+cache, "SHEAF_PYTHON="+runtime)
		began := time.Now()
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("sheaf task run: %w: %s", cmp.Or(ctx.Err(), err), out)
		}
		wall = append(wall, figures.Millis(time.Since(began)))
	}
	b.result.Command = terminal.Round(figures.Median(wall), 1)
	b.Say("  whole command %.0f ms for sheaf task run hello.py", b.result.Command)
	return nil
}

func (b *pythonBench) programs(ctx context.Context, python string, runs int) error {
	r := &b.result
	r.Native, r.VsNative = map[string]float64{}, map[string]float64{}
	for _, name := range kernels.PythonPrograms() {
		var natives, ratios []float64
		for range runs {
			native, sandboxed, err := b.pair(ctx, python, kernels.Python(name))
			if err != nil {
				return fmt.Errorf("program %s: %w", name, err)
			}
			natives, ratios = append(natives, native.Seconds()), append(ratios, sandboxed.Seconds()/native.Seconds())
		}
		r.Native[name] = terminal.Round(figures.Median(natives), 2)
		r.VsNative[name] = terminal.Round(figures.Median(ratios), 2)
		b.Say("  %-13s %.2f times the native %.2f s", name, r.VsNative[name], r.Native[name])
	}
	r.Geomean = terminal.Round(figures.Geomean(r.VsNative), 2)
	b.Say("  all four      %.2f times (geometric mean)", r.Geomean)
	return nil
}

// pair runs a source both ways, and returns the CPU times.
func (b *pythonBench) pair(ctx context.Context, python, source string) (native, sandboxed time.Duration, err error) {
	cmd := exec.CommandContext(ctx, python, "-I", "-c", source)
	want, err := cmd.Output()
	if err != nil {
		return 0, 0, fmt.Errorf("%s: %w", python, cmp.Or(ctx.Err(), err))
	}
	o, _, err := b.run(ctx, source)
	if err == nil && !bytes.Equal(o.Contents[0], bytes.ReplaceAll(want, []byte("\r"), nil)) {
		err = errors.New("the output in the sandbox differs from the native output")
	}
	return figures.CPUOf(cmd), o.CPU, err
}
