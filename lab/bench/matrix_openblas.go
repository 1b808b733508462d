package bench

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/kernels"
)

const avx2Kernels = "avx2"

// addOpenBLAS compiles the same program natively, and tries it. Each variant of OpenBLAS takes its turn just before
// the kernels that it is compared with, so that both meet the same load.
func (b *matrixBench) addOpenBLAS(ctx context.Context, dir string) {
	program := filepath.Join(dir, "products")
	compiler := findCompiler(append([]string{"cc"}, compilers...)...)
	err := os.CopyFS(dir, kernels.Sources())
	if err == nil {
		err = exec.CommandContext(ctx, cmp.Or(compiler, "cc"), "-O2", "-o", program, program+".c", "-ldl").Run()
	}
	fastest := b.openBLAS(blasWay, program)
	if err == nil {
		b.result.OpenBLAS, err = openBLASConfig(ctx, fastest)
	}
	if err != nil {
		b.result.Missing[blasWay] = fmt.Sprintf("%v. On Debian: apt-get install gcc libopenblas0", err)
		return
	}
	b.ways = slices.Insert(b.ways, b.wayIndex(b.result.Kernels), fastest)
	b.addAVX2Baseline(ctx, b.openBLAS(blasAVX2Way, program, "OPENBLAS_CORETYPE=Haswell"))
}

// addAVX2Baseline adds w only if it really uses AVX2: a library built for one CPU ignores OPENBLAS_CORETYPE.
func (b *matrixBench) addAVX2Baseline(ctx context.Context, w productWay) {
	at := b.wayIndex(avx2Kernels)
	if at < 0 {
		return
	}
	config, err := openBLASConfig(ctx, w)
	words := strings.Fields(strings.ToLower(config))
	switch {
	case err != nil:
		b.result.Missing[w.name] = err.Error()
	case slices.Contains(words, "haswell"), slices.Contains(words, "zen"):
		b.ways = slices.Insert(b.ways, at, w)
	default:
		b.result.Missing[w.name] = "this library cannot switch to AVX2; pass one built with DYNAMIC_ARCH to --openblas"
	}
}

// openBLAS runs the native program on one thread. It inherits no environment variables, which could slow it down.
func (b *matrixBench) openBLAS(name, program string, env ...string) productWay {
	run := func(ctx context.Context, args ...string) (string, time.Duration, error) {
		cmd := exec.CommandContext(ctx, program, append([]string{b.flags.OpenBLAS}, args...)...)
		cmd.Env = append([]string{"OMP_NUM_THREADS=1"}, env...)
		out, err := cmd.CombinedOutput()
		if err != nil {
			return "", 0, fmt.Errorf("%w: %s", err, bytes.TrimSpace(out))
		}
		return string(out), figures.CPUOf(cmd), nil
	}
	return productWay{name: name, types: []matrix.Type{matrix.Float32, matrix.Float64}, run: run}
}

// openBLASConfig returns the library's version and the kernels that it chose.
func openBLASConfig(ctx context.Context, w productWay) (string, error) {
	printed, _, err := w.run(ctx, "f32", "16", "0")
	_, config, _ := strings.Cut(strings.TrimSpace(printed), "\n")
	return config, err
}
