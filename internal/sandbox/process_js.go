package sandbox

import (
	"context"
	"fmt"
	"io"
	"strings"
	"syscall/js"
	"time"

	"github.com/sheafgrid/sheaf/internal/platform/browser"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/task"
)

// ErrSilent means that a worker was ended because it gave no sign of life. It wraps ErrUnfit: the program is not to blame.
var ErrSilent = fmt.Errorf("%w: its worker stopped responding", ErrUnfit)

// process is a worker that runs a program: a Child of addons/site/tab/assets/children.js.
type process struct {
	requests io.Writer
	replies  io.Reader
	child    js.Value
	done     chan struct{} // nil: only saves waits for it
}

func (r *run) start(uint64) (p *process, ended func(), err error) {
	m := r.findResident()
	if m != nil {
		p = startWorker("", r.rehearsed, m.compiled)
	} else {
		p = startWorker(r.Digest.String(), r.rehearsed, js.Undefined())
	}
	return p, p.end, nil
}

// beginSave and hurrySave are for native programs, which a browser does not run.
func (*process) beginSave() func() time.Duration { return nil }
func (*process) hurrySave()                      {}

// startWorker takes the arguments of Child's constructor.
func startWorker(program string, rehearsed bool, compiled js.Value) *process {
	p := &process{child: js.Global().Call("startChild", program, rehearsed, compiled)}
	p.requests, p.replies = p, &browser.Reader{Context: context.Background(), From: p.child} // kill ends a read
	return p
}

func (r run) runIsolated(ctx context.Context, step func(run, context.Context) (Outcome, error)) (Outcome, error) {
	return step(r, ctx)
}

// Write sends b to the worker, and waits while much is on its way.
func (p *process) Write(b []byte) (int, error) {
	if _, err := browser.Await(context.Background(), p.child.Call("write", browser.Array(b))); err != nil {
		return 0, err
	}
	return len(b), nil
}

func (p *process) kill()          { p.child.Call("kill") }
func (p *process) end()           { p.kill() }
func (p *process) halt(stop bool) { p.child.Call("hold", stop) }

// usage and resident know nothing: a browser does not tell what a worker takes.
func (*process) usage() (child.Stat, bool) { return child.Stat{}, false }
func (*process) resident() uint64          { return 0 }
func (*process) terminated() bool          { return false }

func (p *process) cpu() time.Duration {
	return time.Duration(p.child.Call("busy").Int()) * time.Millisecond
}

// death is the error about a worker that is gone and gave no answer.
func (p *process) death() error {
	said := task.CleanText(p.child.Get("said").String())
	switch {
	case p.child.Get("silent").Bool():
		return ErrSilent
	case p.child.Get("overflowed").Bool():
		return fmt.Errorf("%w: its calls nest more deeply than a browser allows", ErrUnfit)
	case strings.Contains(said, "out of memory"):
		return fmt.Errorf("%w: %w", ErrUnfit, ErrNoMemory)
	}
	return fmt.Errorf("%w: %s", ErrChildDied, said)
}

// packer and unpacker leave the blocks of states as they are: zstd would make the client a tenth larger.
type (
	packer   struct{}
	unpacker struct{}
)

func newPacker() (*packer, error)     { return &packer{}, nil }
func newUnpacker() (*unpacker, error) { return &unpacker{}, nil }

func (*packer) EncodeAll(block, to []byte) []byte            { return append(to, block...) }
func (*unpacker) DecodeAll(block, to []byte) ([]byte, error) { return append(to, block...), nil }
func (*unpacker) Close()                                     {}
