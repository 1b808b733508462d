//go:build (linux || windows) && (amd64 || arm64)

package vulkan

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"testing"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/internal/tensor/sample"
)

var (
	onCard = flag.Bool("card", false, "run the tests on the first Vulkan card")
	seeds  = flag.Int("seeds", 2, "samples for each format")
)

var firstCard = sync.OnceValues(func() (*Card, error) {
	adapters, err := Adapters()
	if len(adapters) == 0 {
		return nil, errors.Join(errors.New("no card was found"), err)
	}
	return adapters[0].Open(adapters[0].Memory)
})

// card returns the card with its settings and its memory as they were when it was opened.
func card(t testing.TB) *Card {
	if !*onCard {
		t.Skip("needs a Vulkan card; add -args -card")
	}
	c, err := firstCard()
	if err != nil {
		t.Fatal(err)
	}
	products := c.products
	batchTerms := c.batchTerms
	free := c.free
	t.Cleanup(func() {
		for source := range c.kept {
			c.forget(source)
		}
		if c.free != free {
			t.Errorf("%d bytes were not released", free-c.free)
		}
		c.products, c.batchTerms = products, batchTerms
	})
	return c
}

var keys byte

func fresh(file io.ReaderAt) []File {
	keys++
	return []File{{[32]byte{keys}, file}}
}

// on runs each list as a new task. With more room than the card has, weights stay as they are stored.
func on(c *Card, room uint64) func(tensor.List, io.ReaderAt, []byte) error {
	return func(l tensor.List, file io.ReaderAt, reply []byte) error {
		for source := range c.kept {
			c.forget(source)
		}
		task := c.Begin(room, fresh(file))
		defer task.Close()
		return task.Run(l, reply)
	}
}

func onCPU(l tensor.List, file io.ReaderAt, reply []byte) error {
	return tensor.NewCPU(matrix.Supported()[0], []io.ReaderAt{file}).Run(l, reply)
}

// compare names the first operation whose result differs from the CPU's.
func compare(t *testing.T, s sample.Sample, run func(tensor.List, io.ReaderAt, []byte) error) {
	t.Helper()
	want, err1 := s.Reply(onCPU)
	got, err2 := s.Reply(run)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatalf("%+v: %v", s, err)
	}
	ops, widths := s.Build().Ops, map[tensor.Handle]int{}
	for i, op := range ops {
		if op.Code == tensor.Create {
			widths[op.Out] = int(op.Width)
		}
		if op.Code != tensor.Read {
			continue
		}
		n := int(op.Rows) * widths[op.A]
		for k := range n {
			if !bytes.Equal(got[4*k:][:4], want[4*k:][:4]) {
				t.Fatalf("%+v: after %+v, row %d has %g instead of %g in column %d", s, ops[i-1], k/widths[op.A],
					matrix.Elements[float32](got)[k], matrix.Elements[float32](want)[k], k%widths[op.A])
			}
		}
		got, want = got[4*n:], want[4*n:]
	}
}

func TestEveryFormatAndShapeGivesTheBitsOfTheCPU(t *testing.T) {
	c := card(t)
	t.Log(c.Name, c.Driver, c.unit)
	shapes := [][3]uint32{{128, 2, 1}, {64, 2, 7}, {96, 1, 2}, {32, 3, 17}, {256, 1, 4}, {128, 8, 5}} // head, heads and sharing
	for i, format := range []tensor.Format{tensor.F32, tensor.F16, tensor.Q40, tensor.Q50, tensor.Q80, tensor.Q4K, tensor.Q5K, tensor.Q6K} {
		fitting := slices.DeleteFunc(slices.Clone(shapes), func(s [3]uint32) bool { return format.RowBytes(int(s[0]*s[1]*s[2])) == 0 })
		for n := range *seeds {
			seed := uint64(100*n + i)
			b, shape := sample.NewBuilder(seed), fitting[(i+n)%len(fitting)]
			s := sample.Sample{Seed: seed, Rows: 1 + b.Below(70), Vocabulary: 5 + b.Below(1500), Hidden: []uint32{256, 4096, 14336, 32768}[(i+n)%4], Head: shape[0], Heads: shape[1], Sharing: shape[2], Format: format, Wild: n%2 == 1}
			compare(t, s, on(c, uint64((i+n/2)%2)*math.MaxUint64))
		}
	}
}

func TestEveryVariantGivesTheBitsOfTheCPU(t *testing.T) {
	c := card(t)
	if len(c.tiles()) == len(dotTiles) {
		t.Error("the card has no matrix units, so they are not tested")
	}
	for _, variant := range c.tiles() {
		t.Run(variant.String(), func(t *testing.T) {
			for _, fill := range []int{0, 1000} {
				c.products = products{variant, variant, fill}
				compare(t, sample.Sample{Seed: 1, Rows: 131, Vocabulary: 270, Hidden: 256, Head: 32, Heads: 1, Sharing: 17, Format: tensor.Q80}, on(c, 0))
			}
		})
	}
}

func TestShortBatchesGiveTheSameBits(t *testing.T) {
	c := card(t)
	c.batchTerms = 1
	for _, room := range []uint64{0, math.MaxUint64} {
		compare(t, sample.Sample{Seed: 1, Rows: 40, Vocabulary: 1000, Hidden: 256, Head: 128, Heads: 2, Sharing: 1, Format: tensor.Q4K}, on(c, room))
	}
}

func TestATunedCardPassesTheSelfTest(t *testing.T) {
	c := card(t)
	speed, err := c.Tune()
	if err != nil || speed <= 0 {
		t.Fatal(speed, err)
	}
	t.Logf("%.1f GOP/s with %v", speed, c.products)
	if err := sample.SelfTest(on(c, sample.Room)); err != nil {
		t.Error(err)
	}
}

type counted struct {
	io.ReaderAt
	reads int
	left  int // reads before it fails
}

var errUnreadable = errors.New("unreadable")

func (c *counted) ReadAt(b []byte, offset int64) (int, error) {
	c.reads++
	if c.reads > c.left {
		return 0, errUnreadable
	}
	return c.ReaderAt.ReadAt(b, offset)
}

func TestWeightsStayForTheNextTaskOnlyIfTheyAreWhole(t *testing.T) {
	c, s := card(t), sample.Sample{Seed: 1, Rows: 3, Vocabulary: 50, Hidden: 256, Head: 128, Heads: 2, Sharing: 1, Format: tensor.Q80}
	file := &counted{ReaderAt: bytes.NewReader(s.Build().File), left: 1}
	files := fresh(file)
	run := func(l tensor.List, _ io.ReaderAt, reply []byte) error {
		task := c.Begin(0, files)
		defer task.Close()
		return task.Run(l, reply)
	}
	if _, err := s.Reply(run); !errors.Is(err, errUnreadable) {
		t.Fatal(err)
	}
	file.left = math.MaxInt
	compare(t, s, run)
	file.left = 0
	compare(t, s, run)
	files = fresh(file)
	if _, err := s.Reply(run); !errors.Is(err, errUnreadable) {
		t.Errorf("a task with another key got the weights: %v", err)
	}
}

func TestAFullCardMakesRoomOrRefusesAndGoesOn(t *testing.T) {
	c, s := card(t), sample.Sample{Seed: 1, Rows: 3, Vocabulary: 2000, Hidden: 256, Head: 128, Heads: 2, Sharing: 1, Format: tensor.Q80}
	hidden := c.free - 2<<20
	c.free -= hidden
	defer func() { c.free += hidden }()
	run := func(l tensor.List, file io.ReaderAt, reply []byte) error {
		task := c.Begin(0, fresh(file))
		defer task.Close()
		return task.Run(l, reply)
	}
	large := s
	large.Vocabulary *= 10
	if _, err := large.Reply(run); !errors.Is(err, ErrFull) {
		t.Fatal(err)
	}
	for range 3 { // each leaves over 1 MB of weights behind
		compare(t, s, run)
	}
}

// The self-test runs before each checkpoint, while tasks have their tensors.
func TestATaskLeavesRoomForTheSelfTest(t *testing.T) {
	c := card(t)
	model, many := sample.NewBuilder(1), sample.NewBuilder(2)
	for range 48 {
		model.Load(tensor.Weights, tensor.Q4K, 256, 4096)
	}
	for range maxBuffers - c.count {
		many.Create(tensor.Floats, 1, 16)
	}
	hidden := c.free - 44<<20
	c.free -= hidden
	defer func() { c.free += hidden }()
	for b, want := range map[*sample.Builder]error{model: nil, many: ErrFull} {
		task := c.Begin(48*model.List.Ops[0].Shape().Bytes(), fresh(bytes.NewReader(b.File)))
		if err := task.Run(b.List, nil); !errors.Is(err, want) {
			t.Errorf("%d tensors: got %v, want %v", len(b.List.Ops), err, want)
		}
		err := sample.SelfTest(func(l tensor.List, file io.ReaderAt, reply []byte) error {
			test := c.Begin(sample.Room, fresh(file))
			defer test.Close()
			return test.Run(l, reply)
		})
		if err != nil {
			t.Errorf("beside %d tensors: %v", len(b.List.Ops), err)
		}
		task.Close()
	}
}

func TestNewTensorsShowNothingOfEarlierTasks(t *testing.T) {
	c := card(t)
	for round := range 3 {
		b := sample.NewBuilder(1)
		b.Do(tensor.Op{Code: tensor.Read, A: b.Create(tensor.Floats, 64, 64), Rows: 64})
		b.Floats(64, 64)
		reply := bytes.Repeat([]byte{1}, 4*64*64)
		if err := on(c, 0)(b.List, nil, reply); err != nil || slices.Max(reply) != 0 {
			t.Error(fmt.Sprint("round ", round), err, slices.Max(reply))
		}
	}
}
