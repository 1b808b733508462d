package sandbox

import (
	"context"
	"io"
	"runtime"

	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/sandbox/wasi"
	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/task"
)

// chooseDevice returns what runs the program's lists until it ends or begins again. A Load's File is an index into
// inputs, which are those of the request unless that has an archive.
func (s *session) chooseDevice(inputs []wasi.Input) tensor.Device {
	if card, lent := s.borrowCard(); lent {
		return card
	}
	var files []io.ReaderAt
	for _, in := range inputs {
		files = append(files, in.Reader())
	}
	return tensor.NewCPU(s.kernels, files)
}

// newDevice is wasi.Config.NewDevice.
func (s *session) newDevice(inputs []wasi.Input) tensor.Device {
	runtime.GC() // the tensors of an earlier beginning must make room
	return &pacedDevice{device: s.chooseDevice(inputs)}
}

// pacedDevice keeps the child small and responsive while it runs lists.
type pacedDevice struct {
	device tensor.Device

	// Go's own collector would wait until the copies of lists are as large as the tensors.
	garbage callGate
}

// Run implements tensor.Device. A worker has only one thread, so there the heartbeat gets a turn between operations.
func (d *pacedDevice) Run(l tensor.List, reply []byte) error {
	d.garbage.collect()
	for inBrowser && len(l.Ops) > 1 && l.Ops[0].Code != tensor.Read {
		if err := d.device.Run(tensor.List{Ops: l.Ops[:1], Data: l.Data}, nil); err != nil {
			return err
		}
		l.Ops = l.Ops[1:]
		yield()
	}
	return d.device.Run(l, reply)
}

// streamInputs has the inputs for which task.Streams holds come in pieces.
func (r *Request) streamInputs() {
	for i := range r.Inputs {
		in := &r.Inputs[i]
		in.streamed = task.Streams(r.Meter, in.Size)
		if in.streamed && in.Piece == nil {
			in.Piece = func(_ context.Context, n int64, b []byte) error {
				_, err := io.ReadFull(io.NewSectionReader(in.Content, n*task.PieceSize, int64(len(b))), b)
				return err
			}
		}
	}
}

// hashInputs computes the digests that the program may ask for, unless the caller has given them.
func (r *Request) hashInputs(ctx context.Context) error {
	for i := range r.Inputs {
		in := &r.Inputs[i]
		if !task.UsesTensors(r.Meter) || !in.Digest.IsZero() || in.Content == nil {
			continue
		}
		n, digest, err := hashing.Read(pace.Interruptible(ctx, io.NewSectionReader(in.Content, 0, in.Size)))
		switch {
		case ctx.Err() != nil:
			return interrupted(ctx)
		case err != nil:
			return inputError(in, n, err)
		}
		in.Digest = digest
	}
	return nil
}
