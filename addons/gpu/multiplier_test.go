package gpu

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/matrix"
)

// nearCard is a Link to a card in this process, which spoils its results as it is told.
type nearCard struct {
	offer   Offer
	memory  []byte
	compute func(matrix.Product)
	spoil   func(matrix.Product)
	blocks  int
	refuted bool
}

func (c *nearCard) Offer() Offer { return c.offer }
func (c *nearCard) Refute()      { c.refuted = true }

func (c *nearCard) Compute(b Block) bool {
	if _, err := DecodeBlock(b.Append(nil)); err != nil {
		panic(err)
	}
	p := b.In(c.memory)
	if p.Type == matrix.Int8 {
		clear(p.C.Bytes)
	}
	c.compute(p)
	c.spoil(p)
	c.blocks++
	return true
}

var (
	memory    = make([]byte, MemorySize)
	processor = matrix.NewProcessor(matrix.Supported()[0]).Multiply
)

func near(r Range, seed uint64, spoil func(matrix.Product)) (*nearCard, *Multiplier) {
	c := &nearCard{offer: Offer{r, r, r}, memory: memory, compute: processor, spoil: spoil}
	return c, NewMultiplier(c, memory, processor, rand.New(rand.NewPCG(seed, 0)))
}

func right(m *Multiplier, p matrix.Product) bool {
	want := p.Fork()
	processor(want)
	m.Multiply(p)
	return bytes.Equal(p.C.Bytes, want.C.Bytes)
}

func FuzzMultiplier(f *testing.F) {
	for seed := range uint8(30) {
		f.Add(uint64(seed), seed, 1+seed*7, 200-seed*5, 3+seed*8, seed*9)
	}
	f.Fuzz(func(t *testing.T, seed uint64, typ, m, n, k, side uint8) {
		c, multiplier := near(Range{1, 16 + int(side)}, seed, func(matrix.Product) {})
		if !right(multiplier, matrix.Sample(seed, matrix.Types[typ%3], int(m), int(n), int(k))) || c.refuted {
			t.Errorf("the product is wrong, or a right block was refuted (%t)", c.refuted)
		}
	})
}

// The largest sums of the largest block, where a check that wraps would refute a good card.
func TestLargestBlock(t *testing.T) {
	side := maxSide(matrix.Int8)
	for _, shape := range [][3]int{{side, 64, side}, {64, side, side}} {
		m, n, k := shape[0], shape[1], shape[2]
		factors := matrix.Matrix{Bytes: bytes.Repeat([]byte{0x80}, side*side), Stride: side}
		c, multiplier := near(Range{1, side}, 1, func(matrix.Product) {})
		p := matrix.Product{M: m, N: n, K: k, A: factors, B: factors, C: matrix.Matrix{Bytes: make([]byte, 4*m*n), Stride: n}}
		if !right(multiplier, p) || c.refuted || c.blocks != 1 {
			t.Errorf("%v: refuted %t, in %d blocks", shape, c.refuted, c.blocks)
		}
	}
}

// Modulo 2³², Freivalds' check would miss the highest bit half of the time.
func TestEachWrongBitOfIntegersIsFound(t *testing.T) {
	for seed := range 32 * 20 {
		c, m := near(Range{1, 128}, uint64(seed), func(p matrix.Product) {
			integers(p.C.Bytes)[seed%9*p.N+seed%37] ^= 1 << (seed % 32)
		})
		if !right(m, matrix.Sample(uint64(seed), matrix.Int8, 9, 37, 20)) || !c.refuted {
			t.Fatalf("bit %d was missed, seed %d", seed%32, seed)
		}
	}
}

func TestWrongRowsColumnsAndTilesOfFloatsAreFound(t *testing.T) {
	const m, n = 150, 140
	for seed := range 60 {
		for name, at := range map[string][4]int{
			"row": {seed * 7 % m, 0, 1, n}, "column": {0, seed * 7 % n, m, 1}, "tile": {seed % 3 * Tile, seed / 3 % 3 * Tile, Tile, Tile},
		} {
			c, multiplier := near(Range{1, 256}, uint64(seed), func(p matrix.Product) {
				wrong, size := p.Part(at[0], at[1], 0, at[2], at[3], 0), p.Type.SumSize()
				for i := range wrong.M * wrong.N {
					row(wrong.C, i/wrong.N, wrong.N, size)[i%wrong.N*size] ^= 1
				}
			})
			if !right(multiplier, matrix.Sample(uint64(seed), matrix.Types[1+seed%2], m, n, 5)) || !c.refuted {
				t.Fatalf("a wrong %s was missed, seed %d", name, seed)
			}
		}
	}
}

func TestOnlyProductsThatPayGoToTheCard(t *testing.T) {
	for shape, blocks := range map[[3]int]int{
		{64, 64, 64}: 1, {63, 64, 64}: 0, {1, 900, 900}: 0, {900, 900, 16}: 0, {32, 128, 128}: 1, {129, 128, 257}: 6, {0, 99, 99}: 0,
	} {
		c, m := near(Range{64, 128}, 1, func(matrix.Product) {})
		if !right(m, matrix.Sample(1, matrix.Int8, shape[0], shape[1], shape[2])) || c.blocks != blocks {
			t.Errorf("%v: %d blocks, want %d and the right bytes", shape, c.blocks, blocks)
		}
	}
}

func TestBest(t *testing.T) {
	fast, slow, refused := Ability{Speed: 900, From: 512, Side: 2048}, Ability{Speed: 90, Side: 512}, Ability{Refusal: "it is broken"}
	cards := map[string]Card{
		"integers": {Types: [...]Ability{{Speed: 2000, From: 256, Side: 2048}, refused, refused}},
		"all":      {Types: [...]Ability{fast, fast, slow}},
		"slow":     {Types: [...]Ability{slow, refused, refused}},
		"software": {Software: true, Types: [...]Ability{slow, slow, slow}},
		"broken":   {Types: [...]Ability{refused, refused, refused}},
	}
	for _, c := range []struct {
		among  string
		always bool
		want   string
	}{
		{"integers all slow", false, "all"},
		{"software slow integers", false, "integers"},
		{"software slow", true, "slow"},
		{"broken software", true, "software"},
		{"slow", false, "slow is no faster than the CPU"},
		{"broken", true, "broken cannot be used: it is broken"},
		{"", true, ErrNoCard.Error()},
	} {
		var among []Card
		for name := range strings.FieldsSeq(c.among) {
			card := cards[name]
			card.Name = name
			among = append(among, card)
		}
		best, err := Best(among, c.always)
		if err != nil {
			best.Name = err.Error()
		}
		if best.Name != c.want {
			t.Errorf("of %q, always %t: %q, want %q", c.among, c.always, best.Name, c.want)
		}
	}
}

func FuzzDecodeBlock(f *testing.F) {
	for _, b := range []Block{{0, true, 2048, 2048, 2048}, {2, false, 1024, 1024, 1024}, {2, false, 2048, 2048, 64}, {3, false, 64, 64, 16}, {1, false, 0, 64, 16}} {
		f.Add(b.Append(nil))
	}
	f.Fuzz(func(t *testing.T, encoded []byte) {
		if b, err := DecodeBlock(encoded); err == nil {
			p := b.In(memory)
			if sizes := []int{len(p.A.Bytes), len(p.B.Bytes), len(p.C.Bytes)}; slices.Min(sizes) == 0 || slices.Max(sizes) > PartSize {
				t.Errorf("%s has matrices of %v bytes", b, sizes)
			}
		}
	})
}

func FuzzDecodeOffer(f *testing.F) {
	f.Add(Offer{{1, 2048}, {}, {512, 1024}}.Append(nil))
	f.Add(Offer{{1, 0}, {}, {1, 2048}}.Append(nil))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		o, err := DecodeOffer(encoded)
		if err == nil && !bytes.Equal(o.Append(nil), encoded) || err != nil && o != (Offer{}) {
			t.Errorf("%v, %v", o, err)
		}
	})
}

// BenchmarkCeiling is the speed of a card that takes no time: what copies and checks in a task leave of any card's.
func BenchmarkCeiling(b *testing.B) {
	for _, typ := range matrix.Types {
		for side := 512; side <= maxSide(typ); side *= 2 {
			p := square(typ, side)
			clear(p.A.Bytes) // so that doing nothing is right
			c, m := near(Range{1, side}, 1, func(matrix.Product) {})
			c.compute = func(matrix.Product) {}
			for name, multiply := range map[string]func(matrix.Product){"card": m.Multiply, "processor": processor} {
				b.Run(fmt.Sprint(typ, "/", side, "/", name), func(b *testing.B) {
					for b.Loop() {
						multiply(p)
					}
					b.ReportMetric(2*float64(side*side*side)*float64(b.N)/float64(b.Elapsed()), "GOP/s")
				})
			}
		}
	}
}
