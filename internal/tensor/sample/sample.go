// Package sample makes seeded lists of tensor operations, and tests devices against their recorded results.
package sample

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"math"

	"github.com/sheafgrid/sheaf/internal/tensor"
)

// Sample is a list that uses every operation, and reads every result.
type Sample struct {
	Seed                 uint64
	Rows, Vocabulary     uint32
	Hidden               uint32 // the width of a few further rows
	Head, Heads, Sharing uint32 // the size and number of a cache's heads, and the queries for each
	Format               tensor.Format
	Wild                 bool
}

// Room is enough memory for the tensors of SelfTest.
const Room = 64 << 20

// recorded is what the reference computes, with the usual sizes of heads and rows.
// A change here is a new version of the operations.
var recorded = []struct {
	Sample
	digest string
}{
	{Sample{1, 70, 301, 576, 64, 2, 2, tensor.Q80, false}, "9925f72b5897a17c"},
	{Sample{2, 5, 130, 4352, 128, 1, 2, tensor.Q4K, false}, "83694996ad6cdc67"},
	{Sample{3, 9, 67, 2048, 256, 1, 1, tensor.Q6K, true}, "f8f1422f61877add"},
}

// SelfTest returns an error unless run gives the recorded replies. It must run each list on a new device.
func SelfTest(run func(l tensor.List, file io.ReaderAt, reply []byte) error) error {
	for _, r := range recorded {
		reply, err := r.Reply(run)
		if err != nil {
			return err
		}
		digest := fmt.Sprintf("%.8x", sha256.Sum256(reply))
		if digest != r.digest {
			return fmt.Errorf("the results of sample %d have the digest %s instead of %s", r.Seed, digest, r.digest)
		}
	}
	return nil
}

// Reply checks the sample's list, and returns what run makes of it.
func (s Sample) Reply(run func(l tensor.List, file io.ReaderAt, reply []byte) error) ([]byte, error) {
	b := s.Build()
	cost, err := tensor.NewChecker(math.MaxUint64, []int64{int64(len(b.File))}).Check(b.List)
	if err != nil {
		return nil, err
	}
	reply := make([]byte, cost.Reply)
	return reply, run(b.List, bytes.NewReader(b.File), reply)
}

// Build returns the sample's list and file.
func (s Sample) Build() *Builder {
	b := NewBuilder(s.Seed)
	b.Wild = s.Wild
	narrow, wide := s.Head*s.Heads, s.Head*s.Heads*s.Sharing
	compute := func(width uint32, op tensor.Op, data ...uint32) tensor.Handle {
		op.Out = b.Create(tensor.Floats, s.Rows, width)
		op.Rows = s.Rows
		b.Do(op, data...)
		b.Do(tensor.Op{Code: tensor.Read, A: op.Out, Rows: s.Rows})
		return op.Out
	}
	product := func(width uint32, op tensor.Op) tensor.Handle {
		op.Out = b.Create(tensor.Levels, s.Rows, wide)
		op.Rows = s.Rows
		return compute(width, tensor.Op{Code: tensor.Product, A: b.Do(op), B: b.Load(tensor.Weights, s.Format, width, wide)})
	}
	normalize := func(width uint32, a tensor.Handle) tensor.Handle {
		return compute(width, tensor.Op{Code: tensor.Normalize, A: a, Head: s.Head, Number: 1e-12})
	}

	table := b.Load(tensor.Table, s.Format, s.Vocabulary, wide)
	x := compute(wide, tensor.Op{Code: tensor.Pick, A: table}, s.each(func(uint32) []uint32 { return []uint32{b.Below(s.Vocabulary)} })...)
	x = compute(wide, tensor.Op{Code: tensor.Multiply, A: x, B: b.Floats(1, wide)})
	x = compute(wide, tensor.Op{Code: tensor.Add, A: x, B: b.Floats(s.Rows, wide)})
	both := product(wide+narrow, tensor.Op{Code: tensor.Normalize, A: x, B: b.Floats(1, wide), Head: wide, Mode: tensor.Centered, Number: 1e-5})
	queries := normalize(wide, compute(wide, tensor.Op{Code: tensor.Copy, A: both}))
	keys := normalize(narrow, compute(narrow, tensor.Op{Code: tensor.Copy, A: both, First: wide}))
	queries = compute(wide, tensor.Op{Code: tensor.Turn, A: queries, B: b.Floats(s.Rows, s.Head), C: b.Floats(s.Rows, s.Head), Mode: 1})
	keys = compute(narrow, tensor.Op{Code: tensor.Turn, A: keys, B: b.Floats(s.Rows, s.Head), C: b.Floats(s.Rows, s.Head), Mode: s.Head / 2})

	// The cells have gaps, and the spans start and end anywhere.
	cells := (3*s.Rows/tensor.Block + 2) * tensor.Block
	cache := b.Do(tensor.Op{Code: tensor.Create, Kind: tensor.Cache, Rows: cells, Width: narrow, Head: s.Head})
	b.Do(tensor.Op{Code: tensor.Store, Out: cache, A: keys, B: b.Floats(s.Rows, narrow), Rows: s.Rows},
		s.each(func(row uint32) []uint32 { return []uint32{60 + 3*row + b.Below(3)} })...)
	x = compute(wide, tensor.Op{Code: tensor.Attend, A: queries, B: cache, Number: 0.5},
		s.each(func(row uint32) []uint32 { return []uint32{b.Below(60 + 3*row), 63 + 3*row} })...)

	gate := compute(wide, tensor.Op{Code: tensor.Activate, A: queries, Mode: tensor.GELU})
	x = compute(wide, tensor.Op{Code: tensor.Pick, A: x}, s.each(func(uint32) []uint32 { return []uint32{b.Below(s.Rows)} })...)
	for _, logits := range []tensor.Handle{product(s.Vocabulary, tensor.Op{Code: tensor.Activate, A: x, B: gate}), b.Floats(s.Rows, s.Vocabulary)} {
		compute(13, tensor.Op{Code: tensor.Choose, A: logits}, s.each(func(uint32) []uint32 { return s.rule(b) })...)
	}

	// A card divides a long row among more threads, and a product with few rows among several work groups.
	const few = 2
	levels := b.Do(tensor.Op{Code: tensor.Normalize, Out: b.Create(tensor.Levels, few, s.Hidden), A: b.Floats(few, s.Hidden), Rows: few, Head: s.Hidden, Number: 1e-5})
	x = b.Do(tensor.Op{Code: tensor.Product, Out: b.Create(tensor.Floats, few, s.Rows), A: levels, B: b.Load(tensor.Weights, s.Format, s.Rows, s.Hidden), Rows: few})
	b.Do(tensor.Op{Code: tensor.Read, A: x, Rows: few})
	return b
}

// each joins the data of all rows.
func (s Sample) each(row func(uint32) []uint32) (data []uint32) {
	for r := range s.Rows {
		data = append(data, row(r)...)
	}
	return data
}

// rule draws the words of a tensor.Rule.
func (s Sample) rule(b *Builder) []uint32 {
	return []uint32{
		math.Float32bits(float32(b.Below(8))), b.Below(2) * b.Below(40), b.Below(2 * tensor.Whole), b.Below(2) * b.Below(tensor.Whole/2),
		b.Below(math.MaxUint32), b.Below(8 * s.Vocabulary),
	}
}
