package wasi_test

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/sandbox/wasi"
	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

func onCPU(inputs []wasi.Input) tensor.Device {
	var files []io.ReaderAt
	for _, in := range inputs {
		files = append(files, in.Reader())
	}
	return tensor.NewCPU(matrix.Supported()[0], files)
}

// tensorGuest has the inputs "known", with a digest, and "row", with 32 floats.
func tensorGuest(t *testing.T, c wasi.Config) *guest {
	t.Helper()
	c.Weights, _ = wasm.WeightsOfCalls(wasm.TensorMeter)
	c.Tensors, c.Output = 1024, 1024
	c.Inputs = []wasi.Input{{Path: "known", Digest: task.EmptyDigest}, {Path: "row", Content: make([]byte, 128)}}
	return newGuest(t, c)
}

// listOf returns the arguments for running some operations.
func (g *guest) listOf(replyBytes uint64, ops ...tensor.Op) []uint64 {
	encoded, _ := tensor.List{Ops: ops}.Bytes()
	p, _ := g.put(string(encoded))
	return []uint64{p, uint64(len(ops)), 0, 0, g.result(), replyBytes}
}

func loadRow(fd uint64) tensor.Op {
	return tensor.Op{Code: tensor.Load, Out: 1, Kind: tensor.Table, Rows: 1, Width: 32, File: uint32(fd)}
}

func TestListsThatStopAProgram(t *testing.T) {
	create := tensor.Op{Code: tensor.Create, Out: 1, Kind: tensor.Floats, Rows: 1, Width: 4}
	for says, args := range map[string]func(g *guest) []uint64{
		"outside of the program's memory": func(*guest) []uint64 { return []uint64{0, 1 << 31, 0, 0, 0, 0} },
		"3 of data":                       func(*guest) []uint64 { return []uint64{0, 0, 0, 3, 0, 0} },
		"descriptor 99, which is not":     func(g *guest) []uint64 { return g.listOf(0, loadRow(99)) },
		"descriptor 1, which is not":      func(g *guest) []uint64 { return g.listOf(0, loadRow(1)) },
		"descriptor 3, which is not":      func(g *guest) []uint64 { return g.listOf(0, loadRow(in)) },
		"descriptor 5, which is not":      func(g *guest) []uint64 { return g.listOf(0, loadRow(g.open(out, "own", 1, write))) },
		"outside of its file":             func(g *guest) []uint64 { return g.listOf(0, loadRow(g.open(in, "known", 0, read))) },
		"reads 16 bytes, but its reply has 12": func(g *guest) []uint64 {
			return g.listOf(12, create, tensor.Op{Code: tensor.Read, A: 1, Rows: 1})
		},
	} {
		g := tensorGuest(t, wasi.Config{})
		g.wantStop(task.ExitBadTensors, "tensors_v1", args(g)...)
		if got := string(g.system.Stderr(4096)); !strings.Contains(got, says) {
			t.Errorf("it says %q, want %q", got, says)
		}
	}
}

// brokenDevice fails at every list.
type brokenDevice struct{}

func (brokenDevice) Run(tensor.List, []byte) error { return io.ErrClosedPipe }

func TestWorkIsSpentBeforeADeviceRuns(t *testing.T) {
	const cost = 512 + 256 + (128+256)/8 // part of results, so it never changes
	for limit, want := range map[uint64]error{cost - 1: nil, cost: io.ErrClosedPipe} {
		g := tensorGuest(t, wasi.Config{Work: limit, Stdin: "row", NewDevice: func([]wasi.Input) tensor.Device { return brokenDevice{} }})
		_, work, err := g.pay("tensors_v1", g.listOf(0, loadRow(0))...)
		if err == nil || work != cost || !errors.Is(g.system.Failure(), want) {
			t.Errorf("with a limit of %d: %v after %d, and the failure %v", limit, err, work, g.system.Failure())
		}
	}
}

func TestOnlyKnownDigestsAreGiven(t *testing.T) {
	const badDescriptor, fault, notSupported = 8, 21, 58
	g := tensorGuest(t, wasi.Config{})
	known := g.open(in, "known", 0, read)
	g.want(0, "digest", known, g.result())
	if got := task.Digest(g.memory[g.result():]); got != task.EmptyDigest {
		t.Errorf("got %s", got)
	}
	g.want(fault, "digest", known, uint64(len(g.memory)-31))
	g.want(badDescriptor, "digest", 99, g.result())
	g.want(notSupported, "digest", g.open(in, "row", 0, read), g.result())
	g.want(notSupported, "digest", g.open(out, "own", create, write), g.result())
}

// Whatever a program passes, a list runs or stops the program.
func FuzzLists(f *testing.F) {
	ops, _ := tensor.List{Ops: []tensor.Op{loadRow(0)}}.Bytes()
	f.Add(ops, uint16(0), uint16(0))
	f.Fuzz(func(t *testing.T, ops []byte, dataBytes, replyBytes uint16) {
		g := tensorGuest(t, wasi.Config{Stdin: "row"})
		p, n := g.put(string(ops[:min(len(ops), 1<<16)]))
		number, err := g.try("tensors_v1", p, n/uint64(tensor.OpSize), 0, uint64(dataBytes), 0, uint64(replyBytes))
		if number != 0 || err != nil && !errors.As(err, new(*wasi.Stop)) || g.system.Failure() != nil {
			t.Errorf("%d, %v, %v", number, err, g.system.Failure())
		}
	})
}
