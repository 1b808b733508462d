package tensor

import "fmt"

// Kind says what a tensor holds.
type Kind uint32

// The kinds. Create makes the first three, and Load the others, which never change.
const (
	Floats  Kind = iota + 1
	Levels       // rows that are rounded to 8 bits, as the left factor of a product
	Cache        // the keys and values of attention; each row is a cell
	Weights      // rows that are rounded to 8 bits, as the right factor
	Table        // rows that Pick decodes exactly
)

// Block is the number of cells that attention takes at once. A sequence's results do not depend on its place in a cache
// as long as its first cell is a multiple of this.
const Block = 64

// Shape describes a tensor. The zero value stands for none.
type Shape struct {
	Kind        Kind
	Rows, Width int
	Head        int    // of a Cache
	Format      Format // of the file that it was loaded from
}

// Shape returns that of the tensor which a Create or Load makes.
func (op *Op) Shape() Shape {
	return Shape{op.Kind, int(op.Rows), int(op.Width), int(op.Head), op.Format}
}

// String describes the shape for messages.
func (s Shape) String() string {
	if s.Kind < Floats || s.Kind > Table {
		return "nothing"
	}
	return fmt.Sprintf("%d by %d (%s)", s.Rows, s.Width, [...]string{"", "floats", "levels", "a cache", "weights", "a table"}[s.Kind])
}

// Bytes returns what a valid shape counts against a program's memory for tensors, on every device.
func (s Shape) Bytes() uint64 {
	const overhead = 256
	row := 4 * s.Width
	switch s.Kind {
	case Levels, Weights:
		row = s.Width + 4
	case Cache:
		row = 3*s.Width + 8*s.Width/s.Head
	case Table:
		row = s.Format.RowBytes(s.Width)
	}
	return uint64(s.heldRows())*uint64(row) + overhead
}

// heldRows includes those with which a CPU pads weights.
func (s Shape) heldRows() int {
	if s.Kind == Weights {
		return wholeParts(s.Rows)
	}
	return s.Rows
}

// Stored returns the bytes that a valid shape takes in its file.
func (s Shape) Stored() int64 { return int64(s.Rows) * int64(s.Format.RowBytes(s.Width)) }

func (s Shape) valid() bool {
	if s.Rows < 1 || s.Width < 1 || s.Width > MaxLogits {
		return false
	}
	narrow := s.Width%32 == 0 && s.Width <= MaxWidth
	switch s.Kind {
	case Floats:
		return true
	case Levels:
		return narrow
	case Cache:
		return narrow && s.Rows%Block == 0 && s.Head > 0 && s.Head%32 == 0 && s.Head <= MaxHead && s.Width%s.Head == 0
	case Weights, Table:
		return narrow && s.Format.RowBytes(s.Width) > 0
	}
	return false
}

// has reports whether the tensor is of a kind and width, and has at least so many rows.
func (s Shape) has(kind Kind, rows, width int) bool {
	return s.Kind == kind && s.Rows >= rows && s.Width == width
}

// takes reports whether the operations from Copy to Turn can write so many rows to the tensor.
func (s Shape) takes(rows int) bool {
	return (s.Kind == Floats || s.Kind == Levels) && s.Rows >= rows && s.Width%16 == 0 && s.Width <= MaxWidth
}
