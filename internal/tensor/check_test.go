package tensor_test

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/internal/tensor/sample"
)

var small = sample.Sample{Seed: 1, Rows: 3, Vocabulary: 9, Hidden: 256, Head: 32, Heads: 1, Sharing: 2, Format: tensor.Q80}

func TestInvalidListsAreRefused(t *testing.T) {
	for name, c := range map[string]struct {
		code   tensor.Code // the first operation of this kind is changed
		change func(op *tensor.Op, data []uint32)
		says   string
	}{
		"unknown code":       {tensor.Add, func(op *tensor.Op, _ []uint32) { op.Code = 99 }, "do not fit"},
		"no rows":            {tensor.Add, func(op *tensor.Op, _ []uint32) { op.Rows = 0 }, "0 rows"},
		"too many rows":      {tensor.Add, func(op *tensor.Op, _ []uint32) { op.Rows++ }, "do not fit"},
		"unknown tensor":     {tensor.Add, func(op *tensor.Op, _ []uint32) { op.C = math.MaxUint32 }, "does not exist"},
		"missing tensor":     {tensor.Add, func(op *tensor.Op, _ []uint32) { op.B = 0 }, "do not fit"},
		"in place":           {tensor.Add, func(op *tensor.Op, _ []uint32) { op.Out = op.A }, "that it reads"},
		"writing to weights": {tensor.Write, func(op *tensor.Op, _ []uint32) { op.Out = 1 }, "do not fit"},
		"rows past the end":  {tensor.Read, func(op *tensor.Op, _ []uint32) { op.First = math.MaxUint32 }, "do not fit"},
		"columns past it":    {tensor.Copy, func(op *tensor.Op, _ []uint32) { op.First = 48 }, "do not fit"},
		"data past it":       {tensor.Write, func(op *tensor.Op, _ []uint32) { op.Offset = math.MaxUint64 }, "its data"},
		"index past it":      {tensor.Pick, func(op *tensor.Op, data []uint32) { data[op.Offset+1] = 9 }, "its data"},
		"one cell twice":     {tensor.Store, func(op *tensor.Op, data []uint32) { data[op.Offset+1] = data[op.Offset] }, "its data"},
		"cell past the end":  {tensor.Store, func(op *tensor.Op, data []uint32) { data[op.Offset+2] = 2 * tensor.Block }, "its data"},
		"empty span":         {tensor.Attend, func(op *tensor.Op, data []uint32) { data[op.Offset] = data[op.Offset+1] }, "its data"},
		"span past the end":  {tensor.Attend, func(op *tensor.Op, data []uint32) { data[op.Offset+1] = 2*tensor.Block + 1 }, "its data"},
		"scale is NaN":       {tensor.Attend, func(op *tensor.Op, _ []uint32) { op.Number = float32(math.NaN()) }, "do not fit"},
		"no epsilon":         {tensor.Normalize, func(op *tensor.Op, _ []uint32) { op.Number = 0 }, "do not fit"},
		"odd distance":       {tensor.Turn, func(op *tensor.Op, _ []uint32) { op.Mode = 12 }, "do not fit"},
		"skipped handle":     {tensor.Create, func(op *tensor.Op, _ []uint32) { op.Out++ }, "expected 2"},
		"empty weights":      {tensor.Create, func(op *tensor.Op, _ []uint32) { op.Kind = tensor.Weights }, "cannot make"},
		"huge tensor":        {tensor.Create, func(op *tensor.Op, _ []uint32) { op.Rows = math.MaxUint32 }, "cannot make"},
		"unknown format":     {tensor.Load, func(op *tensor.Op, _ []uint32) { op.Format = 3 }, "cannot make"},
		"unknown file":       {tensor.Load, func(op *tensor.Op, _ []uint32) { op.File = 1 }, "outside of its file"},
		"past the file":      {tensor.Load, func(op *tensor.Op, _ []uint32) { op.Offset = math.MaxUint64 - 5 }, "outside of its file"},
	} {
		b := small.Build()
		c.change(&b.Ops[slices.IndexFunc(b.Ops, func(op tensor.Op) bool { return op.Code == c.code })], b.Data)
		_, err := tensor.NewChecker(sample.Room, []int64{int64(len(b.File))}).Check(b.List)
		if !errors.Is(err, tensor.ErrInvalid) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestARunIsNeverMuchLongerThanOneOfItsSpans(t *testing.T) {
	spans := []tensor.Span{{End: 1 << 17}, {First: 5, End: 6}, {End: 6}, {End: 70}, {End: 200}, {First: 256, End: 257}, {First: 256, End: 258}}
	want := []tensor.Run{{Rows: 1, Cells: spans[0]}, {First: 1, Rows: 3, Cells: spans[3]}, {First: 4, Rows: 1, Cells: spans[4]}, {First: 5, Rows: 2, Cells: spans[6]}}
	if got := slices.Collect(tensor.Runs(spans, 64)); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// These figures are part of the meter's version.
func TestMemoryAndWorkNeverChange(t *testing.T) {
	const room, work = 50604, 169257
	b := small.Build()
	files := []int64{int64(len(b.File))}
	if cost, err := tensor.NewChecker(room, files).Check(b.List); err != nil || cost.Work != work {
		t.Errorf("%+v: %v", cost, err)
	}
	if _, err := tensor.NewChecker(room-1, files).Check(b.List); !errors.Is(err, tensor.ErrMemory) {
		t.Error(err)
	}
}

// Whatever the Checker accepts must run, and give the same bits with all kernels. The plain ones check their bounds.
func FuzzList(f *testing.F) {
	for _, s := range []sample.Sample{small, {Seed: 2, Rows: 1, Vocabulary: 5, Hidden: 256, Head: 128, Heads: 1, Sharing: 2, Format: tensor.Q6K, Wild: true}} {
		b := s.Build()
		ops, data := b.Bytes()
		f.Add(ops, data, b.File)
	}
	f.Fuzz(func(t *testing.T, ops, data, file []byte) {
		l, err := tensor.Decode(ops, data)
		if err != nil {
			return
		}
		cost, err := tensor.NewChecker(sample.Room, []int64{int64(len(file))}).Check(l)
		if err != nil || cost.Work > 1e9 {
			return
		}
		replies := map[string]bool{}
		for _, kernels := range matrix.Supported() {
			reply := make([]byte, cost.Reply)
			if err := on(kernels)(l, bytes.NewReader(file), reply); err != nil {
				t.Fatal(err)
			}
			replies[string(reply)] = true
		}
		if len(replies) > 1 {
			t.Error("the kernels disagree")
		}
	})
}
