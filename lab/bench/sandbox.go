package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/kernels"
	"github.com/sheafgrid/sheaf/lab/system"
)

type benchSandboxCommand struct {
	Kernel  []string `help:"Measure only these: ${kernels}." placeholder:"NAME"`
	Engine  []string `help:"Measure only these: ${engines}. Default: all but the interpreter, which is 70 times slower." placeholder:"NAME"`
	Seconds float64  `help:"Approximate native run time of each kernel, in seconds." default:"0.3"`
	Runs    int      `help:"Number of runs per kernel, alternating between modes; the median is reported." default:"5"`
}

// Help is printed below the flags.
func (*benchSandboxCommand) Help() string {
	return `Example: what does a program cost in the sandbox, and how quickly is a hostile program stopped?

    sheaf bench sandbox
    sheaf bench sandbox --kernel fft,start --json

Each kernel is a C program that comes with Sheaf. It runs as WebAssembly in the sandbox, with and without instruction metering, and natively (-O3) if clang is installed. CPU times are compared, excluding startup and compilation. Besides the kernels, there are these tests:

    go          a Go program, compared with its native build (if Go is installed)
    start       a program of 120 KB that does nothing, from request to response
    memory      the real memory use of a program that holds 512 MiB
    kill        the time to kill programs that refuse to exit
    checkpoint  the time to sync 64 MiB of incompressible data to disk

Takes a few minutes. Exit code 3 if a kernel gives different results between runs.`
}

// Things to measure beside kernels, by their names for --kernel.
const (
	partGo     = "go"
	partStart  = "start"
	partMemory = "memory"
	partKill   = "kill"
	partState  = "checkpoint"
)

// SandboxParts are all names that --kernel takes.
func SandboxParts() []string {
	var names []string
	for _, k := range kernels.All() {
		names = append(names, k.Name)
	}
	return append(names, partGo, partStart, partMemory, partKill, partState)
}

// sandboxResult is the last line of --json. What could not be measured, or was
// not asked for, is left out; Missing says why.
type sandboxResult struct {
	OK bool `json:"ok"` // everything that could be measured was

	VsNative    map[string]map[string]float64 `json:"vs_native,omitempty"`    // CPU time by engine and kernel, native is 1
	Geomean     map[string]float64            `json:"geomean,omitempty"`      // of these, by engine
	GoVsNative  map[string]float64            `json:"go_vs_native,omitempty"` // of a program in Go, by engine; no part of the mean
	RewriteCost map[string]float64            `json:"rewrite_cost"`           // CPU time by engine, without the meter it is 1
	Start       *float64                      `json:"start_ms,omitempty"`
	Memory      *float64                      `json:"memory_ratio,omitempty"`
	Kill        *float64                      `json:"kill_ms,omitempty"`
	Checkpoint  *float64                      `json:"checkpoint_ms,omitempty"`

	Missing map[string]string `json:"missing"` // fields and kernels without a figure, with the reason
	Missed  []string          `json:"missed"`  // figures that are not what is wanted of them

	RewriteEach map[string]map[string]float64 `json:"rewrite_cost_each"`      // by engine and kernel
	StartCPU    *float64                      `json:"start_cpu_ms,omitempty"` // of the program's process
	Compiler    string                        `json:"compiler,omitempty"`
	Steal       *float64                      `json:"steal_percent"`
	OthersCPU   *float64                      `json:"others_cpu_percent"`
	Seconds     float64                       `json:"seconds"`
}

// Run measures.
func (c *benchSandboxCommand) Run(a *terminal.Terminal) error {
	if err := c.check(); err != nil {
		return err
	}
	command, err := sandbox.ChildCommand()
	if err != nil {
		return err
	}
	plain, err := sandbox.UnmeteredChildCommand()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "sheaf-sandbox-")
	if err != nil {
		return err
	}
	defer func() {
		if err := os.RemoveAll(dir); err != nil {
			fmt.Fprintf(a.Stderr, "sheaf: %v\n", err)
		}
	}()
	code := sandbox.NewCodeCache(filepath.Join(dir, "code"), 64<<20)
	s := &sandboxBench{Terminal: a, flags: *c, dir: dir, code: code, command: command, plain: plain}
	s.result = sandboxResult{Missing: map[string]string{}, Missed: []string{}}
	for _, name := range c.Engine {
		engine, err := sandbox.ParseEngine(name)
		if err != nil {
			return terminal.Usagef("--engine: %w", err)
		}
		s.engines = append(s.engines, engine)
	}
	if len(s.engines) == 0 {
		s.engines = slices.DeleteFunc(sandbox.Engines(), func(e sandbox.Engine) bool { return e == sandbox.EngineInterpreter })
	}
	from, fromErr := usage.Now()
	own, began := figures.OwnCPU(), time.Now()
	for _, part := range []func(context.Context) error{s.kernels, s.goProgram, s.start, s.memory, s.kill, s.checkpoint} {
		if err := part(a.Context); err != nil {
			return err
		}
	}
	r := &s.result
	r.Seconds, r.OK = terminal.Round(time.Since(began).Seconds(), 1), true
	if to, err := usage.Now(); errors.Join(err, fromErr) == nil {
		r.Steal = figures.Optional(system.StealPercent(from, to))
		r.OthersCPU = figures.Optional(max(0, system.BusyPercent(from, to)-system.PercentOf(figures.OwnCPU()-own+s.spent, from, to)))
	}
	s.report()
	return nil
}

func (c *benchSandboxCommand) check() error {
	known := SandboxParts()
	for _, name := range c.Kernel {
		if !slices.Contains(known, name) {
			return terminal.Usagef("--kernel %s: want one of %s", name, strings.Join(known, ", "))
		}
	}
	if !(c.Seconds >= 0.01 && c.Seconds <= 60) {
		return terminal.Usagef("--seconds %g: want 0.01 to 60", c.Seconds)
	}
	return terminal.InRange("--runs", int64(c.Runs), 1, 100, "runs")
}

// sandboxBench measures what the sandbox costs.
type sandboxBench struct {
	*terminal.Terminal
	flags   benchSandboxCommand
	engines []sandbox.Engine
	dir     string             // for all that it makes
	code    *sandbox.CodeCache // of guests; kernels are compiled each time, so that both children do the same
	command []string           // what a volunteer's client starts
	plain   []string           // the same without a meter
	spent   time.Duration      // CPU time of processes that were started
	result  sandboxResult
}

// notAsked is why a figure is missing that --kernel left out.
const notAsked = "not asked for"

// wants reports whether a part is to be measured; if not, its fields say so.
func (s *sandboxBench) wants(part string, fields ...string) bool {
	if len(s.flags.Kernel) == 0 || slices.Contains(s.flags.Kernel, part) {
		return true
	}
	for _, f := range fields {
		s.result.Missing[f] = notAsked
	}
	return false
}
