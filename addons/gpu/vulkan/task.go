//go:build (linux || windows) && (amd64 || arm64)

package vulkan

import (
	"encoding/binary"
	"iter"
	"math"
	"math/bits"
	"slices"

	"github.com/sheafgrid/sheaf/internal/tensor"
)

// Task is one program's tensors on a card. It is a tensor.Device.
type Task struct {
	card    *Card
	files   []File
	room    uint64     // what is left of its limit
	tensors []resident // by handle
	loading []source   // weights that the present list adds to the card
}

// resident is a tensor on the card.
type resident struct {
	tensor.Shape
	*buffer
	loaded *weights // nil if the task owns the buffer
}

// Begin starts a task whose tensor.Checker has the given room and files.
func (c *Card) Begin(room uint64, files []File) *Task {
	return &Task{card: c, files: files, room: room, tensors: make([]resident, 1)}
}

// Close frees the task's tensors, except for those that it has loaded.
func (t *Task) Close() {
	for _, r := range t.tensors[1:] {
		if r.loaded != nil {
			r.loaded.users--
		} else {
			t.card.release(r.buffer)
		}
	}
	t.tensors = nil
}

// Run implements tensor.Device. After an error, the task can only be closed. The card must not be used again either,
// unless the error wraps ErrFull or comes from a file.
func (t *Task) Run(l tensor.List, reply []byte) error {
	c, replied := t.card, 0
	t.loading = nil
	for i := 0; i < len(l.Ops) && c.failure == nil; i++ {
		switch op := &l.Ops[i]; op.Code {
		case tensor.Create, tensor.Load:
			t.add(op)
		case tensor.Write:
			t.write(l, op)
		case tensor.Read:
			a := t.tensors[op.A]
			c.copy(c.inbox.at(replied), a.at(4*int(op.First)*a.Width), 4*int(op.Rows)*a.Width)
			replied += 4 * int(op.Rows) * a.Width
		case tensor.Product:
			t.product(op)
		case tensor.Store:
			t.store(l, op)
		case tensor.Attend:
			t.attend(l, op)
		case tensor.Choose:
			t.choose(l, op)
		default:
			t.computeRows(l, op)
		}
	}
	if err := c.finish(); err != nil {
		for _, incomplete := range t.loading {
			c.forget(incomplete)
		}
		return err
	}
	copy(reply, c.inbox.mapped[:replied])
	return nil
}

func (t *Task) add(op *tensor.Op) {
	r := resident{Shape: op.Shape()}
	if op.Code == tensor.Load {
		r.loaded = t.load(op)
		r.buffer = r.loaded.buffer
	} else {
		r.buffer = t.card.allocate(r.Bytes(), false)
		t.card.clear(r.buffer) // it may hold another task's data
	}
	t.room -= min(t.room, r.Bytes())
	t.tensors = append(t.tensors, r)
	if len(t.tensors) > taskBuffers {
		t.card.fail(ErrFull)
	}
}

func (t *Task) write(l tensor.List, op *tensor.Op) {
	out := t.tensors[op.Out]
	words := l.Data[op.Offset:][:int(op.Rows)*out.Width]
	room, staged := t.card.stage(4 * len(words))
	for i, word := range words {
		binary.LittleEndian.PutUint32(room[4*i:], math.Float32bits(tensor.Limit(math.Float32frombits(word))))
	}
	t.card.copy(out.at(4*int(op.First)*out.Width), staged, len(room))
}

// rowKernel returns the kernel for rows of a width. Each thread has a number of parts of 16 values.
func rowKernel(width int, code tensor.Code, format tensor.Format, rounds bool) kernel {
	threads := 256
	if width <= 16*64 {
		threads = 64
	}
	k := kernel{"rows", [11]uint32{uint32(threads), uint32(divideUp(width, 16*threads)), uint32(code), uint32(format)}}
	if rounds {
		k.constants[4] = 1
	}
	return k
}

// rowTerms counts a short row like the longest that one work group could take instead.
func rowTerms(rows, width int) uint64 { return 8 * termsPerByte * uint64(rows*max(width, 16*64)) }

func divideUp(n, by int) int { return (n + by - 1) / by }

// computeRows runs the operations from Copy to Turn.
func (t *Task) computeRows(l tensor.List, op *tensor.Op) {
	out := t.tensors[op.Out]
	a := t.tensors[op.A]
	b := t.tensors[op.B]
	rows := int(op.Rows)
	width := out.Width
	format := tensor.F32
	aBytes := 4 * a.Width
	bStride := b.Width
	to := levelsIn(out.buffer, out.Shape)
	var linear, cubic float32
	switch op.Code {
	case tensor.Pick:
		if a.Kind == tensor.Table {
			format = a.Format
			aBytes = format.RowBytes(width)
		}
	case tensor.Add, tensor.Multiply:
		if b.Rows == 1 {
			bStride = 0
		}
	case tensor.Normalize:
		width = int(op.Head)
	case tensor.Activate:
		linear, cubic = tensor.Activation(op.Mode)
	}
	k, heads := rowKernel(width, op.Code, format, out.Kind == tensor.Levels), out.Width/width
	for first, count := range t.card.pieces(rows, rowTerms(heads, width)) {
		var indexes place
		if op.Code == tensor.Pick {
			indexes = t.card.stageTable(l, table{op.Offset, rows})
		}
		t.card.dispatch(k, [3]int{heads, count, 1}, rowTerms(count*heads, width), []place{to.values, to.steps, a.at(0), b.at(0), t.tensors[op.C].at(0), indexes},
			uint32(first), uint32(width), uint32(aBytes), uint32(tensor.Group(width)), uint32(b.Width), uint32(bStride), op.First, op.Mode,
			math.Float32bits(op.Number), math.Float32bits(tensor.PerValue(width)), math.Float32bits(linear), math.Float32bits(cubic))
	}
}

// pieces divides rows that take so many terms each into pieces that fit into a batch. It yields their starts and sizes.
func (c *Card) pieces(rows int, terms uint64) iter.Seq2[int, int] {
	return func(yield func(int, int) bool) {
		atOnce := int(max(1, c.batchTerms/terms))
		for first := 0; first < rows; first += atOnce {
			if !yield(first, min(atOnce, rows-first)) {
				return
			}
		}
	}
}

// parts returns where a cache has its keys, values and steps.
func (r resident) parts() (keys, values, steps place) {
	return r.at(0), r.at(2 * r.Rows * r.Width), r.at(3 * r.Rows * r.Width)
}

func (t *Task) store(l tensor.List, op *tensor.Op) {
	cache, rows := t.tensors[op.Out], int(op.Rows)
	keys, values, steps := cache.parts()
	heads := cache.Width / cache.Head
	for first, count := range t.card.pieces(rows, rowTerms(heads, cache.Head)) {
		t.card.dispatch(kernel{"store", [11]uint32{64, uint32(cache.Head)}}, [3]int{heads, count, 1}, rowTerms(count*heads, cache.Head),
			[]place{keys, values, steps, t.tensors[op.A].at(0), t.tensors[op.B].at(0), t.card.stageTable(l, table{op.Offset, rows})},
			uint32(first), uint32(cache.Rows), uint32(tensor.Group(cache.Head)))
	}
}

// A work group of attend.comp takes from minQueries to maxQueries.
const minQueries, maxQueries = 4, 16

// attend makes separate dispatches for runs of one row and for longer ones, because they need different kernels.
func (t *Task) attend(l tensor.List, op *tensor.Op) {
	sharing := t.tensors[op.A].Width / t.tensors[op.B].Width
	runs := slices.Collect(tensor.Runs(l.Spans(op), max(1, maxQueries/sharing)))
	t.attendRuns(l, op, slices.DeleteFunc(slices.Clone(runs), func(r tensor.Run) bool { return r.Rows > 1 }), sharing)
	t.attendRuns(l, op, slices.DeleteFunc(runs, func(r tensor.Run) bool { return r.Rows == 1 }), maxQueries/sharing*sharing)
}

// attendRuns computes runs with up to so many queries for each head of the cache.
func (t *Task) attendRuns(l tensor.List, op *tensor.Op, runs []tensor.Run, queries int) {
	c := t.card
	a := t.tensors[op.A]
	cache := t.tensors[op.B]
	keys, values, steps := cache.parts()
	atOnce := min(max(1<<bits.Len(uint(queries-1)), minQueries), maxQueries)
	const termsPerValue = 64 // four, but far slower than in a product
	termsPerBlock := uint64(termsPerValue * tensor.Block * cache.Width * max(queries, atOnce))
	for len(runs) > 0 {
		var words []uint32
		terms := uint64(0)
		for ; len(runs) > 0 && terms < c.batchTerms; runs = runs[1:] {
			words = append(words, runs[0].First, runs[0].Rows, runs[0].Cells.First, runs[0].Cells.End)
			terms += termsPerBlock * uint64(runs[0].Cells.Blocks())
		}
		count := len(words) / 4
		staged := c.stageWords(append(words, l.Data[op.Offset:][:2*op.Rows]...))
		c.dispatch(kernel{"attend", [11]uint32{128, uint32(cache.Head), uint32(atOnce)}}, [3]int{cache.Width / cache.Head, count, divideUp(queries, atOnce)}, terms,
			[]place{t.tensors[op.Out].at(0), a.at(0), keys, values, steps, staged, staged.at(int(staged.offset) + 16*count)},
			uint32(cache.Rows), uint32(tensor.Group(cache.Head)), uint32(a.Width/cache.Width), math.Float32bits(tensor.QueryFactor(op, cache.Head)))
	}
}

func (t *Task) choose(l tensor.List, op *tensor.Op) {
	c := t.card
	out := t.tensors[op.Out]
	logits := t.tensors[op.A]
	rows := int(op.Rows)
	const passes = 100 // over a row, at most
	termsPerRow := passes * rowTerms(1, logits.Width) / 8
	for first, count := range c.pieces(rows, termsPerRow) {
		c.dispatch(kernel{"choose", [11]uint32{min(512, 32*c.subgroup)}}, [3]int{count, 1, 1}, termsPerRow*uint64(count),
			[]place{out.at(0), logits.at(0), c.stageTable(l, table{op.Offset, tensor.RuleWords * rows})}, uint32(first), uint32(logits.Width), uint32(out.Width))
	}
}
