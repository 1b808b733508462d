package bench

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/kernels"
)

// guest asks for a run of kernels.Guest that holds some MiB of memory.
func guest(what string, holds uint64) sandbox.Request {
	return Request(kernels.Guest(), (holds+16)<<20, what, strconv.FormatUint(holds, 10))
}

// run runs a guest to its end with the first engine. Its machine code is kept.
func (s *sandboxBench) run(ctx context.Context, q sandbox.Request, onProgress func(sandbox.Progress)) (sandbox.Outcome, error) {
	o, err := sandbox.Runner{Command: s.command, Eager: true, Engine: s.engines[0], Code: s.code}.Run(ctx, q, onProgress)
	s.spent += o.CPU
	if err == nil && o.Exit != 0 {
		err = fmt.Errorf("%s: %s", o.Exit, o.Diagnostic)
	}
	return o, err
}

// starts is how often a program is started; the median counts. The first time,
// which may have to compile it, does not.
const starts = 15

func (s *sandboxBench) start(ctx context.Context) error {
	if !s.wants(partStart, "start_ms") {
		return nil
	}
	var took, cpu []float64 // ms
	for i := range starts + 1 {
		began := time.Now()
		o, err := s.run(ctx, guest("end", 0), nil)
		if err != nil {
			return fmt.Errorf("starting a program: %w", err)
		}
		if i > 0 {
			took, cpu = append(took, figures.Millis(time.Since(began))), append(cpu, figures.Millis(o.CPU))
		}
	}
	s.result.Start = figures.Optional(figures.Median(took))
	s.result.StartCPU = figures.Optional(figures.Median(cpu))
	s.Say("start     %.1f ms, including %.1f ms of CPU time in the sandbox process", figures.Median(took), figures.Median(cpu))
	return nil
}

// heldMemory is what a program holds whose process is weighed, in MiB.
const heldMemory = 512

func (s *sandboxBench) memory(ctx context.Context) error {
	if !s.wants(partMemory, "memory_ratio") {
		return nil
	}
	o, err := s.run(ctx, guest("end", heldMemory), nil)
	if err != nil {
		return fmt.Errorf("holding %d MiB: %w", heldMemory, err)
	}
	if o.Resident == 0 {
		s.result.Missing["memory_ratio"] = "this system does not report the memory use of a process"
		return nil
	}
	s.result.Memory = figures.Optional(float64(o.Resident) / (heldMemory << 20))
	s.Say("memory    %s for a program that holds %d MiB", quantity.BytesText(int64(o.Resident)), heldMemory)
	return nil
}

// hostile are programs that do not want to end, and what they hold in MiB.
var hostile = []struct {
	what  string
	holds uint64
}{{"compute", 16}, {"call", 16}, {"nest", 16}, {"write", 16}, {"compute", heldMemory}}

func (s *sandboxBench) kill(ctx context.Context) error {
	if !s.wants(partKill, "kill_ms") {
		return nil
	}
	worst := time.Duration(0)
	for _, h := range hostile {
		took, err := s.killOne(ctx, guest(h.what, h.holds), h.holds)
		if err != nil {
			return fmt.Errorf("killing a program (%s): %w", h.what, err)
		}
		s.Say("kill      %s: %s, with %d MiB", quantity.DurationText(took), h.what, h.holds)
		worst = max(worst, took)
	}
	s.result.Kill = figures.Optional(figures.Millis(worst))
	return nil
}

// killOne is the time from the order to the end of the process.
func (s *sandboxBench) killOne(ctx context.Context, q sandbox.Request, holds uint64) (time.Duration, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var ordered time.Time
	_, err := s.run(ctx, q, func(p sandbox.Progress) {
		// Filling memory counts an instruction for 8 bytes.
		if ordered.IsZero() && p.Work > holds<<20/8 {
			s.spent += p.CPU
			ordered = time.Now()
			cancel()
		}
	})
	if ordered.IsZero() || !errors.Is(err, context.Canceled) {
		return 0, fmt.Errorf("the program exited before it could be killed: %w", err)
	}
	return time.Since(ordered), nil
}

// checkpoints is how often a state is kept; the median counts.
const checkpoints = 5

func (s *sandboxBench) checkpoint(ctx context.Context) error {
	if !s.wants(partState, "checkpoint_ms") {
		return nil
	}
	var took []float64 // ms
	for i := range checkpoints {
		one, err := s.checkpointOne(ctx, filepath.Join(s.dir, fmt.Sprintf("checkpoint-%d", i)))
		if err != nil {
			return fmt.Errorf("saving a checkpoint: %w", err)
		}
		took = append(took, figures.Millis(one))
	}
	s.result.Checkpoint = figures.Optional(figures.Median(took))
	s.Say("checkpoint %.1f ms", figures.Median(took))
	return nil
}

// checkpointOne is the time from the first bytes of a state to the moment when
// all of it is safe in the file path.
func (s *sandboxBench) checkpointOne(ctx context.Context, path string) (time.Duration, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var began time.Time
	took := time.Duration(0)
	q := Request(kernels.State(), 80<<20)
	q.Checkpoint = &sandbox.Checkpoint{
		Path: path, Every: 100 * time.Millisecond,
		Room: func(int64) bool {
			if began.IsZero() {
				began = time.Now()
			}
			return true
		},
		Kept: func() {
			if took == 0 {
				took = time.Since(began)
			}
			cancel()
		},
	}
	if _, err := s.run(ctx, q, nil); took == 0 {
		return 0, fmt.Errorf("no checkpoint was written: %w", err)
	}
	return took, nil
}
