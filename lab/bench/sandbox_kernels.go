package bench

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/kernels"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/task"
)

// compilers are the names by which clang may be there.
var compilers = []string{"clang", "clang-19", "clang-18", "clang-17", "clang-16", "clang-15", "clang-14"}

// findCompiler returns the first of some programs that is installed, or "".
func findCompiler(names ...string) string {
	for _, name := range names {
		if _, err := exec.LookPath(name); err == nil {
			return name
		}
	}
	return ""
}

// kernels measures those that were asked for, one after the other.
func (s *sandboxBench) kernels(ctx context.Context) error {
	s.result.RewriteEach, s.result.VsNative = map[string]map[string]float64{}, map[string]map[string]float64{}
	if err := os.CopyFS(s.dir, kernels.Sources()); err != nil {
		return err
	}
	some := false
	for _, k := range kernels.All() {
		if !s.wants(k.Name) {
			continue
		}
		some = true
		program, err := s.compile(ctx, k)
		if err != nil {
			return err
		}
		if err := s.kernel(ctx, k, program); err != nil {
			return fmt.Errorf("kernel %s: %w", k.Name, err)
		}
	}
	if !some {
		s.wants("", "vs_native", "geomean", "rewrite_cost")
	}
	s.result.RewriteCost = means(s.result.RewriteEach)
	s.result.Geomean = means(s.result.VsNative)
	return nil
}

// compile makes a kernel's native program. Without a compiler there is none.
func (s *sandboxBench) compile(ctx context.Context, k kernels.Kernel) (program string, err error) {
	r := &s.result
	if r.Compiler == "" && r.Missing["vs_native"] == "" {
		r.Compiler = findCompiler(compilers...)
	}
	if r.Compiler == "" {
		why := "clang is needed to build the native programs; on Debian: apt-get install clang"
		r.Missing["vs_native"], r.Missing["geomean"] = why, why
		return "", nil
	}
	program = filepath.Join(s.dir, k.Name)
	cmd := exec.CommandContext(ctx, r.Compiler, k.Compile(s.dir, program)...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s cannot compile the kernel %s: %w: %.500s", r.Compiler, k.Name, err, out)
	}
	s.spent += figures.CPUOf(cmd)
	return program, nil
}

// way is one way to run a kernel, and the CPU times that it took.
type way struct {
	run         func(ctx context.Context, rounds uint64) (digest string, cpu time.Duration, err error)
	full, empty []float64 // seconds: with all rounds, and with none
}

// measure runs it once with and once without work.
func (w *way) measure(ctx context.Context, rounds uint64) (digest string, err error) {
	digest, full, err := w.run(ctx, rounds)
	if err != nil {
		return "", err
	}
	_, empty, err := w.run(ctx, 0)
	w.full, w.empty = append(w.full, full.Seconds()), append(w.empty, empty.Seconds())
	return digest, err
}

// over is how much longer this way computes than another one: the median of
// what each turn said, as the pace of a machine may change between turns. It
// is 0 where either computes for too short a time to be told from starting.
func (w *way) over(other *way) float64 {
	ratios := make([]float64, len(w.full))
	for i := range ratios {
		mine, others := w.full[i]-figures.Median(w.empty), other.full[i]-figures.Median(other.empty)
		if mine < figures.Median(w.empty)/4 || others < figures.Median(other.empty)/4 {
			return 0
		}
		ratios[i] = mine / others
	}
	return terminal.Round(figures.Median(ratios), 3)
}

// kernel runs one kernel in all ways, in turns.
func (s *sandboxBench) kernel(ctx context.Context, k kernels.Kernel, program string) error {
	rounds := max(1, uint64(float64(k.PerSecond)*s.flags.Seconds))
	var ways []*way
	if program != "" {
		ways = append(ways, &way{run: s.native(program)})
	}
	for _, e := range s.engines {
		metered, plain := sandbox.Runner{Command: s.command, Eager: true, Engine: e}, sandbox.Runner{Command: s.plain, Eager: true, Engine: e}
		ways = append(ways, &way{run: s.sandboxed(metered, k.Module())}, &way{run: s.sandboxed(plain, k.Module())})
	}
	if err := s.measure(ctx, rounds, ways); err != nil {
		return err
	}
	s.tell(k, rounds, ways, program != "")
	return nil
}

// measure runs a program in all ways, in turns. It must do the same in each.
func (s *sandboxBench) measure(ctx context.Context, rounds uint64, ways []*way) error {
	first := ""
	for range s.flags.Runs {
		for _, w := range ways {
			digest, err := w.measure(ctx, rounds)
			if err != nil {
				return err
			}
			if first == "" {
				first = digest
			}
			if digest != first {
				return terminal.WithExit(fmt.Errorf("the results differ between runs: %q and %q", first, digest), terminal.ExitInvalid)
			}
		}
	}
	return nil
}

// tell keeps what a kernel's ways took, and shows it.
func (s *sandboxBench) tell(k kernels.Kernel, rounds uint64, ways []*way, native bool) {
	line := fmt.Sprintf("%-9s %s", k.Name, terminal.Plural(rounds, "round"))
	var base *way
	if native {
		base, ways = ways[0], ways[1:]
		line += fmt.Sprintf("; native %.2f s", figures.Median(base.full))
	}
	for i, e := range s.engines {
		rewritten, plain := ways[2*i], ways[2*i+1]
		line += fmt.Sprintf("; %s %.2f s", e, figures.Median(rewritten.full))
		if native {
			line += s.keep(s.result.VsNative, e, k, rewritten.over(base), "native")
		}
		line += s.keep(s.result.RewriteEach, e, k, rewritten.over(plain), "unmetered")
	}
	s.Say("%s", line)
}

// tooShort is why there is no figure of something that ran.
const tooShort = "the run was too short to distinguish from startup time; increase --seconds"

// keep keeps a figure, if there is one, and returns it for people.
func (s *sandboxBench) keep(measured map[string]map[string]float64, e sandbox.Engine, k kernels.Kernel, ratio float64, than string) string {
	if ratio == 0 {
		s.result.Missing[k.Name] = tooShort
		return ""
	}
	if measured[e.String()] == nil {
		measured[e.String()] = map[string]float64{}
	}
	measured[e.String()][k.Name] = ratio
	return fmt.Sprintf(", %.2f times %s", ratio, than)
}

// native runs a program as the sandbox's child runs: when nobody else wants to.
func (s *sandboxBench) native(program string) func(context.Context, uint64) (string, time.Duration, error) {
	return func(ctx context.Context, rounds uint64) (string, time.Duration, error) {
		var out bytes.Buffer
		cmd := exec.CommandContext(ctx, program, strconv.FormatUint(rounds, 10))
		cmd.Stdout = &out
		processes.Detach(cmd)
		if err := cmd.Start(); err != nil {
			return "", 0, err
		}
		processes.Yield(cmd.Process)
		if err := cmd.Wait(); err != nil {
			return "", 0, fmt.Errorf("natively: %w", err)
		}
		s.spent += figures.CPUOf(cmd)
		return strings.TrimSpace(out.String()), figures.CPUOf(cmd), nil
	}
}

// sandboxed runs a module.
func (s *sandboxBench) sandboxed(r sandbox.Runner, module []byte) func(context.Context, uint64) (string, time.Duration, error) {
	return func(ctx context.Context, rounds uint64) (string, time.Duration, error) {
		q := Request(module, 64<<20, strconv.FormatUint(rounds, 10))
		o, err := r.Run(ctx, q, nil)
		if err == nil && (o.Exit != 0 || len(o.Contents) != 1) {
			err = fmt.Errorf("%s with %s", o.Exit, terminal.Plural(len(o.Outputs), "output"))
		}
		if err != nil {
			return "", 0, fmt.Errorf("with %s: %w", r.Engine, err)
		}
		s.spent += o.CPU
		return strings.TrimSpace(string(o.Contents[0])), o.CPU, nil
	}
}

// Request asks for a run that nothing but its memory limits.
func Request(module []byte, memory uint64, args ...string) sandbox.Request {
	return sandbox.Request{
		Module: module, Meter: wasm.MatrixMeter, Args: args,
		Limits: task.Limits{Work: task.MaxWork, Memory: memory, Output: 16 << 20, Wall: task.MaxDeadline},
	}
}

// means are the geometric means of each engine's figures.
func means(measured map[string]map[string]float64) map[string]float64 {
	all := map[string]float64{}
	for engine, list := range measured {
		if len(list) > 0 {
			all[engine] = terminal.Round(figures.Geomean(list), 3)
		}
	}
	return all
}

// RoundsFor returns how many rounds of a kernel take the time d in the sandbox on this machine, without its start.
func RoundsFor(ctx context.Context, k kernels.Kernel, d time.Duration) (uint64, error) {
	command, err := sandbox.ChildCommand()
	if err != nil {
		return 0, err
	}
	run := new(sandboxBench).sandboxed(sandbox.Runner{Command: command, Eager: true}, k.Module())
	_, start, err := run(ctx, 0)
	if err != nil {
		return 0, err
	}
	_, whole, err := run(ctx, k.PerSecond)
	return k.PerSecond*uint64(d)/uint64(max(whole-start, 5*time.Millisecond)) + 1, err
}
