package gpu

import (
	"encoding/binary"
	"fmt"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
)

// Kernels compute whole tiles of C and take Depth terms at a time, so they have no edges. Their sources know both.
const (
	Tile  = 64
	Depth = 16
)

// Shared memory has three parts of PartSize bytes: A, B and C. Each matrix lies at the beginning of its part, without
// gaps between its rows.
const (
	PartSize   = 16 << 20
	MemorySize = 3 * PartSize
)

// maxSide is the most rows and columns of a block. Sums of so many int8 terms cannot wrap.
func maxSide(t matrix.Type) int {
	if t == matrix.Float64 {
		return 1024
	}
	return 2048
}

// Block asks a card for a product in shared memory: C = A·B for integers, and C += A·B for floats. M and N are
// multiples of Tile, and K is one of Depth.
type Block struct {
	Type    matrix.Type
	Last    bool // it completes a program's product
	M, N, K uint16
}

// BlockSize is the bytes of an encoded Block.
const BlockSize = offload.MaxRequest

// Append encodes the block.
func (b Block) Append(to []byte) []byte {
	to, _ = binary.Append(to, binary.BigEndian, b) // it has a fixed size
	return to
}

// DecodeBlock refuses a block that does not fit the kernels or the memory.
func DecodeBlock(encoded []byte) (b Block, err error) {
	if n, err := binary.Decode(encoded, binary.BigEndian, &b); err != nil || n != len(encoded) {
		return Block{}, fmt.Errorf("invalid block description of %d bytes", len(encoded))
	}
	fits := func(n, step uint16) bool { return n > 0 && n%step == 0 && int(n) <= maxSide(b.Type) }
	if int(b.Type) >= len(matrix.Types) || !fits(b.M, Tile) || !fits(b.N, Tile) || !fits(b.K, Depth) {
		return Block{}, fmt.Errorf("unsupported GPU block: %s", b)
	}
	return b, nil
}

// String names the block's type and shape.
func (b Block) String() string { return fmt.Sprintf("%s, %d by %d by %d", b.Type, b.M, b.N, b.K) }

// In is the block's matrices in a memory of MemorySize bytes.
func (b Block) In(memory []byte) matrix.Product {
	m, n, k, factor := int(b.M), int(b.N), int(b.K), b.Type.FactorSize()
	part := func(i, rows, columns, size int) matrix.Matrix {
		return matrix.Matrix{Bytes: memory[i*PartSize:][:rows*columns*size], Stride: columns}
	}
	return matrix.Product{Type: b.Type, M: m, N: n, K: k, A: part(0, m, k, factor), B: part(1, k, n, factor), C: part(2, m, n, b.Type.SumSize())}
}

// Pack copies a product of at most a block's size into the memory.
//
// Further rows and columns keep what was there, since nobody reads their sums. Further terms are -0 times +0: only
// -0 leaves every float as it is when it is added, -0 included.
func Pack(memory []byte, p matrix.Product) Block {
	roundUp := func(n, step int) uint16 { return uint16((n + step - 1) / step * step) }
	b := Block{Type: p.Type, M: roundUp(p.M, Tile), N: roundUp(p.N, Tile), K: roundUp(p.K, Depth)}
	to, factor := b.In(memory), p.Type.FactorSize()
	copyMatrix(to.A, p.A, p.M, p.K, factor)
	copyMatrix(to.B, p.B, p.K, p.N, factor)
	clear(to.B.Bytes[p.K*to.N*factor:])
	if p.Type != matrix.Int8 {
		copyMatrix(to.C, p.C, p.M, p.N, factor)
	}
	if p.K < to.K {
		zeros := matrix.Matrix{Bytes: negativeZeros(p.Type)} // without a stride, one row serves for all
		copyMatrix(to.Part(0, 0, p.K, p.M, p.N, 0).A, zeros, p.M, to.K-p.K, factor)
	}
	return b
}

func negativeZeros(t matrix.Type) []byte {
	row, size := make([]byte, Depth*t.FactorSize()), t.FactorSize()
	for sign := size - 1; sign < len(row) && t != matrix.Int8; sign += size {
		row[sign] = 0x80
	}
	return row
}

// copyMatrix copies elements of size bytes.
func copyMatrix(to, from matrix.Matrix, rows, columns, size int) {
	for i := range rows {
		copy(row(to, i, columns, size), row(from, i, columns, size))
	}
}

func row(m matrix.Matrix, i, columns, size int) []byte {
	return m.Bytes[i*m.Stride*size:][:columns*size]
}

// Offer says which products a card takes now, by matrix.Type. The zero value takes none.
type Offer [len(matrix.Types)]Range

// Range is the products of one type that a card takes.
type Range struct {
	From int // those that pay like square matrices of so many rows; 0: none
	Side int // in blocks of at most so many rows, columns and terms
}

// takes compares the harmonic mean of a product's sizes. That is its terms for each element to copy and check, which
// decides whether a card pays.
func (r Range) takes(p matrix.Product) bool {
	m, n, k := float64(p.M), float64(p.N), float64(p.K)
	return r.From > 0 && m*n*k > 0 && 3*m*n*k >= float64(r.From)*(m*n+m*k+n*k)
}

// Append encodes the offer.
func (o Offer) Append(to []byte) []byte {
	for _, r := range o {
		to = binary.BigEndian.AppendUint16(to, uint16(r.From))
		to = binary.BigEndian.AppendUint16(to, uint16(r.Side))
	}
	return to
}

// DecodeOffer refuses an offer of blocks that do not fit the memory.
func DecodeOffer(encoded []byte) (o Offer, err error) {
	if len(encoded) != offload.MaxAnswer {
		return o, fmt.Errorf("invalid GPU offer of %d bytes", len(encoded))
	}
	for i, t := range matrix.Types {
		r := Range{int(binary.BigEndian.Uint16(encoded[4*i:])), int(binary.BigEndian.Uint16(encoded[4*i+2:]))}
		if r.From > 0 && r.Side == 0 || r.Side > maxSide(t) {
			return Offer{}, fmt.Errorf("invalid GPU offer: %s in blocks of %d rows", t, r.Side)
		}
		o[t] = r
	}
	return o, nil
}
