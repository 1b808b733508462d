package sample

import (
	"encoding/binary"
	"math"
	"math/rand/v2"

	"github.com/sheafgrid/sheaf/internal/tensor"
)

// Builder writes lists with seeded numbers.
type Builder struct {
	tensor.List
	File []byte // what its tensors are loaded from
	Wild bool   // draw any bits, including infinities, NaNs and subnormals

	random  *rand.ChaCha8
	tensors tensor.Handle
}

// NewBuilder returns a builder whose numbers are the same on every machine.
func NewBuilder(seed uint64) *Builder {
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], seed)
	return &Builder{random: rand.NewChaCha8(key)}
}

// Below draws a number.
func (b *Builder) Below(n uint32) uint32 { return uint32(b.random.Uint64() % uint64(n)) }

// Do adds an operation, with the data that it refers to, and returns its output.
func (b *Builder) Do(op tensor.Op, data ...uint32) tensor.Handle {
	if len(data) > 0 {
		op.Offset = uint64(len(b.Data))
		b.Data = append(b.Data, data...)
	}
	if op.Code == tensor.Create || op.Code == tensor.Load {
		b.tensors++
		op.Out = b.tensors
	}
	b.Ops = append(b.Ops, op)
	return op.Out
}

// Create makes a tensor of zeros.
func (b *Builder) Create(kind tensor.Kind, rows, width uint32) tensor.Handle {
	return b.Do(tensor.Op{Code: tensor.Create, Kind: kind, Rows: rows, Width: width})
}

// Floats makes a tensor of numbers from -1 to 1.
func (b *Builder) Floats(rows, width uint32) tensor.Handle {
	words := make([]uint32, rows*width)
	for i := range words {
		words[i] = uint32(b.random.Uint64())
		if !b.Wild {
			words[i] = math.Float32bits(float32(int32(words[i])) * 0x1p-31)
		}
	}
	return b.Do(tensor.Op{Code: tensor.Write, Out: b.Create(tensor.Floats, rows, width), Rows: rows}, words...)
}

// Load makes weights or a table. Tensors share the start of the file, so that a large model needs only a small one.
func (b *Builder) Load(kind tensor.Kind, format tensor.Format, rows, width uint32) tensor.Handle {
	op := tensor.Op{Code: tensor.Load, Kind: kind, Format: format, Rows: rows, Width: width, Offset: 32 * uint64(b.tensors)}
	for len(b.File) < int(op.Offset)+int(op.Shape().Stored()) {
		bits := b.random.Uint64()
		if !b.Wild {
			bits &^= 0x4000_4000_4000_4000 // floats and scales stay below 2
		}
		b.File = binary.LittleEndian.AppendUint64(b.File, bits)
	}
	return b.Do(op)
}
