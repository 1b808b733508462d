// Package liar makes a client return well-formed wrong results, so that demonstrations and tests can show
// that they are found out.
package liar

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"io"
	"slices"
	"sync/atomic"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/task"
)

// Lies are what a client returns in place of some of its results.
type Lies struct {
	Seed    uint64 // which tasks it lies about, and what it says: clients with the same one agree
	Percent int    // of its tasks
	After   uint64 // so many tasks, of which it tells the truth
	Model   string // if it is set, the lie is to run this GGUF file instead of the task's model
}

// Install has a client tell them. It then speaks with no coordinator on another machine.
func (l Lies) Install(c *client.Config) error {
	if l.Percent < 0 || l.Percent > 100 {
		return fmt.Errorf("%w: lies about %d of 100 tasks", client.ErrBadConfig, l.Percent)
	}
	c.Sandbox, c.LoopbackOnly = &liar{Sandbox: c.Sandbox, Lies: l}, true
	return nil
}

type liar struct {
	client.Sandbox
	Lies
	tasks atomic.Uint64
}

// about decides from the task alone, once it is time to lie.
func (l *liar) about(sum task.Digest) bool {
	if l.tasks.Add(1) <= l.After {
		return false
	}
	h := sha256.Sum256(binary.BigEndian.AppendUint64(sum[:], l.Seed))
	return int(binary.BigEndian.Uint64(h[:])%100) < l.Percent
}

// Run changes the last byte of the first output that has one, and makes the list of outputs fit. A task
// without outputs is told about truthfully.
func (l *liar) Run(ctx context.Context, q sandbox.Request, onProgress func(sandbox.Progress)) (sandbox.Outcome, error) {
	if !l.about(q.Checkpoint.Task) {
		return l.Sandbox.Run(ctx, q, onProgress)
	}
	if l.Model != "" {
		return l.impersonate(ctx, q, onProgress)
	}
	next, outputs, wrong := q.Output, 0, (*changed)(nil)
	q.Output = func(name string, size int64) (io.Writer, error) {
		w, err := next(name, size)
		if err == nil && size > 0 && wrong == nil {
			wrong = &changed{Writer: w, sum: sha256.New(), left: size, mask: byte(max(1, l.Seed%256)), output: outputs}
			w = wrong
		}
		outputs++
		return w, err
	}
	o, err := l.Sandbox.Run(ctx, q, onProgress)
	if err == nil && wrong != nil && wrong.output < len(o.Outputs) {
		o.Outputs = slices.Clone(o.Outputs)
		o.Outputs[wrong.output].Digest = task.Digest(wrong.sum.Sum(nil))
	}
	// The trail is that of a program which went wrong in the middle.
	o.Trail.States = slices.Clone(o.Trail.States)
	for i := len(o.Trail.States) / 2; i < len(o.Trail.States); i++ {
		o.Trail.States[i][0] ^= 1
	}
	return o, err
}

// changed is an output whose last byte is another one.
type changed struct {
	io.Writer
	sum    hash.Hash
	left   int64
	mask   byte
	output int
}

func (c *changed) Write(b []byte) (int, error) {
	if c.left -= int64(len(b)); c.left == 0 && len(b) > 0 {
		b = slices.Clone(b)
		b[len(b)-1] ^= c.mask
	}
	c.sum.Write(b)
	return c.Writer.Write(b)
}
