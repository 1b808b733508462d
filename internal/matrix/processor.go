package matrix

import (
	"fmt"
	"math/bits"
	"strings"
	"unsafe"
)

// Kernels is the code for one kind of processor.
type Kernels struct {
	Name string // as people choose it
	of   [len(Types)]*kernel

	whole func(Product) // in their place: code that takes a product as it is
}

// Supported lists the kernels that this processor can run: the fastest first, and plain Go last.
func Supported() []Kernels { return append(vectorKernels(), plain) }

// Named returns the supported kernels with a name. The empty name stands for the fastest.
func Named(name string) (Kernels, error) {
	var names []string
	for _, k := range Supported() {
		if name == "" || name == k.Name {
			return k, nil
		}
		names = append(names, k.Name)
	}
	return Kernels{}, fmt.Errorf("no matrix kernels named %q are available on this CPU; choose one of %s", name, strings.Join(names, ", "))
}

// A product is cut as in Goto's and BLIS's algorithm. A block of B is packed into panels that stay in the second cache;
// a strip of A's rows is packed and stays in the first; a kernel keeps a tile of C in registers while it walks along the
// strip and one panel. The assembly knows stripStride, too.
const (
	maxSteps    = 256             // of a kernel's loop in one call
	maxPanels   = 16              // in a block
	maxRows     = 8               // of a tile
	maxWidth    = 128             // bytes of a tile's row, and of a panel's step
	stripStride = maxSteps*8 + 64 // bytes; no power of two, which would put all rows into one set of the cache
	panelSize   = (maxSteps + 1) * maxWidth

	aheadPerStep = 16 // bytes that a kernel for integers may prefetch
)

// kernel computes tiles of one type.
type kernel struct {
	rows, columns int // of a tile
	group         int // terms in a step

	// tile adds so many steps to a whole tile of C, whose rows are stride bytes apart. Meanwhile, it may prefetch
	// what begins at ahead.
	tile func(steps int, strip, panel, c *byte, stride int, ahead *byte)

	// packRow makes a strip's row of a row of A.
	packRow func(to, from []byte)

	// packPanel makes a panel of steps·group whole rows of B, which are stride bytes apart.
	packPanel func(steps int, panel, b *byte, stride int)

	// narrower, if not nil, has fewer columns and reads the same strips.
	narrower *kernel
}

// blockColumns is the width of a block: a power of two, rounded up to whole panels. With AVX2, a block then fills about
// half of the second cache of Zen 2 and Zen 3.
func (k *kernel) blockColumns() int {
	power := 1 << (bits.Len(uint(maxPanels*k.columns)) - 1)
	return (power + k.columns - 1) / k.columns * k.columns
}

// fit returns the narrowest variant of k that covers the given number of columns.
func (k *kernel) fit(columns int) *kernel {
	for k.narrower != nil && columns <= k.narrower.columns {
		k = k.narrower
	}
	return k
}

// Processor multiplies with one kind of kernels, one product at a time.
type Processor struct {
	kernels Kernels
	room    *room // nil until the first product: most programs make none
}

// room is what a product works in. Go aligns so large an object to a page, and so each field to a line of the cache.
type room struct {
	panels [maxPanels * panelSize]byte
	strip  [maxRows * stripStride]byte
	edgeB  [maxSteps * maxWidth]byte // a panel's rows, filled up with zeros
	edgeC  [maxRows * maxWidth]byte  // a tile that reaches beyond C
}

// NewProcessor multiplies with the given kernels, which are of Supported.
func NewProcessor(k Kernels) *Processor { return &Processor{kernels: k} }

// Multiply computes a product. It panics if a matrix is shorter than its shape says.
func (r *Processor) Multiply(p Product) {
	if r.kernels.whole != nil {
		r.kernels.whole(p)
		return
	}
	if r.room == nil {
		r.room = new(room)
	}
	k := r.kernels.of[p.Type]
	depth, width := maxSteps*k.group, k.blockColumns()
	for j := 0; j < p.N && p.M > 0; j += width {
		for l := 0; l < p.K; l += depth {
			block := p.Part(0, j, l, p.M, min(width, p.N-j), min(depth, p.K-l))
			r.room.multiply(k, &block)
		}
	}
}

// multiply computes a product whose B fits into the panels. A strip's first tiles each prefetch a row of the next.
// Integers usually have few rows and a B that is not cached, so their tiles prefetch its next block instead.
func (r *room) multiply(k *kernel, p *Product) {
	factor, sum := p.Type.FactorSize(), p.Type.SumSize()
	steps, stride := (p.K+k.group-1)/k.group, p.C.Stride*sum
	r.packPanels(k, p, steps)
	var nextB []byte
	if size := p.K * p.N; p.Type == Int8 && p.B.Stride == p.N {
		nextB = p.B.Bytes[size:min(2*size, len(p.B.Bytes))]
	}
	for i := 0; i < p.M; i += k.rows {
		rows := min(k.rows, p.M-i)
		for row := range rows {
			k.packRow(r.strip[row*stripStride:], p.A.from(i+row, 0, factor).Bytes[:p.K*factor])
		}
		for j, next := 0, i+rows; j < p.N; j, next = j+k.columns, next+1 {
			columns := min(k.columns, p.N-j)
			fitted, panel := k.fit(columns), r.panel(j*sum, steps)
			ahead := &r.strip[0] // already cached
			if len(nextB) > 0 {
				ahead = &nextB[0]
				nextB = nextB[min(steps*aheadPerStep, len(nextB)):]
			} else if p.Type != Int8 && next < min(i+2*k.rows, p.M) {
				ahead = &p.A.Bytes[next*p.A.Stride*factor]
			}
			c := p.C.from(i, j, sum).Bytes[:(rows-1)*stride+columns*sum]
			if rows == k.rows && columns == fitted.columns {
				fitted.tile(steps, &r.strip[0], panel, &c[0], stride, ahead)
				continue
			}
			copyRows(r.edgeC[:], maxWidth, c, stride, rows, columns*sum)
			fitted.tile(steps, &r.strip[0], panel, &r.edgeC[0], maxWidth, ahead)
			copyRows(c, stride, r.edgeC[:], maxWidth, rows, columns*sum)
		}
	}
}

// panel returns the panel for the tiles that begin offset bytes into a row of C. Panels follow each other closely, so
// that they fill the cache evenly. Each has room for one extra step, in which some kernels keep sums.
func (r *room) panel(offset, steps int) *byte { return &r.panels[offset*(steps+1)] }

// packPanels packs all of B. Only integers have groups of several terms, so zeros that fill one up change no sum.
func (r *room) packPanels(k *kernel, p *Product, steps int) {
	factor := p.Type.FactorSize()
	stride := p.B.Stride * factor
	for j := 0; j < p.N; j += k.columns {
		columns := min(k.columns, p.N-j)
		fitted, panel := k.fit(columns), r.panel(j*p.Type.SumSize(), steps)
		width, whole := columns*factor, fitted.columns*factor
		b := p.B.from(0, j, factor).Bytes[:(p.K-1)*stride+width]
		if width == whole && p.K == steps*k.group {
			fitted.packPanel(steps, panel, &b[0], stride)
			continue
		}
		clear(r.edgeB[:steps*k.group*whole])
		copyRows(r.edgeB[:], whole, b, stride, p.K, width)
		fitted.packPanel(steps, panel, &r.edgeB[0], whole)
	}
}

// copyRows copies rows of width bytes; strides are in bytes.
func copyRows(to []byte, toStride int, from []byte, fromStride, rows, width int) {
	for row := range rows {
		copy(to[row*toStride:][:width], from[row*fromStride:])
	}
}

// copyRow is the packRow of kernels that read A as it is.
func copyRow(to, from []byte) { copy(to, from) }

// copyPanel is the packPanel of kernels that read B as it is, one Row in each step.
func copyPanel[Row any](steps int, panel, b *byte, stride int) {
	to := unsafe.Slice((*Row)(unsafe.Pointer(panel)), steps)
	for step := range to {
		to[step] = *(*Row)(unsafe.Add(unsafe.Pointer(b), step*stride))
	}
}

// plain runs everywhere.
var plain = Kernels{Name: "plain", of: [...]*kernel{
	Int8:    {2, 4, 1, plainTile[int8, int32], copyRow, copyPanel[[4]int8], nil},
	Float32: {2, 4, 1, plainTile[float32, float32], copyRow, copyPanel[[4]float32], nil},
	Float64: {2, 4, 1, plainTile[float64, float64], copyRow, copyPanel[[4]float64], nil},
}}

// plainTile has two rows of four sums: as many as Go keeps in registers. The conversions forbid it to fuse.
func plainTile[F factor, S sum](steps int, strip, panel, c *byte, stride int, _ *byte) {
	upper := unsafe.Slice((*F)(unsafe.Pointer(strip)), steps)
	lower := unsafe.Slice((*F)(unsafe.Add(unsafe.Pointer(strip), stripStride)), steps)
	b := unsafe.Slice((*[4]F)(unsafe.Pointer(panel)), steps)
	u, v := (*[4]S)(unsafe.Pointer(c)), (*[4]S)(unsafe.Add(unsafe.Pointer(c), stride))
	u0, u1, u2, u3, v0, v1, v2, v3 := u[0], u[1], u[2], u[3], v[0], v[1], v[2], v[3]
	for l := range b {
		x, y, row := S(upper[l]), S(lower[l]), &b[l]
		u0, v0 = u0+S(x*S(row[0])), v0+S(y*S(row[0]))
		u1, v1 = u1+S(x*S(row[1])), v1+S(y*S(row[1]))
		u2, v2 = u2+S(x*S(row[2])), v2+S(y*S(row[2]))
		u3, v3 = u3+S(x*S(row[3])), v3+S(y*S(row[3]))
	}
	*u, *v = [4]S{u0, u1, u2, u3}, [4]S{v0, v1, v2, v3}
	for j := range u {
		u[j], v[j] = canonical(u[j]), canonical(v[j])
	}
}
