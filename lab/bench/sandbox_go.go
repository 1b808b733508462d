package bench

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/kernels"
)

// goProgram compares a program in Go with itself. Go brings its own scheduler
// and collector, and one module of 2 MB: what it costs says little about other
// programs, so it is no part of the kernels' mean.
func (s *sandboxBench) goProgram(ctx context.Context) error {
	if !s.wants(partGo, "go_vs_native") {
		return nil
	}
	native, module, missing := s.buildGo(ctx)
	if missing != "" {
		s.result.Missing["go_vs_native"] = missing
		return ctx.Err()
	}
	ways := []*way{{run: s.native(native)}}
	for _, e := range s.engines {
		// Compiling it takes longer than running it, so its machine code is kept,
		// and made before anything is measured.
		w := &way{run: s.sandboxed(sandbox.Runner{Command: s.command, Eager: true, Engine: e, Code: s.code}, module)}
		if _, _, err := w.run(ctx, 0); err != nil {
			return fmt.Errorf("the Go program: %w", err)
		}
		ways = append(ways, w)
	}
	rounds := max(1, uint64(kernels.GoPerSecond*s.flags.Seconds))
	if err := s.measure(ctx, rounds, ways); err != nil {
		return fmt.Errorf("the Go program: %w", err)
	}
	s.result.GoVsNative = map[string]float64{}
	line := fmt.Sprintf("%-9s %s; native %.2f s", partGo, terminal.Plural(rounds, "round"), figures.Median(ways[0].full))
	for i, e := range s.engines {
		line += fmt.Sprintf("; %s %.2f s", e, figures.Median(ways[i+1].full))
		ratio := ways[i+1].over(ways[0])
		if ratio == 0 {
			s.result.Missing["go_vs_native"] = tooShort
			continue
		}
		s.result.GoVsNative[e.String()] = ratio
		line += fmt.Sprintf(", %.2f times native", ratio)
	}
	s.Say("%s", line)
	return nil
}

// buildGo builds the program in Go both ways, or says why it cannot.
func (s *sandboxBench) buildGo(ctx context.Context) (native string, module []byte, missing string) {
	if _, err := exec.LookPath("go"); err != nil {
		return "", nil, "the Go toolchain is not installed; see https://go.dev/dl"
	}
	source := filepath.Join(s.dir, "golang.go")
	if err := os.WriteFile(source, kernels.GoSource(), 0o600); err != nil {
		return "", nil, err.Error()
	}
	native = filepath.Join(s.dir, "golang")
	for _, target := range []struct {
		file string
		env  []string
	}{{native, nil}, {native + ".wasm", []string{"GOOS=wasip1", "GOARCH=wasm"}}} {
		cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-ldflags=-s", "-o", target.file, source)
		cmd.Dir = s.dir
		cmd.Env = append(append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=", "GOWORK=off"), target.env...)
		out, err := cmd.CombinedOutput()
		if err != nil {
			return "", nil, fmt.Sprintf("go build failed: %s: %.500s", err, bytes.TrimSpace(out))
		}
		s.spent += figures.CPUOf(cmd)
	}
	module, err := os.ReadFile(native + ".wasm")
	if err != nil {
		return "", nil, err.Error()
	}
	return native, module, ""
}
