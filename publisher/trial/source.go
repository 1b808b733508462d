package trial

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/sheafgrid/sheaf/client/sandbox"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// source makes tasks as a coordinator does, with what a client would fetch, from the publisher's files.
type source struct {
	plan  *publisher.Plan
	blobs map[task.Digest]io.ReaderAt // those that were needed so far
	open  []io.Closer
}

func newSource(p *publisher.Plan) *source {
	return &source{plan: p, blobs: map[task.Digest]io.ReaderAt{}}
}

func (s *source) close() {
	for _, f := range s.open {
		_ = f.Close() // it was only read
	}
}

// sample makes task i of a level. For a reduction, page says what it reads.
func (s *source) sample(ctx context.Context, level uint8, i uint64, page []byte) (*Sample, error) {
	spec := &s.plan.Spec
	if level == 0 && spec.HasIndex(0) {
		list, err := s.whole(ctx, spec.Split.Index())
		if err != nil {
			return nil, err
		}
		digest, err := task.PageDigest(list, spec.PageOf(0, i))
		if err != nil {
			return nil, err
		}
		if page, err = s.whole(ctx, digest); err != nil {
			return nil, err
		}
	}
	t, err := spec.Task(task.JobID{}, level, i, page)
	if err != nil {
		return nil, err
	}
	module, err := s.whole(ctx, t.Program)
	if err != nil {
		return nil, err
	}
	sample := &Sample{Level: level, Index: i, request: sandbox.ForTask(&t, module)}
	for k, in := range t.Inputs {
		blob, err := s.blob(ctx, in.Blob)
		if err != nil {
			return nil, err
		}
		file := &sample.request.Inputs[k]
		if in.Pieces.IsZero() {
			file.Content = io.NewSectionReader(blob, in.Offset, in.Length)
		} else {
			file.Content, file.Piece = nil, func(_ context.Context, n int64, b []byte) error {
				_, err := blob.ReadAt(b, n*task.PieceSize)
				return err
			}
		}
		sample.Inputs += in.Length
		if in.Digest != in.Blob || level > 0 {
			sample.Own += in.Length
		}
	}
	return sample, nil
}

// blob is one of the job's blobs, to be read anywhere.
func (s *source) blob(ctx context.Context, d task.Digest) (io.ReaderAt, error) {
	if b := s.blobs[d]; b != nil {
		return b, nil
	}
	for i := range s.plan.Blobs {
		if s.plan.Blobs[i].Digest != d {
			continue
		}
		f, err := s.plan.Blobs[i].Open(ctx)
		if err != nil {
			return nil, err
		}
		if at, ok := f.(io.ReaderAt); ok { // a file, of any size
			s.open = append(s.open, f)
			s.blobs[d] = at
			return at, nil
		}
		b, err := io.ReadAll(f)
		_ = f.Close() // it was only read
		if err != nil {
			return nil, err
		}
		s.add(d, b)
		return s.blobs[d], nil
	}
	return nil, fmt.Errorf("the job names %s, which is none of its files", d)
}

// add keeps what is no part of the plan: an output that a reduction reads.
func (s *source) add(d task.Digest, b []byte) { s.blobs[d] = bytes.NewReader(b) }

func (s *source) whole(ctx context.Context, d task.Digest) ([]byte, error) {
	blob, err := s.blob(ctx, d)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.NewSectionReader(blob, 0, sandbox.MaxModule))
}

// counting counts the bytes of inputs that a client would fetch: of large ones only the pieces that are read.
func counting(q sandbox.Request) (counted sandbox.Request, fetched func() int64) {
	n := new(atomic.Int64)
	inputs := make([]sandbox.InputFile, len(q.Inputs))
	for i, in := range q.Inputs {
		if in.Piece == nil {
			n.Add(in.Size)
		} else {
			piece := in.Piece
			in.Piece = func(ctx context.Context, k int64, b []byte) error {
				n.Add(int64(len(b)))
				return piece(ctx, k, b)
			}
		}
		inputs[i] = in
	}
	q.Inputs = inputs
	return q, n.Load
}
