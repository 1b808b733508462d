//go:build (linux || windows) && (amd64 || arm64)

package vulkan

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/internal/tensor/sample"
)

// The shape of Llama 3 8B, and the batches of llama.wasm.
const (
	layers, width, hidden, head, narrow, vocabulary = 32, 4096, 14336, 128, 1024, 128256
	batch, prompt, answer                           = 1024, 256, 128
)

// model is a seeded transformer with the operations that llama.wasm makes of that architecture.
type model struct {
	*sample.Builder
	body, tail []tensor.Op // for all rows, and for those with an output
	chosen     tensor.Handle
}

// The offsets of a step's data.
const tokensAt, cellsAt, spansAt, outputsAt, rulesAt = 0, batch, 2 * batch, 4 * batch, 5 * batch

func newModel(usual, finer tensor.Format, sequences uint32) *model {
	m := &model{Builder: sample.NewBuilder(1)}
	load := func(f tensor.Format, rows, width uint32) tensor.Handle { return m.Load(tensor.Weights, f, rows, width) }
	floats := func(width uint32) tensor.Handle { return m.Create(tensor.Floats, batch, width) }
	x, y, q, turned, k, turnedK, v := floats(width), floats(width), floats(width), floats(width), floats(narrow), floats(narrow), floats(narrow)
	gate, up, cosines, sines, gain := floats(hidden), floats(hidden), m.Floats(batch, head), m.Floats(batch, head), m.Floats(1, width)
	levels, wide := m.Create(tensor.Levels, batch, width), m.Create(tensor.Levels, batch, hidden)
	m.body = []tensor.Op{{Code: tensor.Pick, Out: x, A: m.Load(tensor.Table, usual, vocabulary, width), Offset: tokensAt}}
	for layer := range layers {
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
	m.chosen = m.Create(tensor.Floats, sequences, 1)
	m.tail = []tensor.Op{
		{Code: tensor.Pick, Out: y, A: x, Offset: outputsAt},
		{Code: tensor.Normalize, Out: levels, A: y, B: gain, Head: width, Number: 1e-5},
		{Code: tensor.Product, Out: logits, A: levels, B: load(finer, vocabulary, width)},
		{Code: tensor.Choose, Out: m.chosen, A: logits, Offset: rulesAt},
		{Code: tensor.Read, A: m.chosen},
	}
	return m
}

// step feeds some tokens to each of some sequences, and samples the next.
func (m *model) step(first, sequences, position, tokens uint32) tensor.List {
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
		l.Data[tokensAt+row], l.Data[cellsAt+row], l.Data[outputsAt+row/tokens] = m.Below(vocabulary), cell, row
		l.Data[spansAt+2*row], l.Data[spansAt+2*row+1] = start, cell+1
		copy(l.Data[rulesAt+tensor.RuleWords*int(row):], []uint32{math.Float32bits(1), 0, tensor.Whole, 0, row, math.MaxUint32})
	}
	return l
}

// BenchmarkModel is like llama-batched-bench -npp 256 -ntg 128. It needs a card with 20 GB.
func BenchmarkModel(b *testing.B) {
	for _, run := range []struct {
		name         string
		usual, finer tensor.Format
		sequences    uint32
		room         uint64
	}{
		{"Q8_0/64", tensor.Q80, tensor.Q80, 64, 0},
		{"Q8_0/256", tensor.Q80, tensor.Q80, 256, 0},
		{"Q4_K_M/64", tensor.Q4K, tensor.Q6K, 64, 0},
		{"Q4_K_M/64/stored", tensor.Q4K, tensor.Q6K, 64, math.MaxUint64},
	} {
		b.Run(run.name, func(b *testing.B) {
			c, m := card(b), newModel(run.usual, run.finer, run.sequences)
			speed, err := c.Tune()
			if err != nil {
				b.Fatal(err)
			}
			checker, free := tensor.NewChecker(math.MaxUint64, []int64{int64(len(m.File))}), c.free
			task := c.Begin(run.room, fresh(bytes.NewReader(m.File)))
			defer task.Close()
			timed := func(l tensor.List) time.Duration {
				began := time.Now()
				cost, err := checker.Check(l)
				if err == nil {
					err = task.Run(l, make([]byte, cost.Reply))
				}
				if err != nil {
					b.Fatal(err)
				}
				return time.Since(began)
			}
			loading := timed(m.List)
			profile := func(l tensor.List) string {
				timed(l)
				text := fmt.Sprint("all ", timed(l))
				for code := tensor.Copy; code <= tensor.Choose; code++ {
					text += fmt.Sprint(", ", code, ": ", timed(tensor.List{Ops: slices.DeleteFunc(slices.Clone(l.Ops), func(op tensor.Op) bool { return op.Code != code }), Data: l.Data}).Round(10*time.Microsecond))
				}
				return text
			}
			b.Logf("%s: %.0f GOP/s with %v; loading took %v and %.2f GB\nby code, for prompts: %s\nfor answers: %s", c.Name, speed, c.products, loading,
				float64(free-c.free)/1e9, profile(m.step(0, batch/prompt, 0, prompt)), profile(m.step(0, run.sequences, prompt+answer/2, 1)))

			var prompts, answers time.Duration
			for b.Loop() {
				for first := uint32(0); first < run.sequences; first += batch / prompt {
					prompts += timed(m.step(first, batch/prompt, 0, prompt))
				}
				for position := range uint32(answer) {
					answers += timed(m.step(0, run.sequences, prompt+position, 1))
				}
			}
			n := float64(b.N * int(run.sequences))
			b.ReportMetric(n*prompt/prompts.Seconds(), "prompt-tokens/s")
			b.ReportMetric(n*answer/answers.Seconds(), "answer-tokens/s")
			b.ReportMetric(n*(prompt+answer)/(prompts+answers).Seconds(), "tokens/s")
		})
	}
}
