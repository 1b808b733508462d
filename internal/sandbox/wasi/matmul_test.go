package wasi_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/sandbox/wasi"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

func multiplyingGuest(t *testing.T, work uint64, multiply func(matrix.Product)) *guest {
	t.Helper()
	weights, err := wasm.WeightsOfCalls(wasm.MatrixMeter)
	if err != nil {
		t.Fatal(err)
	}
	return newGuest(t, wasi.Config{Work: work, Weights: weights, Multiply: multiply})
}

// Error numbers and work are part of results: they never change.
func TestWhatProductsAnswerAndCost(t *testing.T) {
	const fault, invalid, end, call, tile = 21, 28, 256 << 10, 512, 8 * 32
	for name, c := range map[string]struct {
		function string
		args     [9]uint64 // m n k a lda b ldb c ldc
		number   wasi.Errno
		work     uint64
	}{
		"one tile of int8":           {"i8", [9]uint64{8, 32, 16, 1, 16, 1025, 32, 4096, 32}, 0, call + tile + tile},
		"one tile of f32":            {"f32", [9]uint64{8, 32, 16, 0, 16, 1024, 32, 4096, 32}, 0, call + tile + 2*tile},
		"one tile of f64":            {"f64", [9]uint64{8, 32, 16, 0, 16, 1024, 32, 8192, 32}, 0, call + tile + 4*tile},
		"rows and columns round up":  {"i8", [9]uint64{9, 33, 1, 0, 1, 16, 33, 64, 33}, 0, call + 4*tile + 4*tile/16},
		"nothing to do, no pointers": {"f32", [9]uint64{5, 5, 0, 1<<32 - 1, 0, 1, 0, 3, 0}, 0, call},
		"A is B":                     {"f32", [9]uint64{1, 1, 1, 0, 1, 0, 1, 4, 1}, 0, call + tile + tile/8},
		"C ends with the memory":     {"f32", [9]uint64{1, 1, 1, 0, 1, 0, 1, end - 4, 1}, 0, call + tile + tile/8},
		"C is behind it":             {"f32", [9]uint64{1, 2, 1, 0, 1, 0, 2, end - 4, 2}, fault, call + tile + tile/8},
		"a stride that wraps":        {"f32", [9]uint64{2, 1, 1, 0, 1 << 30, 0, 1, 8, 1}, fault, call + tile + tile/8},
		"a short stride":             {"f32", [9]uint64{1, 1, 2, 0, 1, 0, 1, 64, 1}, invalid, call},
		"C is not aligned":           {"i8", [9]uint64{1, 1, 1, 0, 1, 0, 1, 6, 1}, invalid, call + tile + tile/16},
		"A is checked before B":      {"f64", [9]uint64{1, 1, 1, end, 1, 4, 1, 64, 1}, fault, call + tile + tile/4},
		"C lies between rows of A":   {"f32", [9]uint64{2, 1, 1, 0, 2, 64, 1, 4, 2}, invalid, call + tile + tile/8},
		"the largest product":        {"i8", [9]uint64{4096, 4096, 4096, 0, 4096, 0, 4096, 0, 4096}, fault, call + 1<<24 + 1<<32},
		"a larger one":               {"i8", [9]uint64{4096, 4096, 4097, 0, 4097, 0, 4096, 0, 4096}, invalid, call},
		"sizes that overflow":        {"i8", [9]uint64{1<<32 - 1, 1<<32 - 1, 1, 0, 1, 0, 1<<32 - 1, 0, 1<<32 - 1}, invalid, call},
	} {
		number, work, err := multiplyingGuest(t, 0, matrix.Reference).pay("matmul_"+c.function, c.args[:]...)
		if err != nil || number != c.number || work != c.work {
			t.Errorf("%s: number %d, work %d, %v; want %d and %d", name, number, work, err, c.number, c.work)
		}
	}
}

func TestTheLimitOnWorkComesBeforeAProduct(t *testing.T) {
	g := multiplyingGuest(t, 1023, func(matrix.Product) { t.Error("it was computed") })
	g.wantStop(task.ExitWorkLimit, "matmul_i8", 8, 32, 16, 0, 16, 1024, 32, 4096, 32)
}

// Whatever a program passes, all kernels leave the whole memory as the reference does, and a refusal leaves it alone.
func FuzzProducts(f *testing.F) {
	f.Add(uint8(0), uint32(9), uint32(33), uint32(5), uint32(1), uint32(7), uint32(999), uint32(40), uint32(4096), uint32(33))
	f.Add(uint8(1), uint32(8), uint32(32), uint32(4), uint32(0), uint32(4), uint32(0), uint32(32), uint32(255<<10), uint32(32))
	f.Add(uint8(2), uint32(3), uint32(3), uint32(300), uint32(8), uint32(1<<29), uint32(0), uint32(3), uint32(1<<32-8), uint32(3))
	before := make([]byte, 256<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(before)
	var processors []*matrix.Processor
	for _, k := range matrix.Supported() {
		processors = append(processors, matrix.NewProcessor(k))
	}
	f.Fuzz(func(t *testing.T, typ uint8, m, n, k, a, lda, b, ldb, c, ldc uint32) {
		call := func(multiply func(matrix.Product)) (wasi.Errno, []byte) {
			g := multiplyingGuest(t, 0, multiply)
			g.memory = slices.Clone(before)
			return g.call("matmul_"+matrix.Types[typ%3].String(),
				uint64(m), uint64(n), uint64(k), uint64(a), uint64(lda), uint64(b), uint64(ldb), uint64(c), uint64(ldc)), g.memory
		}
		number, want := call(matrix.Reference)
		if number != 0 && !bytes.Equal(want, before) {
			t.Fatalf("it answers %d, and has changed the memory", number)
		}
		for i, p := range processors {
			if _, got := call(p.Multiply); !bytes.Equal(got, want) {
				t.Errorf("%s differs from the reference", matrix.Supported()[i].Name)
			}
		}
	})
}
