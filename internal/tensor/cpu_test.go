package tensor_test

import (
	"bytes"
	"io"
	"math"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/internal/tensor/sample"
)

func on(kernels matrix.Kernels) func(tensor.List, io.ReaderAt, []byte) error {
	return func(l tensor.List, file io.ReaderAt, reply []byte) error {
		return tensor.NewCPU(kernels, []io.ReaderAt{file}).Run(l, reply)
	}
}

// read runs a builder's list, and returns the rows of some tensors.
func read(t *testing.T, b *sample.Builder, tensors ...tensor.Handle) (all [][][]float64) {
	t.Helper()
	var shapes []tensor.Shape
	for _, h := range tensors {
		made := b.Ops[slices.IndexFunc(b.Ops, func(op tensor.Op) bool { return op.Out == h })]
		shapes = append(shapes, made.Shape())
		b.Do(tensor.Op{Code: tensor.Read, A: h, Rows: made.Rows})
	}
	cost, err := tensor.NewChecker(1<<30, []int64{int64(len(b.File))}).Check(b.List)
	if err != nil {
		t.Fatal(err)
	}
	reply := make([]float32, cost.Reply/4)
	if err := on(matrix.Supported()[0])(b.List, bytes.NewReader(b.File), matrix.Bytes(reply)); err != nil {
		t.Fatal(err)
	}
	for _, s := range shapes {
		rows := make([][]float64, s.Rows)
		for i := range s.Rows * s.Width {
			rows[i/s.Width] = append(rows[i/s.Width], float64(reply[i]))
		}
		all, reply = append(all, rows), reply[s.Rows*s.Width:]
	}
	return all
}

// near compares the root mean square of the errors with that of the wanted values.
func near(t *testing.T, got [][]float64, tolerance float64, want func(row, column int) float64) {
	t.Helper()
	errors, values := 0.0, 0.0
	for r, row := range got {
		for c, x := range row {
			errors += math.Pow(x-want(r, c), 2)
			values += math.Pow(want(r, c), 2)
		}
	}
	if ratio := math.Sqrt(errors / values); !(ratio <= tolerance) {
		t.Errorf("the relative error is %.2g, but may be only %.2g", ratio, tolerance)
	}
}

func dot(a, b []float64) (sum float64) {
	for i := range a {
		sum += a[i] * b[i]
	}
	return sum
}

func counting(n uint32) (indexes []uint32) {
	for i := range n {
		indexes = append(indexes, i)
	}
	return indexes
}

func TestRowOperationsAreAsPreciseAsFloats(t *testing.T) {
	const rows, width, head = 5, 192, 48
	mean := func(x []float64) float64 { return dot(x, slices.Repeat([]float64{1}, head)) / head }
	for name, c := range map[string]struct {
		op     tensor.Op
		bWidth uint32
		want   func(a, b, c []float64, i int) float64
	}{
		"add":      {tensor.Op{Code: tensor.Add}, width, func(a, b, _ []float64, i int) float64 { return a[i] + b[i] }},
		"multiply": {tensor.Op{Code: tensor.Multiply}, width, func(a, b, _ []float64, i int) float64 { return a[i] * b[i] }},
		"silu":     {tensor.Op{Code: tensor.Activate}, width, func(a, b, _ []float64, i int) float64 { return a[i] / (1 + math.Exp(-a[i])) * b[i] }},
		"gelu": {tensor.Op{Code: tensor.Activate, Mode: tensor.GELU}, width, func(a, b, _ []float64, i int) float64 {
			return a[i] / 2 * (1 + math.Tanh(math.Sqrt(2/math.Pi)*(a[i]+0.044715*math.Pow(a[i], 3)))) * b[i]
		}},
		"turn pairs": {tensor.Op{Code: tensor.Turn, Mode: 1}, head, func(a, b, c []float64, i int) float64 { return a[i]*b[i%head] + a[i^1]*c[i%head] }},
		"turn halves": {tensor.Op{Code: tensor.Turn, Mode: head / 2}, head, func(a, b, c []float64, i int) float64 {
			return a[i]*b[i%head] + a[i/head*head+(i+head/2)%head]*c[i%head]
		}},
		"root mean square": {tensor.Op{Code: tensor.Normalize, Head: head, Number: 0.01}, 0, func(a, _, _ []float64, i int) float64 {
			group := a[i/head*head:][:head]
			return a[i] / math.Sqrt(dot(group, group)/head+0.01)
		}},
		"centered": {tensor.Op{Code: tensor.Normalize, Head: head, Number: 0.01, Mode: tensor.Centered}, 0, func(a, _, _ []float64, i int) float64 {
			group := a[i/head*head:][:head]
			return (a[i] - mean(group)) / math.Sqrt(dot(group, group)/head-math.Pow(mean(group), 2)+0.01)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			b, op := sample.NewBuilder(1), c.op
			others := []tensor.Handle{b.Floats(rows, max(c.bWidth, 1)), b.Floats(rows, head)}
			op.Rows = rows
			op.Out = b.Create(tensor.Floats, rows, width)
			op.A = b.Floats(rows, width)
			if c.bWidth > 0 {
				op.B, op.C = others[0], others[1]
			}
			x := read(t, b, b.Do(op), op.A, others[0], others[1])
			near(t, x[0], 1e-6, func(r, i int) float64 { return c.want(x[1][r], x[2][r], x[3][r], i) })
		})
	}
}

func TestProductsAreAsPreciseAsEightBits(t *testing.T) {
	const rows, width, columns = 7, 768, 141
	b := sample.NewBuilder(1)
	weights := b.Load(tensor.Weights, tensor.Q4K, columns, width)
	table := b.Ops[0]
	table.Kind = tensor.Table
	exact := b.Do(tensor.Op{Code: tensor.Pick, Out: b.Create(tensor.Floats, columns, width), A: b.Do(table), Rows: columns}, counting(columns)...)
	a := b.Floats(rows, width)
	levels := b.Do(tensor.Op{Code: tensor.Copy, Out: b.Create(tensor.Levels, rows, width), A: a, Rows: rows})
	x := read(t, b, b.Do(tensor.Op{Code: tensor.Product, Out: b.Create(tensor.Floats, rows, columns), A: levels, B: weights, Rows: rows}), a, exact)
	near(t, x[0], 0.02, func(r, c int) float64 { return dot(x[1][r], x[2][c]) })
}

func TestAttentionIsASoftmaxWhateverItsBatchAndPlace(t *testing.T) {
	const rows, head, heads, sharing, window, scale = 150, 64, 2, 3, 100, 0.7
	b := sample.NewBuilder(1)
	queries := b.Floats(rows, head*heads*sharing)
	keys := b.Floats(rows, head*heads)
	values := b.Floats(rows, head*heads)
	cache := b.Do(tensor.Op{Code: tensor.Create, Kind: tensor.Cache, Rows: 6 * tensor.Block, Width: head * heads, Head: head})
	attend := func(place uint32, queries tensor.Handle, first, count uint32) tensor.Handle {
		var spans []uint32
		for r := first; r < first+count; r++ {
			spans = append(spans, place+r-min(r, window), place+r+1)
		}
		b.Do(tensor.Op{Code: tensor.Store, Out: cache, A: keys, B: values, Rows: rows}, counting(place + rows)[place:]...)
		return b.Do(tensor.Op{Code: tensor.Attend, Out: b.Create(tensor.Floats, count, head*heads*sharing), A: queries, B: cache, Rows: count, Number: scale}, spans...)
	}
	last := b.Do(tensor.Op{Code: tensor.Pick, Out: b.Create(tensor.Floats, 1, head*heads*sharing), A: queries, Rows: 1}, rows-1)
	x := read(t, b, attend(0, queries, 0, rows), queries, keys, values, attend(3*tensor.Block, last, rows-1, 1))
	near(t, x[0], 0.015, func(r, c int) float64 {
		mixed := 0.0
		total := 0.0
		shared := c / head / sharing * head
		for seen := max(0, r-window); seen <= r; seen++ {
			share := math.Exp(scale * dot(x[1][r][c/head*head:][:head], x[2][seen][shared:]))
			mixed += share * x[3][seen][shared+c%head]
			total += share
		}
		return mixed / total
	})
	if !slices.Equal(x[4][0], x[0][rows-1]) {
		t.Error("the last row differs when it is computed alone")
	}
}

func TestChoose(t *testing.T) {
	const draws, none = 1000, math.MaxUint32
	probabilities := []float64{0.05, 0.4, 0.1, 0.3, 0.05, 0.1}
	one := math.Float32bits(math.Log2E)
	for name, c := range map[string]struct {
		rule []uint32
		want []float64
	}{
		"greedy":      {[]uint32{0, 0, tensor.Whole, 0, 0, none}, []float64{0, 1, 0, 0, 0, 0}},
		"given":       {[]uint32{one, 0, tensor.Whole, 0, 0, 4}, []float64{0, 0, 0, 0, 1, 0}},
		"plain":       {[]uint32{one, 0, tensor.Whole, 0, 0, none}, probabilities},
		"cool":        {[]uint32{math.Float32bits(2 * math.Log2E), 0, tensor.Whole, 0, 0, none}, []float64{0.25, 16, 1, 9, 0.25, 1}},
		"top k ties":  {[]uint32{one, 3, tensor.Whole, 0, 0, none}, []float64{0, 4, 1, 3, 0, 1}},
		"top p":       {[]uint32{one, 0, tensor.Whole / 2, 0, 0, none}, []float64{0, 4, 0, 3, 0, 0}},
		"top k and p": {[]uint32{one, 2, tensor.Whole / 2, 0, 0, none}, []float64{0, 1, 0, 0, 0, 0}},
		"min p":       {[]uint32{one, 0, tensor.Whole, tensor.Whole / 5, 0, none}, []float64{0, 4, 1, 3, 0, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			var logits, rules []uint32
			for i := range uint32(draws) {
				for _, p := range probabilities {
					logits = append(logits, math.Float32bits(float32(3+math.Log(p))))
				}
				c.rule[4] = tensor.Whole / draws * i
				rules = append(rules, c.rule...)
			}
			b := sample.NewBuilder(1)
			a := b.Do(tensor.Op{Code: tensor.Write, Out: b.Create(tensor.Floats, draws, 6), Rows: draws}, logits...)
			counts := make([]float64, 6)
			for _, row := range read(t, b, b.Do(tensor.Op{Code: tensor.Choose, Out: b.Create(tensor.Floats, draws, 11), A: a, Rows: draws}, rules...))[0] {
				counts[int(row[0])]++
				if p := math.Exp(row[1]) / row[2]; math.Abs(p-probabilities[int(row[0])]) > 1e-5 || !slices.Equal([]float64{row[3], row[5], row[7], row[9]}, []float64{1, 3, 2, 5}) {
					t.Fatalf("the scores are %v", row)
				}
			}
			total := dot(c.want, slices.Repeat([]float64{1}, 6))
			near(t, [][]float64{counts}, 0.005, func(_, token int) float64 { return draws * c.want[token] / total })
		})
	}
}

func TestAllKernelsGiveTheSameBitsAndOnlyOrdinaryFloats(t *testing.T) {
	for i, format := range []tensor.Format{tensor.F32, tensor.F16, tensor.Q40, tensor.Q50, tensor.Q80, tensor.Q4K, tensor.Q5K, tensor.Q6K} {
		for _, wild := range []bool{false, true} {
			s := sample.Sample{Seed: uint64(i), Rows: 13, Vocabulary: 150, Hidden: 256, Head: 32 << (i % 4), Heads: 4 >> (i % 4 / 2), Sharing: 2, Format: format, Wild: wild}
			want, err := s.Reply(on(matrix.Supported()[0]))
			if err != nil {
				t.Fatalf("%+v: %v", s, err)
			}
			if slices.ContainsFunc(matrix.Elements[float32](want), func(x float32) bool { return math.Float32bits(x) != math.Float32bits(tensor.Limit(x)) }) {
				t.Errorf("%+v gives a float beyond the limits", s)
			}
			for _, kernels := range matrix.Supported()[1:] {
				if got, _ := s.Reply(on(kernels)); !bytes.Equal(got, want) {
					t.Errorf("%+v differs with %s", s, kernels.Name)
				}
			}
		}
	}
}
