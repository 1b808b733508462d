//go:build (linux || windows) && (amd64 || arm64)

package vulkan

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/tensor"
)

// products is how a card computes them. Every way gives the same bits.
type products struct {
	few, many tile // for products of up to fewRows rows, and for the others
	fill      int  // the work groups that keep the card busy
}

const fewRows = 64

// tile is a variant of the product's kernel.
type tile struct {
	m, n, k        int // of a work group
	wm, wn, stages int // of a subgroup that uses matrix units; 0 for dot products
}

var (
	dotTiles  = []tile{{m: 64, n: 64, k: 64}, {m: 128, n: 128, k: 64}}
	unitTiles = []tile{
		{64, 64, 64, 32, 32, 2},
		{64, 64, 128, 32, 32, 1},
		{64, 128, 128, 32, 32, 1},
		{128, 128, 64, 32, 32, 1},
		{128, 128, 64, 64, 32, 2},
		{128, 128, 64, 64, 64, 2},
		{128, 128, 128, 64, 32, 1},
		{128, 128, 128, 64, 64, 1},
		{128, 256, 64, 64, 64, 1},
	}
)

// maxUnits bounds the matrices of sums in a subgroup. A shader with more can take minutes to compile.
const maxUnits = 16

// String names the variant for people.
func (t tile) String() string {
	if t.stages == 0 {
		return fmt.Sprintf("dot products in tiles of %d×%d", t.m, t.n)
	}
	return fmt.Sprintf("matrix units in tiles of %d×%d×%d, %d×%d for each subgroup", t.m, t.n, t.k, t.wm, t.wn)
}

// tiles returns the variants that the card can run.
func (c *Card) tiles() []tile {
	unfit := func(t tile) bool {
		m := int(c.unit[0])
		n := int(c.unit[1])
		k := int(c.unit[2])
		shared := t.stages * (t.m + t.n) * (t.k + 16)
		return m == 0 || t.wm%m != 0 || t.wn%n != 0 || t.k%k != 0 || k%8 != 0 || t.wm/m*t.wn/n > maxUnits || shared > int(c.sharedMemory)
	}
	return slices.Concat(dotTiles, slices.DeleteFunc(slices.Clone(unitTiles), unfit))
}

func (c *Card) productKernel(t tile) kernel {
	if t.stages == 0 {
		return kernel{"dots", [11]uint32{uint32(t.m * t.n / 64), uint32(t.m), uint32(t.n), uint32(t.k)}}
	}
	threads := uint32(t.m/t.wm*t.n/t.wn) * c.subgroup
	k := kernel{"units", [11]uint32{threads, uint32(t.m), uint32(t.n), uint32(t.k), uint32(t.wm), uint32(t.wn), uint32(t.stages), c.unit[0], c.unit[1], c.unit[2], threads}}
	if c.unit[2]%16 != 0 {
		k.shader = "narrow-units"
	}
	return k
}

// product takes as many columns at once as fit into a batch, and into the scratch buffer if the weights must be expanded.
func (t *Task) product(op *tensor.Op) {
	const least = 256 // columns
	c := t.card
	out := t.tensors[op.Out]
	a := t.tensors[op.A]
	w := t.tensors[op.B]
	rows := int(op.Rows)
	atOnce := min(int(c.batchTerms/productTerms(rows, 1, w.Width)), tensor.MaxLogits)
	if w.loaded.stored {
		atOnce = min(atOnce, scratchBytes/(w.Width+4), 1<<15)
	}
	atOnce = divideUp(divideUp(w.Rows, divideUp(w.Rows, max(atOnce/least, 1)*least)), least) * least // in equal parts
	for first := 0; first < w.Rows; first += atOnce {
		columns := min(atOnce, w.Rows-first)
		b := levelsIn(w.buffer, w.Shape).from(first)
		if w.loaded.stored {
			b = levelsIn(c.expanded.next(), tensor.Shape{Rows: columns, Width: w.Width})
			c.expand(b, w.at(0), w.Shape, first, columns)
		}
		c.multiply(out.at(4*first), out.Width, levelsIn(a.buffer, a.Shape), b, rows, columns)
	}
}

// productTerms counts at least the time that it takes to read the weights.
func productTerms(rows, columns, width int) uint64 {
	return uint64(max(rows, termsPerByte)) * uint64(columns) * uint64(width)
}

func (c *Card) multiply(out place, stride int, a, b levels, rows, columns int) {
	const maxPlanes, leastTerms = 8, 256
	t := c.many
	if rows <= fewRows {
		t = c.few
	}
	grid := [3]int{divideUp(rows, t.m), divideUp(columns, t.n), 1}
	planes := max(1, min(divideUp(c.fill, grid[0]*grid[1]), maxPlanes, a.width/leastTerms, scratchBytes/(4*rows*columns)))
	grid[2] = planes
	numbers := []uint32{
		uint32(rows), uint32(columns), uint32(a.width / 16), uint32(stride), uint32(planes), uint32(divideUp(a.width, planes*t.k) * t.k / 16),
		math.Float32bits(tensor.PerValue(tensor.Group(a.width))),
	}
	sums := out
	if planes > 1 {
		sums = c.planes.next().at(0)
	}
	c.dispatch(c.productKernel(t), grid, productTerms(rows, columns, a.width), []place{sums, a.values, a.steps, b.values, b.steps}, numbers...)
	if planes > 1 {
		c.dispatch(kernel{"finish", [11]uint32{256}}, [3]int{divideUp(columns, 256), rows, 1}, rowTerms(rows, columns), []place{out, sums, a.steps, {}, b.steps}, numbers...)
	}
}

// Tune chooses the card's fastest variants. It returns their speed in 10⁹ multiplications and additions a second.
func (c *Card) Tune() (speed float64, err error) {
	side, rows := 4096, 1024
	tiles := c.tiles()
	if c.Software {
		side, rows = 256, 128
		tiles = tiles[:1] // compiling the others takes minutes
	}
	const copies = 6 // of the weights, which a model would not find in the card's cache either
	shape := tensor.Shape{Kind: tensor.Levels, Rows: copies * side, Width: side}
	factors, out := c.allocate(shape.Bytes(), false), c.allocate(uint64(4*rows*side), false)
	defer c.release(factors)
	defer c.release(out)
	c.clear(factors)
	measure := func(p products, rows, times int) time.Duration {
		c.products = p
		best := time.Hour
		for range 3 { // the first time compiles the kernel
			began, l := time.Now(), levelsIn(factors, shape)
			for i := range times {
				c.multiply(out.at(0), side, l, l.from(i%copies*side), rows, side)
			}
			c.drain()
			best = min(best, time.Since(began))
		}
		return best
	}

	var chosen products
	forMany, forFew := time.Hour, time.Hour
	for _, t := range tiles {
		took := measure(products{many: t}, rows, 2)
		if took < forMany {
			chosen.many = t
			forMany = took
			speed = 2 * 2 * float64(rows*side*side) / float64(max(took, time.Microsecond))
			c.batchTerms = max(c.batchTerms, uint64(speed/2*float64(batchTime)))
		}
		for fill := 64; fill <= 512 && t.m <= fewRows; fill *= 2 {
			took := measure(products{few: t, fill: fill}, fewRows, 2*copies)
			if took < forFew {
				chosen.few = t
				chosen.fill = fill
				forFew = took
			}
		}
	}
	c.products = chosen
	return speed, c.finish()
}

// Variant says how the card computes large products.
func (c *Card) Variant() string { return c.many.String() }
