package sandbox

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox/dump"
	"github.com/sheafgrid/sheaf/task"
)

// errEnded: the child ended, or was killed, before it had answered.
var errEnded = errors.New("no reply received")

// errUnasked: the child sent the program's state, and was not asked to.
var errUnasked = errors.New("received a checkpoint that was not requested")

// receiveOutcome reads the answer. Errors wrap errEnded, ErrBadReply, what the child says, or a card's or a writer's error.
func (r *run) receiveOutcome(replies io.Reader, feed *feed) (Outcome, error) {
	var buffer []byte
	landlock := 0
	translated := !r.wanted
	for {
		kind, payload, err := readReply(replies, &buffer)
		if err != nil {
			return Outcome{}, err
		}
		if err := r.card.serve(kind, payload); err != nil {
			return Outcome{}, err
		}
		switch kind {
		case frameBorrow, frameList: // they have been served
		case frameWalls:
			if len(payload) != 1 {
				err = errors.New("invalid isolation report")
				break
			}
			landlock = int(payload[0])
		case frameTranslation:
			if translated {
				err = errors.New("received compiled code that was not requested")
				break
			}
			translated = true
			made, err := receiveTranslation(replies, payload)
			if err != nil {
				return Outcome{}, err
			}
			r.keep(made)
		case frameProgress:
			var p Progress
			if p, err = decodeProgress(payload); err != nil {
				break
			}
			r.saves.progress(p)
			if r.onProgress != nil {
				p.Compiling = r.compiling
				r.onProgress(p)
			}
		case frameStdout:
			r.log.Stdout = string(payload)
		case frameStderr:
			r.log.Stderr = string(payload)
		case frameNeed:
			var n need
			if n, err = decodeNeed(payload, r.Inputs); err == nil {
				err = feed.ask(n)
			}
		case frameUnit:
			err = r.units.serve(payload)
		case frameState, frameUnsaved:
			err = r.receiveState(kind, payload)
		case framePassed, frameTrail:
			if !r.passed {
				err = errUnasked
				break
			}
			err = r.keeper.Passed.receive(kind, payload)
		case frameFailure:
			var failure error
			if failure, err = decodeFailure(payload); err == nil {
				return Outcome{}, failure
			}
		case frameOutcome:
			var o Outcome
			if o, err = decodeOutcome(payload, r.Limits); err == nil {
				if r.saves.suspects(&o) {
					return Outcome{}, failedResuming(o.Exit)
				}
				o.Landlock = landlock
				if o.Exit.Trap() {
					r.receiveTrap(replies, &buffer, &o)
				} else if r.dropsStream() {
					o.Log = r.log.Clean()
				}
				err = receiveContents(replies, &buffer, &o, r.Output)
				return o, err
			}
		default:
			err = fmt.Errorf("unexpected frame %q at the start of a reply", byte(kind))
		}
		if err != nil {
			return Outcome{}, fmt.Errorf("%w: %w", ErrBadReply, err)
		}
	}
}

// receiveState takes a part of a checkpoint.
func (r *run) receiveState(kind frameKind, payload []byte) error {
	switch {
	case r.saves != nil:
		return r.saves.receive(kind, payload)
	case r.keeper == nil || kind != frameState:
		return errUnasked
	}
	r.keeper.take(payload)
	return nil
}

// receiveContents reads the outputs' bytes, hands them on or keeps them, and computes their digests.
func receiveContents(replies io.Reader, buffer *[]byte, o *Outcome, output func(string, int64) (io.Writer, error)) error {
	if output == nil {
		output = o.keepContent
	}
	for i := range o.Outputs {
		f := &o.Outputs[i]
		w, err := output(f.Name, f.Size)
		if err != nil {
			return fmt.Errorf("output %q: %w", f.Name, err)
		}
		hash := sha256.New()
		for left := f.Size; left > 0; {
			kind, payload, err := readReply(replies, buffer)
			if err != nil {
				return err
			}
			if kind != frameContent || len(payload) == 0 || int64(len(payload)) > left {
				return fmt.Errorf("%w: unexpected frame %q of %d bytes while waiting for %d more bytes of %q", ErrBadReply, byte(kind), len(payload), left, f.Name)
			}
			hash.Write(payload)
			if _, err := w.Write(payload); err != nil {
				return fmt.Errorf("output %q: %w", f.Name, err)
			}
			left -= int64(len(payload))
		}
		f.Digest = task.Digest(hash.Sum(nil))
	}
	return nil
}

// keepContent is the default for Request.Output. It adds the next output to Contents.
func (o *Outcome) keepContent(_ string, size int64) (io.Writer, error) {
	content := make([]byte, size)
	o.Contents = append(o.Contents, content)
	return bytes.NewBuffer(content[:0]), nil // it has room for the whole output, so it writes in place
}

// readReply reads a frame of the child's. Errors wrap ErrBadReply or errEnded.
func readReply(replies io.Reader, buffer *[]byte) (frameKind, []byte, error) {
	kind, payload, err := readFrame(replies, buffer)
	switch {
	case err == nil:
		return kind, payload, nil
	case errors.Is(err, errFrame):
		return 0, nil, fmt.Errorf("%w: %w", ErrBadReply, err)
	}
	return 0, nil, fmt.Errorf("%w: %w", errEnded, err) // cut short, or the pipe is gone
}

// maxBlock is the most bytes that a compressed block may have: one that cannot be compressed grows a little.
const maxBlock = dump.BlockSize + 64<<10

// share is the part of a program's time that saving it may take, as a divisor.
const share = 100

// sender sends a state to the parent, in compressed blocks.
type sender struct {
	replies *replies
	kind    frameKind
	packer  *packer
	frame   []byte
}

// Write sends a block.
func (s *sender) Write(block []byte) (int, error) {
	if s.packer == nil {
		var err error
		if s.packer, err = newPacker(); err != nil {
			return 0, err
		}
		s.frame = newFrame(maxBlock)
	}
	s.frame = s.packer.EncodeAll(block, s.frame[:frameHead])
	return len(block), s.replies.send(s.kind, s.frame)
}

// packBlocks writes a state as blocks reads it, and returns how many bytes that are.
func packBlocks(to io.Writer, plain io.Reader) (size int64, err error) {
	z, err := newPacker()
	if err != nil {
		return 0, err
	}
	block := make([]byte, dump.BlockSize)
	for {
		n, err := io.ReadFull(plain, block)
		if n > 0 {
			packed := z.EncodeAll(block[:n], nil)
			b := append(binary.AppendUvarint(nil, uint64(len(packed))), packed...)
			if _, err := to.Write(b); err != nil {
				return 0, err
			}
			size += int64(len(b))
		}
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return size, nil
		}
		if err != nil {
			return 0, err
		}
	}
}

// saver sends states for a program to go on from, when one is due.
type saver struct {
	sender
	every time.Duration // 0: nobody keeps them
	due   atomic.Bool
}

func newSaver(r *replies, every time.Duration) *saver {
	return &saver{sender: sender{replies: r, kind: frameState}, every: every}
}

// rest makes the next state due after a while, which is longer where the last one took long.
func (s *saver) rest(took time.Duration) {
	s.due.Store(false)
	if s.every > 0 {
		time.AfterFunc(max(s.every, share*took), func() { s.due.Store(true) })
	}
}

// end says that the state is complete.
func (s *saver) end() error { return s.replies.send(frameState, newFrame(0)) }

// blocks reads a state that lies in blocks, each behind its length.
type blocks struct {
	from     blockReader
	unpacker *unpacker
	block    []byte
	plain    []byte
	left     []byte // of plain
}

type blockReader interface {
	io.Reader
	io.ByteReader
}

func newBlocks(from blockReader) (*blocks, error) {
	d, err := newUnpacker()
	return &blocks{from: from, unpacker: d}, err
}

// Read reads plain bytes.
func (b *blocks) Read(to []byte) (int, error) {
	for len(b.left) == 0 {
		n, err := binary.ReadUvarint(b.from)
		if errors.Is(err, io.EOF) {
			return 0, io.EOF
		}
		if err != nil || n == 0 || n > maxBlock {
			return 0, fmt.Errorf("invalid block of %d bytes: %w", n, err)
		}
		b.block = slices.Grow(b.block[:0], int(n))[:n]
		if _, err := io.ReadFull(b.from, b.block); err != nil {
			return 0, fmt.Errorf("truncated block: %w", err)
		}
		if b.plain, err = b.unpacker.DecodeAll(b.block, b.plain[:0]); err != nil {
			return 0, fmt.Errorf("decompressing a block: %w", err)
		}
		b.left = b.plain
	}
	n := copy(to, b.left)
	b.left = b.left[n:]
	return n, nil
}
