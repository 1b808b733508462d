package sandbox_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

const rowBytes = 4096 // in testdata/tensors.c

// model has some rows of floats, and ends with 1.5.
func model(rows int) []byte {
	return binary.LittleEndian.AppendUint32(make([]byte, rows*rowBytes-4), math.Float32bits(1.5))
}

func tensorRequest(t *testing.T, in sandbox.InputFile, room uint64, args string) sandbox.Request {
	q := request(t, strings.Fields("/in/model "+args)...)
	q.Module = module(t, "tensors")
	q.Meter = wasm.TensorMeter
	q.Limits.Memory = 32 << 20
	q.Limits.Tensors = room
	q.Inputs = append(q.Inputs, in)
	return q
}

func TestTensorsGiveOneOutcome(t *testing.T) {
	content := model(2000)
	line := fmt.Sprintf("%s 0 9000000 1.5\n", task.Sum(content))
	pieced := inPieces("model", content, new([]int64))
	pieced.Digest = task.Sum(content)
	var works []uint64
	for _, in := range []sandbox.InputFile{file("model", string(content)), pieced} {
		o := sameOn(t, sandbox.Engines(), tensorRequest(t, in, 9e6, "2000 2 1"))
		if o.Exit != 0 || string(o.Contents[0]) != line+line {
			t.Fatalf("%v with %q, want twice %q", o.Exit, o.Contents, line)
		}
		works = append(works, o.Work)
	}
	if works[0] != works[1] {
		t.Errorf("the work depends on how the input arrives: %d", works)
	}
}

func TestTensorsStopAProgram(t *testing.T) {
	for _, c := range []struct {
		room uint64
		args string
		want task.Exit
		says string
	}{
		{0, "1 1 1", task.ExitTensorLimit, "memory limit"},
		{2 * rowBytes, "2 1 1", task.ExitTensorLimit, "memory limit"},
		{1 << 20, "3 1 1", task.ExitBadTensors, "outside of its file"},
	} {
		o := sameOn(t, compilers(), tensorRequest(t, file("model", string(model(2))), c.room, c.args))
		if o.Exit != c.want || !strings.Contains(o.Diagnostic, c.says) {
			t.Errorf("%+v: %v, with %q", c, o.Exit, o.Diagnostic)
		}
	}
}

func TestOnlyTheirMetersHaveTensors(t *testing.T) {
	q := tensorRequest(t, file("model", string(model(1))), 1<<20, "1 1 1")
	q.Meter = wasm.MatrixMeter
	if _, err := runner(t).Run(t.Context(), q, nil); !errors.Is(err, sandbox.ErrBadRequest) {
		t.Errorf("a limit on tensors with an older meter: %v", err)
	}
	q.Limits.Tensors = 0
	if _, err := runner(t).Run(t.Context(), q, nil); !errors.Is(err, sandbox.ErrBadProgram) || !strings.Contains(err.Error(), "version 10") {
		t.Errorf("%v, want a refusal that names version 10", err)
	}
}

// The program loads the end of a huge file four times, and leaves 1 GiB of lists behind. A child that kept its
// pieces, its old tensors or its garbage would need several times the memory.
func TestLargeInputsPassThrough(t *testing.T) {
	const size, loaded = 70 << 30, 128 << 20
	end := model(task.PieceSize / rowBytes)
	onEach(t, "70 GiB", func(t *testing.T, r sandbox.Runner) {
		asked := 0
		in := sandbox.InputFile{Path: "model", Size: size, Piece: func(_ context.Context, _ int64, b []byte) error {
			asked++
			copy(b, end)
			return nil
		}}
		q := tensorRequest(t, in, loaded+1<<20, fmt.Sprint(loaded/rowBytes, " 4 16"))
		before, err := r.Run(t.Context(), request(t), nil) // on Linux, a child's peak is at least its parent's size
		if err != nil {
			t.Fatal(err)
		}
		o, err := r.Run(t.Context(), q, nil)
		if err != nil || o.Exit != 0 || strings.Count(string(o.Contents[0]), " 58 135266304 1.5\n") != 4 {
			t.Fatalf("%v with %q: %v", o.Exit, o.Contents, err)
		}
		if asked != 4*loaded/task.PieceSize {
			t.Errorf("%d pieces were requested", asked)
		}
		t.Logf("the child held %d MiB, and another one %d MiB", o.Resident>>20, before.Resident>>20)
		if child.DetectorMemory == 0 && o.Resident > before.Resident+loaded+160<<20 {
			t.Errorf("the child held %d MiB", o.Resident>>20)
		}
	})
}
