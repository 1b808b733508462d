package tensor

import (
	"iter"
	"math"

	"github.com/sheafgrid/sheaf/internal/matrix"
)

// Values have 8 bits, but queries and keys have 15: in several families of models, a few of their components are so
// large that 8 bits would lose the scores.

// unseen is below every score.
const unseen = -0x1p100

// Blocks returns the number of blocks that a span touches.
func (s Span) Blocks() int { return int((s.End-1)/Block - s.First/Block + 1) }

// Run is consecutive rows that attend to much the same cells, and are therefore best computed together.
type Run struct {
	First, Rows uint32
	Cells       Span // that any of them sees
}

// Runs divides the rows of an Attend into runs of at most so many. A row's run has at most twice as many blocks as its span.
func Runs(spans []Span, most int) iter.Seq[Run] {
	return func(yield func(Run) bool) {
		run, fewest := Run{Cells: spans[0]}, math.MaxInt
		for r, s := range spans {
			joined := Span{min(run.Cells.First, s.First), max(run.Cells.End, s.End)}
			apart := s.First >= run.Cells.End || s.End <= run.Cells.First
			fewest = min(fewest, s.Blocks())
			if int(run.Rows) == most || apart || joined.Blocks() > 2*fewest {
				if !yield(run) {
					return
				}
				run = Run{First: uint32(r)}
				joined = s
				fewest = s.Blocks()
			}
			run.Rows++
			run.Cells = joined
		}
		yield(run)
	}
}

// QueryFactor returns what an Attend multiplies a query's step by, so that scores are exponents of 2.
func QueryFactor(op *Op, head int) float32 {
	return mul(mul(op.Number, math.Log2E), PerValue(128*Group(head)))
}

// block is the cells of one head in one block of a cache.
type block struct {
	keys       []int8 // transposed: the low levels of each component, then the high ones
	values     []int8
	keySteps   []float32
	valueSteps []float32
}

func (t *tensor) block(head, cell int) block {
	n := head*t.Rows/Block + cell/Block
	levels, steps := t.levels[n*3*Block*t.Head:], t.steps[n*2*Block:]
	return block{levels[:2*Block*t.Head], levels[2*Block*t.Head:], steps[:Block], steps[Block:][:Block]}
}

func (d *CPU) store(op *Op, cells []uint32) {
	cache := d.tensors[op.Out]
	keys := d.tensors[op.A]
	values := d.tensors[op.B]
	size := cache.Head
	x, levels := sized(&d.row, size), sized(&d.rounded, 2*size)
	for r, cell := range cells {
		for head := range cache.Width / size {
			b, place := cache.block(head, int(cell)), int(cell%Block)
			copy(x, keys.row(r)[head*size:])
			b.keySteps[place] = d.roundFinely(levels[size:], levels[:size], x)
			for i, level := range levels {
				b.keys[i*Block+place] = level
			}
			b.valueSteps[place] = d.roundPlainly(b.values[place*size:], values.row(r)[head*size:][:size])
		}
	}
}

// attention is the state of the queries in a run that share a head of the cache.
type attention struct {
	size    int
	states  []query
	queries []int8 // the high levels of each, then the low ones
	weights []int8
	sums    []int32
	mixed   []float32
}

// query holds the running softmax of one query.
type query struct {
	span       Span
	step       float32
	top, total float32 // the largest score so far, and the sum of shares relative to it
	fade       float32 // what the last block did to earlier shares
	weightStep float32
}

func (d *CPU) attend(op *Op, spans []Span) {
	const together = 64 // queries
	out := d.tensors[op.Out]
	queries := d.tensors[op.A]
	cache := d.tensors[op.B]
	a := &d.attention
	size := cache.Head
	sharing := queries.Width / cache.Width
	a.size = size
	x := sized(&d.row, size)
	for run := range Runs(spans, max(1, together/sharing)) {
		states := sized(&a.states, int(run.Rows)*sharing)
		levels, mixed := sized(&a.queries, len(states)*2*size), sized(&a.mixed, len(states)*size)
		for head := range cache.Width / size {
			rowOf := func(t *tensor, i int) []float32 {
				return t.row(int(run.First) + i/sharing)[(head*sharing+i%sharing)*size:][:size]
			}
			for i := range states {
				copy(x, rowOf(queries, i))
				step := d.roundFinely(levels[2*i*size:], levels[(2*i+1)*size:], x)
				states[i] = query{span: spans[int(run.First)+i/sharing], step: mul(step, QueryFactor(op, size)), top: unseen}
			}
			clear(mixed)
			for first := int(run.Cells.First) / Block * Block; first < int(run.Cells.End); first += Block {
				d.weigh(cache.block(head, first), first)
				d.mix(cache.block(head, first))
			}
			for i, q := range states {
				d.multiply(x, mixed[i*size:], d.ones, mul(reciprocal(q.total), 0x1p24))
				d.limit(rowOf(out, i), x)
			}
		}
	}
}

// weigh scores the keys of a block, and turns the scores into weights for its values.
func (d *CPU) weigh(b block, first int) {
	a := &d.attention
	n, size := len(a.states), a.size
	sums, weights := sized(&a.sums, n*Block), sized(&a.weights, n*Block)
	clear(sums)
	p := matrix.Product{Type: matrix.Int8, M: n, N: Block, K: size, A: factor(a.queries, 2*size), B: factor(b.keys[size*Block:], Block), C: factor(sums, Block)}
	d.product(p) // high × high
	for i := range sums {
		sums[i] *= 128
	}
	p.K = 2 * size
	p.B = factor(b.keys, Block)
	d.product(p) // high × low + low × high

	x := sized(&d.other, Block)
	for i := range a.states {
		q := &a.states[i]
		from := min(max(int(q.span.First)-first, 0), Block)
		to := min(max(int(q.span.End)-first, 0), Block)
		d.scale(x, sums[i*Block:], q.step, b.keySteps)
		hide(x[:from])
		hide(x[to:])
		before := q.top
		q.top = max(before, d.highest(x))
		d.powers(x, x, q.top, 1)
		clear(x[:from])
		clear(x[to:])
		q.fade = power(before - q.top)
		q.total = mul(q.total, q.fade) + float32(d.total(x, 0x1p24))
		d.multiply(x, x, b.valueSteps, 1)
		q.weightStep = d.roundPlainly(weights[i*Block:], x)
	}
}

func hide(scores []float32) {
	for i := range scores {
		scores[i] = unseen
	}
}

// mix adds the weighted values of a block to what the queries have found so far.
func (d *CPU) mix(b block) {
	a := &d.attention
	n, size := len(a.states), a.size
	sums := sized(&a.sums, n*size)
	clear(sums)
	d.product(matrix.Product{Type: matrix.Int8, M: n, N: size, K: Block, A: factor(a.weights, Block), B: factor(b.values, size), C: factor(sums, size)})
	x := sized(&d.other, size)
	for i, q := range a.states {
		mixed := a.mixed[i*size:][:size]
		d.scale(x, sums[i*size:], q.weightStep, d.ones)
		d.multiply(mixed, mixed, d.ones, q.fade)
		d.add(mixed, mixed, x)
	}
}
