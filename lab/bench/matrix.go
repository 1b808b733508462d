package bench

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/kernels"
)

type benchMatrixCommand struct {
	Sizes    []int   `help:"Matrix sizes (rows and columns), in multiples of 16." default:"256,1024" placeholder:"N"`
	Runs     int     `help:"Number of runs per implementation, interleaved; the median is reported." default:"5"`
	Seconds  float64 `help:"Approximate duration of each measurement, in seconds." default:"0.25"`
	Engine   string  `help:"Engine for WebAssembly: ${engines}. Default: the first." placeholder:"NAME"`
	OpenBLAS string  `help:"The OpenBLAS library to compare with." name:"openblas" default:"libopenblas.so.0" placeholder:"FILE"`
}

// Help is printed below the flags.
func (*benchMatrixCommand) Help() string {
	return `Example:

    sheaf bench matrix --sizes 1024 --json

A task multiplies int8, float32 and float64 matrices with every kernel that this CPU supports. The baselines are a fast loop in plain WebAssembly and OpenBLAS on one core, if OpenBLAS and a C compiler are installed. The avx2 kernels are also compared with OpenBLAS restricted to AVX2. Takes one to two minutes. Exit code 1 if two implementations give different results.`
}

// matrixResult is the last line of --json.
type matrixResult struct {
	OK       bool              `json:"ok"`
	Engine   string            `json:"engine"`
	Kernels  string            `json:"kernels"`            // that tasks use here
	OpenBLAS string            `json:"openblas,omitempty"` // its version and kernels
	Products []matrixFigures   `json:"products"`
	Missing  map[string]string `json:"missing,omitempty"` // what was not measured, and why
}

// matrixFigures are those of one type and size. Ratios are medians of each turn's.
type matrixFigures struct {
	Type       string             `json:"type"`
	Size       int                `json:"size"`
	Speeds     map[string]float64 `json:"gop_s"`                 // by way
	VsLoop     float64            `json:"vs_loop,omitempty"`     // the speed of Kernels; the loop's is 1
	VsOpenBLAS float64            `json:"vs_openblas,omitempty"` // likewise

	AVX2VsOpenBLAS float64 `json:"avx2_vs_openblas,omitempty"` // with both restricted to AVX2
}

// The ways that are no kernels.
const (
	loopWay     = "WebAssembly loop"
	blasWay     = "OpenBLAS"
	blasAVX2Way = "OpenBLAS with AVX2"
)

// productWay is one way to run kernels.Products.
type productWay struct {
	name  string
	types []matrix.Type

	// run takes the program's arguments but the first, and returns what it printed and how long it took.
	run func(ctx context.Context, args ...string) (string, time.Duration, error)
}

type matrixBench struct {
	*terminal.Terminal
	flags  *benchMatrixCommand
	ways   []productWay
	result matrixResult
}

// Run measures.
func (c *benchMatrixCommand) Run(a *terminal.Terminal) error {
	if err := c.check(); err != nil {
		return err
	}
	engine, err := sandbox.ParseEngine(cmp.Or(c.Engine, sandbox.Engines()[0].String()))
	if err != nil {
		return terminal.Usagef("--engine: %w", err)
	}
	command, err := sandbox.ChildCommand()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "sheaf-matrix-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	runner := sandbox.Runner{Command: command, Eager: true, Engine: engine, Code: sandbox.NewCodeCache(filepath.Join(dir, "code"), 1<<30)}
	used, err := runner.MatrixKernels()
	if err != nil {
		return terminal.Usagef("%s: %w", sandbox.KernelsVariable, err)
	}
	b := &matrixBench{Terminal: a, flags: c, result: matrixResult{OK: true, Engine: engine.String(), Kernels: used.Name, Missing: map[string]string{}}}
	b.addProcessor(runner)
	b.addOpenBLAS(a.Context, dir)
	for _, t := range matrix.Types {
		for _, n := range c.Sizes {
			b.Say("Multiplying %s matrices of %d by %d.", t, n, n)
			if err := b.measure(a.Context, t, n); err != nil {
				return err
			}
		}
	}
	b.report()
	return nil
}

func (c *benchMatrixCommand) check() error {
	for _, n := range c.Sizes {
		if n < 16 || n > 4096 || n%16 != 0 {
			return terminal.Usagef("--sizes: %d is not a multiple of 16 from 16 to 4096", n)
		}
	}
	if !(c.Seconds >= 0.01 && c.Seconds <= 2) { // longer, and sums of float32 are no longer exact
		return terminal.Usagef("--seconds: want 0.01 to 2, got %v", c.Seconds)
	}
	return terminal.InRange("--runs", int64(c.Runs), 1, 100, "runs")
}

// wayIndex is the position of a way in each turn, or -1.
func (b *matrixBench) wayIndex(name string) int {
	return slices.IndexFunc(b.ways, func(w productWay) bool { return w.name == name })
}

func (b *matrixBench) addProcessor(r sandbox.Runner) {
	for _, k := range matrix.Supported() {
		r.Kernels = k.Name
		b.ways = append(b.ways, productWay{name: k.Name, types: matrix.Types[:], run: inTask(r, "sheaf")})
	}
	b.ways = append(b.ways, productWay{name: loopWay, types: matrix.Types[:], run: inTask(r, "loop")})
}

// inTask runs the program in the sandbox, and tells its processor time.
func inTask(r sandbox.Runner, how string) func(context.Context, ...string) (string, time.Duration, error) {
	module := kernels.Products()
	return func(ctx context.Context, args ...string) (string, time.Duration, error) {
		o, err := r.Run(ctx, Request(module, 1<<30, append([]string{how}, args...)...), nil)
		if err == nil && (o.Exit != 0 || len(o.Contents) != 1) {
			err = fmt.Errorf("the task ended with %s", o.Exit)
		}
		if err != nil {
			return "", 0, err
		}
		return string(o.Contents[0]), o.CPU, nil
	}
}

// trial is a way at one type and size.
type trial struct {
	productWay
	args   []string
	rounds int
	start  time.Duration // that a run takes without a round
	speeds []float64     // by turn
}

// take runs some rounds, and returns the sum of one product and the time of all.
func (t *trial) take(ctx context.Context, rounds int) (sum float64, took time.Duration, err error) {
	printed, took, err := t.run(ctx, append(t.args, strconv.Itoa(rounds))...)
	if err == nil {
		_, err = fmt.Sscan(printed, &sum)
	}
	if err != nil {
		return 0, 0, fmt.Errorf("%s: %w", t.name, cmp.Or(ctx.Err(), err))
	}
	return sum / float64(max(rounds, 1)), max(took-t.start, time.Microsecond), nil
}

// calibrate finds how long starting takes, and how many rounds take the given time.
func (t *trial) calibrate(ctx context.Context, length time.Duration) error {
	var starts []float64
	for range 3 {
		_, took, err := t.take(ctx, 0)
		if err != nil {
			return err
		}
		starts = append(starts, float64(took))
	}
	t.start = time.Duration(figures.Median(starts))
	for rounds := 1; ; rounds *= 4 {
		_, took, err := t.take(ctx, rounds)
		if err != nil || took > max(length/5, t.start/2) {
			t.rounds = max(1, int(float64(rounds)*length.Seconds()/took.Seconds()))
			return err
		}
	}
}

// measure runs all ways in turns.
func (b *matrixBench) measure(ctx context.Context, typ matrix.Type, n int) error {
	var trials []*trial
	for _, w := range b.ways {
		if t := (&trial{productWay: w, args: []string{typ.String(), strconv.Itoa(n)}}); slices.Contains(w.types, typ) {
			if err := t.calibrate(ctx, time.Duration(b.flags.Seconds*float64(time.Second))); err != nil {
				return err
			}
			trials = append(trials, t)
		}
	}
	first := 0.0
	for range b.flags.Runs {
		for _, t := range trials {
			sum, took, err := t.take(ctx, t.rounds)
			if err != nil {
				return err
			}
			if first = cmp.Or(first, sum); sum != first {
				return terminal.WithExit(fmt.Errorf("%s gives the sum %v, and %s gives %v", t.name, sum, trials[0].name, first), terminal.ExitInvalid)
			}
			t.speeds = append(t.speeds, 2*float64(n)*float64(n)*float64(n)*float64(t.rounds)/float64(took))
		}
	}
	measured, speeds := matrixFigures{Type: typ.String(), Size: n, Speeds: map[string]float64{}}, map[string][]float64{}
	for _, t := range trials {
		measured.Speeds[t.name] = terminal.Round(figures.Median(t.speeds), 1)
		speeds[t.name] = t.speeds
	}
	measured.VsLoop = medianRatio(speeds[b.result.Kernels], speeds[loopWay])
	measured.VsOpenBLAS = medianRatio(speeds[b.result.Kernels], speeds[blasWay])
	measured.AVX2VsOpenBLAS = medianRatio(speeds[avx2Kernels], speeds[blasAVX2Way])
	b.result.Products = append(b.result.Products, measured)
	return nil
}

// medianRatio is 0 without divisors.
func medianRatio(dividends, divisors []float64) float64 {
	if len(divisors) == 0 {
		return 0
	}
	ratios := make([]float64, len(divisors))
	for i := range ratios {
		ratios[i] = dividends[i] / divisors[i]
	}
	return terminal.Round(figures.Median(ratios), 2)
}
