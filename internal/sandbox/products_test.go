package sandbox_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/kernels"
	"github.com/sheafgrid/sheaf/task"
)

var productCount = flag.Int("products", 500, "how many random matrix products to compute in every way")

// randomCall is one call as kernels.Replay reads it, and what that must print. A few have bad arguments.
func randomCall(seed uint64) (call, want []byte) {
	random := rand.New(rand.NewPCG(seed, 1))
	shape := [3]int{1 + random.IntN(20), 1 + random.IntN(40), 1 + random.IntN(20)}
	if random.IntN(20) == 0 { // beyond a block of the kernels
		shape[random.IntN(3)] = 1 + random.IntN(1100)
	}
	p := matrix.Sample(seed, matrix.Types[seed%3], shape[0], shape[1], shape[2])
	var image []byte
	place := func(m matrix.Matrix, size int) uint32 {
		image = append(image, make([]byte, (8-len(image)%8)%8+size*random.IntN(3))...)
		image = append(image, m.Bytes...)
		return uint32(len(image) - len(m.Bytes))
	}
	x := struct{ Type, M, N, K, A, LDA, B, LDB, C, LDC, Size uint32 }{
		Type: uint32(p.Type), M: uint32(p.M), N: uint32(p.N), K: uint32(p.K), LDA: uint32(p.A.Stride), LDB: uint32(p.B.Stride), LDC: uint32(p.C.Stride),
		A: place(p.A, p.Type.FactorSize()), B: place(p.B, p.Type.FactorSize()), C: place(p.C, p.Type.SumSize()),
	}
	x.Size = uint32(len(image))
	const fault, invalid = 21, 28
	want = append([]byte{0}, image...)
	switch random.IntN(200) {
	case 0:
		x.A, want[0] = x.A+1<<31, fault
	case 1:
		x.K, x.LDA, x.LDB, want[0] = x.K+1, x.LDA+1, 1<<32-1, fault
	case 2:
		x.C, want[0] = x.C+1, invalid
	case 3:
		x.B, x.C, want[0] = 0, 0, invalid
	case 4:
		x.LDC, want[0] = x.N-1, invalid
	case 5:
		x.M, want[0] = 1<<32-1, invalid
	case 6:
		x.N, x.A = 0, 1<<31
	default:
		matrix.Reference(p)
		copy(want[1+x.C:], p.C.Bytes)
	}
	call, _ = binary.Append(nil, binary.LittleEndian, x) // numbers cannot fail
	return append(call, image...), want
}

// multiplier is one way to run kernels.Replay. It returns what that printed, and its work; 0 where none is counted.
type multiplier struct {
	name string
	run  func(calls []byte) (printed []byte, work uint64)
}

func productRequest(module []byte, inputs ...sandbox.InputFile) sandbox.Request {
	return sandbox.Request{
		Module: module, Meter: wasm.MatrixMeter, Inputs: inputs,
		Limits: task.Limits{Work: 1e12, Memory: 64 << 20, Output: 256 << 20, Wall: 600_000},
	}
}

func inSandbox(t *testing.T, name string, r sandbox.Runner) multiplier {
	return multiplier{name, func(calls []byte) ([]byte, uint64) {
		o, err := r.Run(t.Context(), productRequest(kernels.Replay(), file("calls", string(calls))), nil)
		if err != nil || o.Exit != 0 {
			t.Fatalf("%s: %v, %v", name, o.Exit, err)
		}
		return o.Contents[0], o.Work
	}}
}

func inNode(t *testing.T) multiplier {
	dir := t.TempDir()
	program, printed := filepath.Join(dir, "replay.wasm"), filepath.Join(dir, "printed")
	return multiplier{"the browser's module", func(calls []byte) ([]byte, uint64) {
		out, err := os.Create(printed) // a pipe would take less than it is given
		if err := errors.Join(err, os.WriteFile(program, kernels.Replay(), 0o600), os.WriteFile(filepath.Join(dir, "calls"), calls, 0o600)); err != nil {
			t.Fatal(err)
		}
		defer out.Close()
		node := exec.CommandContext(t.Context(), "node", "--no-warnings", "../../internal/matrix/browser/run.mjs", program, dir)
		node.Stdout, node.Stderr = out, os.Stderr
		err = node.Run()
		b, readErr := os.ReadFile(printed)
		if err := errors.Join(err, readErr); err != nil {
			t.Fatalf("node: %v", err)
		}
		return b, 0
	}}
}

// multipliers are all ways that this machine has.
func multipliers(t *testing.T) (all []multiplier) {
	for _, e := range sandbox.Engines() {
		r := runner(t)
		r.Engine = e
		all = append(all, inSandbox(t, e.String(), r))
	}
	for _, k := range matrix.Supported() {
		r := runner(t)
		r.Kernels = k.Name
		all = append(all, inSandbox(t, k.Name, r))
	}
	if *arm64 && runtime.GOARCH != "arm64" {
		r := emulated(t)
		for _, r.Kernels = range []string{"neon-dotprod", "neon", "plain"} {
			all = append(all, inSandbox(t, "arm64 "+r.Kernels, r))
		}
	}
	if r, ok := inBrowser(t); ok {
		all = append(all, inSandbox(t, "a browser", r))
	}
	if exec.Command("node", "-e", "require('node:wasi').WASI.prototype.getImportObject.name").Run() == nil {
		all = append(all, inNode(t))
	} else if *long {
		t.Fatal("the browser's module needs Node.js 18.17 or later")
	}
	return all
}

func TestProductsHaveTheSameBytesEverywhere(t *testing.T) {
	const batch = 5000
	all, names := multipliers(t), []string{}
	for first := 0; first < *productCount; first += batch {
		var calls []byte
		var wants [][]byte
		for seed := first; seed < min(first+batch, *productCount); seed++ {
			call, want := randomCall(uint64(seed))
			calls, wants = append(calls, call...), append(wants, want)
		}
		wantWork := uint64(0)
		for _, m := range all {
			printed, work := m.run(calls)
			for i, want := range wants {
				var same bool
				if printed, same = bytes.CutPrefix(printed, want); !same {
					t.Fatalf("%s differs from the reference at the product of seed %d", m.name, first+i)
				}
			}
			if wantWork == 0 {
				wantWork = work
			}
			if work != 0 && work != wantWork {
				t.Errorf("%s counts %d instructions, %s %d", m.name, work, all[0].name, wantWork)
			}
		}
	}
	for _, m := range all {
		names = append(names, m.name)
	}
	t.Logf("%d products are equal to the reference on: %s", *productCount, strings.Join(names, ", "))
}

func TestTheFirstMeterRefusesProducts(t *testing.T) {
	q := productRequest(kernels.Replay())
	q.Meter = wasm.BaseMeter
	if _, err := runner(t).Run(t.Context(), q, nil); !errors.Is(err, sandbox.ErrBadProgram) || !strings.Contains(err.Error(), "version 2") {
		t.Errorf("%v, want a refusal that names version 2", err)
	}
}

func TestGoProgramsMultiplyAsNatively(t *testing.T) {
	if !*long {
		t.Skip("it compiles Go's library for WebAssembly: run it with -args -long")
	}
	const source = "../../task/matmul/testdata/program"
	path := filepath.Join(t.TempDir(), "program.wasm")
	build := exec.CommandContext(t.Context(), "go", "build", "-o", path, source)
	build.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm", "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	want, err := exec.CommandContext(t.Context(), "go", "run", source).Output()
	module, readErr := os.ReadFile(path)
	if err := errors.Join(err, readErr); err != nil {
		t.Fatal(err)
	}
	if o := sameOn(t, compilers(), productRequest(module)); o.Exit != 0 || !bytes.Equal(o.Contents[0], want) {
		t.Errorf("%v with %q, natively %q", o.Exit, o.Contents, want)
	}
}
