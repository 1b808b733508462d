// Package transformer times a device for tensors with a seeded model, as llama-batched-bench -npp 256 -ntg 128 does.
package transformer

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/internal/tensor/sample"
)

// Shape is the sizes of a model. Narrow is the width of its keys.
type Shape struct{ Layers, Width, Hidden, Head, Narrow, Vocabulary uint32 }

// The shapes of two real models.
var (
	Llama8B  = Shape{32, 4096, 14336, 128, 1024, 128256}
	Smol135M = Shape{30, 576, 1536, 64, 192, 49152}
)

// Numbers of tokens.
const batch, prompt, answer = 1024, 256, 128

// Model is a seeded transformer with the operations that llama.wasm makes of a Llama. Its list makes the tensors.
type Model struct {
	*sample.Builder
	Shape
	sequences  uint32
	body, tail []tensor.Op // for all rows, and for those with an output
}

// The offsets of a step's data.
const tokensAt, cellsAt, spansAt, outputsAt, rulesAt = 0, batch, 2 * batch, 4 * batch, 5 * batch

// New returns a model for so many sequences. The formats are mixed as Q4_K and Q6_K are in Q4_K_M.
func New(s Shape, usual, finer tensor.Format, sequences uint32) *Model {
	m := &Model{Builder: sample.NewBuilder(1), Shape: s, sequences: sequences}
	width := s.Width
	hidden := s.Hidden
	head := s.Head
	narrow := s.Narrow
	vocabulary := s.Vocabulary
	load := func(f tensor.Format, rows, width uint32) tensor.Handle { return m.Load(tensor.Weights, f, rows, width) }
	floats := func(width uint32) tensor.Handle { return m.Create(tensor.Floats, batch, width) }
	x := floats(width)
	y := floats(width)
	q := floats(width)
	turned := floats(width)
	k := floats(narrow)
	turnedK := floats(narrow)
	v := floats(narrow)
	gate := floats(hidden)
	up := floats(hidden)
	cosines := m.Floats(batch, head)
	sines := m.Floats(batch, head)
	gain := m.Floats(1, width)
	levels, wide := m.Create(tensor.Levels, batch, width), m.Create(tensor.Levels, batch, hidden)
	m.body = []tensor.Op{{Code: tensor.Pick, Out: x, A: m.Load(tensor.Table, usual, vocabulary, width), Offset: tokensAt}}
	for layer := range s.Layers {
		some := []tensor.Format{usual, finer}[layer%2]
		cache := m.Do(tensor.Op{Code: tensor.Create, Kind: tensor.Cache, Rows: sequences * (prompt + answer), Width: narrow, Head: head})
		m.body = append(m.body, []tensor.Op{
			{Code: tensor.Normalize, Out: levels, A: x, B: gain, Head: width, Number: 1e-5},
			{Code: tensor.Product, Out: q, A: levels, B: load(usual, width, width)},
			{Code: tensor.Product, Out: k, A: levels, B: load(usual, narrow, width)},
			{Code: tensor.Product, Out: v, A: levels, B: load(some, narrow, width)},
			{Code: tensor.Turn, Out: turned, A: q, B: cosines, C: sines, Mode: 1},
			{Code: tensor.Turn, Out: turnedK, A: k, B: cosines, C: sines, Mode: 1},
			{Code: tensor.Store, Out: cache, A: turnedK, B: v, Offset: cellsAt},
			{Code: tensor.Attend, Out: q, A: turned, B: cache, Number: 0.01, Offset: spansAt},
			{Code: tensor.Copy, Out: levels, A: q},
			{Code: tensor.Product, Out: q, A: levels, B: load(usual, width, width)},
			{Code: tensor.Add, Out: y, A: x, B: q},
			{Code: tensor.Normalize, Out: levels, A: y, B: gain, Head: width, Number: 1e-5},
			{Code: tensor.Product, Out: gate, A: levels, B: load(usual, hidden, width)},
			{Code: tensor.Product, Out: up, A: levels, B: load(usual, hidden, width)},
			{Code: tensor.Activate, Out: wide, A: gate, B: up},
			{Code: tensor.Product, Out: q, A: wide, B: load(some, width, hidden)},
			{Code: tensor.Add, Out: x, A: y, B: q},
		}...)
	}
	logits := m.Create(tensor.Floats, sequences, vocabulary)
	chosen := m.Create(tensor.Floats, sequences, 1)
	m.tail = []tensor.Op{
		{Code: tensor.Pick, Out: y, A: x, Offset: outputsAt},
		{Code: tensor.Normalize, Out: levels, A: y, B: gain, Head: width, Number: 1e-5},
		{Code: tensor.Product, Out: logits, A: levels, B: load(finer, vocabulary, width)},
		{Code: tensor.Choose, Out: chosen, A: logits, Offset: rulesAt},
		{Code: tensor.Read, A: chosen},
	}
	return m
}

// step feeds some tokens to each of some sequences, and samples the next.
func (m *Model) step(first, sequences, position, tokens uint32) tensor.List {
	l := tensor.List{Ops: slices.Concat(m.body, m.tail), Data: make([]uint32, rulesAt+tensor.RuleWords*batch)}
	for i := range l.Ops {
		l.Ops[i].Rows = sequences
		if i < len(m.body) {
			l.Ops[i].Rows *= tokens
		}
	}
	for row := range sequences * tokens {
		start := (first + row/tokens) * (prompt + answer)
		cell := start + position + row%tokens
		l.Data[tokensAt+row] = m.Below(m.Vocabulary)
		l.Data[cellsAt+row] = cell
		l.Data[outputsAt+row/tokens] = row
		l.Data[spansAt+2*row], l.Data[spansAt+2*row+1] = start, cell+1
		copy(l.Data[rulesAt+tensor.RuleWords*int(row):], []uint32{math.Float32bits(1), 0, tensor.Whole, 0, row, math.MaxUint32})
	}
	return l
}

// Benchmark loads the model into a device that has its File, and reports the tokens a second. It logs where the time goes.
func (m *Model) Benchmark(b *testing.B, device tensor.Device) {
	checker := tensor.NewChecker(math.MaxUint64, []int64{int64(len(m.File))})
	timed := func(l tensor.List) time.Duration {
		began := time.Now()
		cost, err := checker.Check(l)
		if err == nil {
			err = device.Run(l, make([]byte, cost.Reply))
		}
		if err != nil {
			b.Fatal(err)
		}
		return time.Since(began)
	}
	b.Log("loading:", timed(m.List))
	b.Log("a batch of prompts:", profile(m.step(0, batch/prompt, 0, prompt), timed))
	b.Log("a batch of answers:", profile(m.step(0, m.sequences, prompt+answer/2, 1), timed))

	var prompts, answers time.Duration
	for b.Loop() {
		for first := uint32(0); first < m.sequences; first += batch / prompt {
			prompts += timed(m.step(first, batch/prompt, 0, prompt))
		}
		for position := range uint32(answer) {
			answers += timed(m.step(0, m.sequences, prompt+position, 1))
		}
	}
	n := float64(b.N * int(m.sequences))
	b.ReportMetric(n*prompt/prompts.Seconds(), "prompt-tokens/s")
	b.ReportMetric(n*answer/answers.Seconds(), "answer-tokens/s")
	b.ReportMetric(n*(prompt+answer)/(prompts+answers).Seconds(), "tokens/s")
}

// profile times a list, and then its costliest kinds of operation by themselves.
func profile(l tensor.List, timed func(tensor.List) time.Duration) string {
	only := func(code tensor.Code) time.Duration {
		others := func(op tensor.Op) bool { return op.Code != code }
		return timed(tensor.List{Ops: slices.DeleteFunc(slices.Clone(l.Ops), others), Data: l.Data})
	}
	timed(l) // a card compiles its kernels
	return fmt.Sprintf("%v; products %v, attention %v, choosing %v", timed(l), only(tensor.Product), only(tensor.Attend), only(tensor.Choose))
}
