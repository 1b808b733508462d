package pace

import (
	"context"
	"io"
)

// Interruptible returns a reader that fails once ctx has ended, so that a long copy can be cancelled.
func Interruptible(ctx context.Context, r io.Reader) io.Reader { return interruptible{ctx, r} }

type interruptible struct {
	ctx context.Context
	r   io.Reader
}

func (c interruptible) Read(b []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(b)
}
