//go:build (linux || windows) && (amd64 || arm64)

package vulkan

import (
	"fmt"
	"io"

	"github.com/sheafgrid/sheaf/internal/tensor"
)

// File is one that a task may load tensors from.
type File struct {
	// Key identifies its contents. A task gets what another has loaded under the same key, without reading the file.
	Key     [32]byte
	Content io.ReaderAt
}

// source identifies loaded tensors.
type source struct {
	key    [32]byte
	offset uint64
	shape  tensor.Shape
}

// weights is a loaded tensor, which stays on the card until its room is needed.
type weights struct {
	*buffer
	users int

	// stored says that it is kept as in its file. Weights are then rounded for each product, which gives the same levels.
	stored bool
}

func (c *Card) forget(s source) {
	c.release(c.kept[s].buffer)
	delete(c.kept, s)
}

// available returns the bytes that are free, or that hold only weights which no task uses, less spareBytes.
func (c *Card) available() uint64 {
	bytes := c.free
	for _, w := range c.kept {
		if w.users == 0 {
			bytes += w.size
		}
	}
	return bytes - min(bytes, spareBytes)
}

// load keeps weights in their smaller form for as long as the rest of the task would not fit otherwise.
func (t *Task) load(op *tensor.Op) *weights {
	c, shape := t.card, op.Shape()
	from := source{t.files[op.File].Key, op.Offset, shape}
	stored := shape.Kind == tensor.Table || t.room > c.available() && uint64(shape.Stored()) < shape.Bytes()
	w := c.kept[from]
	if w != nil && w.users == 0 && stored && !w.stored {
		c.forget(from)
		w = nil
	}
	if w != nil {
		w.users++
		return w
	}
	size := shape.Bytes()
	if stored {
		size = uint64(shape.Stored())
	}
	w = &weights{buffer: c.allocate(size, false), users: 1, stored: stored}
	c.upload(w, shape, io.NewSectionReader(t.files[op.File].Content, int64(op.Offset), shape.Stored()))
	c.kept[from] = w
	t.loading = append(t.loading, from)
	return w
}

func (c *Card) upload(w *weights, shape tensor.Shape, file io.Reader) {
	size := shape.Format.RowBytes(shape.Width)
	atOnce := min(tensor.MaxRows, 4<<20/size)
	for first := 0; first < shape.Rows && c.failure == nil; first += atOnce {
		rows := min(atOnce, shape.Rows-first)
		room, staged := c.stage(rows * size)
		if _, err := io.ReadFull(file, room); err != nil {
			c.fail(fmt.Errorf("reading weights: %w", err))
		} else if w.stored {
			c.copy(w.at(first*size), staged, len(room))
		} else {
			c.expand(levelsIn(w.buffer, shape).from(first), staged, shape, 0, rows)
		}
	}
}

// levels is rounded rows, and their steps.
type levels struct {
	values, steps place
	width         int
}

// levelsIn returns those of a tensor. Their steps follow them.
func levelsIn(b *buffer, s tensor.Shape) levels {
	return levels{b.at(0), b.at(s.Rows * s.Width), s.Width}
}

func (l levels) from(row int) levels {
	l.values.offset += uint64(row * l.width)
	l.steps.offset += uint64(4 * row)
	return l
}

// expand decodes and rounds some stored rows.
func (c *Card) expand(to levels, from place, s tensor.Shape, first, rows int) {
	c.dispatch(rowKernel(s.Width, tensor.Load, s.Format, true), [3]int{1, rows, 1}, rowTerms(rows, s.Width), []place{to.values, to.steps, from},
		0, uint32(s.Width), uint32(s.Format.RowBytes(s.Width)), uint32(tensor.Group(s.Width)), 0, 0, uint32(first))
}
