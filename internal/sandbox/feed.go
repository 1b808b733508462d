package sandbox

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/task"
)

// feed gives a child the pieces of inputs that it reads. One goroutine reads what it asks for, another serves.
type feed struct {
	inputs []InputFile
	asked  [][]uint8 // how often, by input and piece
	needs  chan wish // asked for and not begun

	fetching sync.Mutex // a graphics card fetches pieces too
}

// wish is a piece that the child has asked for.
type wish struct {
	need
	timed bool // the limit on time runs on while the child waits
}

func newFeed(inputs []InputFile) *feed {
	f := &feed{inputs: inputs, asked: make([][]uint8, len(inputs)), needs: make(chan wish, 1)}
	for i, in := range inputs {
		if in.pieced() {
			f.asked[i] = make([]uint8, task.Pieces(in.Size))
		}
	}
	return f
}

// ask takes what the child asks for, and refuses what no honest child does: while it waits its time stands still, so
// there must be an end. A streamed input may be read any number of times, so from the third on, the time counts.
func (f *feed) ask(n need) error {
	w := f.count(n)
	if w.timed && !f.inputs[n.input].streamed {
		return fmt.Errorf("piece %d of input %d was requested three times", n.piece, n.input)
	}
	select {
	case f.needs <- w:
		return nil
	default:
		return fmt.Errorf("piece %d of input %d was requested before an earlier piece arrived", n.piece, n.input)
	}
}

// count notes that a piece is needed once more.
func (f *feed) count(n need) wish {
	asked := &f.asked[n.input][n.piece]
	w := wish{need: n, timed: *asked == 2}
	*asked = min(*asked+1, 2)
	return w
}

// end says that nothing will be asked any more.
func (f *feed) end() { close(f.needs) }

// run serves until end is called, or ctx ends. Errors are ErrInput or, where the child or ctx has ended, any other.
func (f *feed) run(ctx context.Context, p *process, wall *wall) error {
	var frame []byte
	for n := range f.needs {
		if frame == nil {
			frame = newFrame(task.PieceSize)[:frameHead+task.PieceSize]
		}
		in := &f.inputs[n.input]
		from, size := in.piece(n.piece)
		frame := frame[:frameHead+size]
		err := f.fetch(ctx, n, frame[frameHead:], wall)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			p.kill()
			return inputError(in, from, err)
		}
		if err := writeFrame(p.requests, framePiece, frame); err != nil {
			return err
		}
	}
	return nil
}

func (f *feed) fetch(ctx context.Context, w wish, b []byte, wall *wall) error {
	f.fetching.Lock()
	defer f.fetching.Unlock()
	if !w.timed {
		wall.pause()
		defer wall.resume()
	}
	return f.inputs[w.input].Piece(ctx, w.piece, b)
}

// wall is an attempt's limit on time. It stands still while the program is held or waits for a piece.
type wall struct {
	mu     sync.Mutex
	timer  *time.Timer
	left   time.Duration // as of began
	began  time.Time
	pauses int // that have not ended
}

// startWall calls passed when so much time has passed.
func startWall(limit time.Duration, passed func()) *wall {
	return &wall{timer: time.AfterFunc(limit, passed), left: limit, began: time.Now()}
}

func (w *wall) pause() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pauses++
	if w.pauses == 1 && w.timer.Stop() {
		w.left -= time.Since(w.began)
	}
}

func (w *wall) resume() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pauses--
	if w.pauses == 0 {
		w.began = time.Now()
		w.timer.Reset(w.left)
	}
}

// charge counts some of the present pause after all.
func (w *wall) charge(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.left -= d
}

func (w *wall) end() { w.timer.Stop() }

// supply gets the pieces that the program reads, and the answers about a graphics card. It ends the process when the parent is gone or sends what was not
// asked for, so a program never sees that an input comes in pieces.
type supply struct {
	replies *replies
	wanted  chan []byte   // where the piece that was asked for belongs
	arrived chan struct{} // it lies there
	stdin   io.Reader
	buffer  []byte
	code    []byte    // the answer to the last frameUnit
	recent  []*[]byte // the pieces that may be dropped, oldest first
}

func newSupply(r *replies) *supply {
	return &supply{replies: r, wanted: make(chan []byte, 1), arrived: make(chan struct{}, 1)}
}

// get asks for a piece and returns once it lies in place, which is as long.
func (s *supply) get(n need, place []byte) { s.ask(frameNeed, encodeNeed(n), place) }

// ask sends a frame and returns once the answer lies in place, which is as long.
func (s *supply) ask(kind frameKind, frame, place []byte) {
	s.wanted <- place
	if s.replies.send(kind, frame) != nil {
		os.Exit(1) // nobody listens any more
	}
	if inBrowser {
		s.next()
	}
	<-s.arrived
}

// listen takes what comes behind the request until the process ends. A worker has one thread, and reads only when it
// has asked.
func (s *supply) listen(stdin io.Reader) {
	s.stdin = stdin
	go func() {
		for !inBrowser {
			s.next()
		}
	}()
}

func (s *supply) next() {
	if err := s.take(s.stdin, &s.buffer); err != nil {
		if !errors.Is(err, io.EOF) {
			fmt.Fprintln(os.Stderr, "sandbox: unexpected data on standard input:", err)
		}
		os.Exit(1)
	}
	s.arrived <- struct{}{}
}

// take reads one piece to where it belongs. io.EOF means that the parent is gone.
func (s *supply) take(stdin io.Reader, buffer *[]byte) error {
	kind, payload, err := readFrame(stdin, buffer)
	if err != nil {
		return err
	}
	if kind != framePiece && kind != frameCard && kind != frameCode {
		return fmt.Errorf("unexpected frame %q", byte(kind))
	}
	select {
	case place := <-s.wanted:
		if kind == frameCode && place == nil {
			s.code, *buffer = payload, nil
			return nil
		}
		if len(payload) != len(place) {
			return fmt.Errorf("received a piece of %d bytes, expected %d", len(payload), len(place))
		}
		copy(place, payload)
		return nil
	default:
		return errors.New("received a piece that was not requested")
	}
}

// Passed is a folder with the states of a program's trail, named by their digests, to be shown when the result is
// disputed. A state for which there is no room is lost, and takes nothing from the result.
type Passed struct {
	Dir string // made when the first state comes

	// Room, where it is not nil, is asked whether the folder may grow by so many bytes.
	Room func(size int64) bool

	// Told, where it is not nil, hears of each state as it comes, and how much work the program had done then.
	Told func(state task.Digest, work uint64)

	next  *os.File // the state that is being written; nil if it cannot be kept
	began bool     // a state has begun and not ended
}

// receive takes what the child says of a state.
func (p *Passed) receive(kind frameKind, payload []byte) error {
	if kind == framePassed {
		p.take(payload)
		return nil
	}
	if len(payload) < passedHead {
		return errors.New("checkpoint has no digest")
	}
	t, err := task.DecodeTrail(payload[passedHead:])
	if err != nil {
		return err
	}
	state := task.Digest(payload[:len(task.Digest{})])
	p.end(state, &t)
	if p.Told != nil {
		p.Told(state, binary.BigEndian.Uint64(payload[len(state):]))
	}
	return nil
}

// passedHead is what stands before the trail where a state ends: its digest, and the work.
const passedHead = len(task.Digest{}) + 8

// take takes a part of a state.
func (p *Passed) take(block []byte) {
	if !p.began && os.MkdirAll(p.Dir, 0o700) == nil {
		p.next, _ = os.Create(p.nextPath()) // else the state is lost
	}
	p.began = true
	if p.next == nil {
		return
	}
	b := append(binary.AppendUvarint(nil, uint64(len(block))), block...)
	if p.Room != nil && !p.Room(int64(len(b))) {
		p.drop()
	} else if _, err := p.next.Write(b); err != nil {
		p.drop()
	}
}

func (p *Passed) nextPath() string { return filepath.Join(p.Dir, "next") }

// end names the state that has come, and takes the trail as it is then.
func (p *Passed) end(state task.Digest, t *task.Trail) {
	p.began = false
	if p.next != nil && p.next.Close() == nil {
		p.next = nil
		_ = fsutil.Rename(p.nextPath(), filepath.Join(p.Dir, state.String())) // else it is lost
	}
	p.drop()
	p.prune(t)
}

// prune removes what is not of the trail, or not any more.
func (p *Passed) prune(t *task.Trail) {
	files, _ := os.ReadDir(p.Dir) // it may not exist yet
	for _, f := range files {
		if !slices.ContainsFunc(t.States, func(d task.Digest) bool { return d.String() == f.Name() }) {
			_ = os.Remove(filepath.Join(p.Dir, f.Name())) // the next call tries again
		}
	}
}

// drop gives up a state that is not complete.
func (p *Passed) drop() {
	if p == nil || p.next == nil {
		return
	}
	_ = p.next.Close()
	_ = os.Remove(p.nextPath()) // the next one takes its place
	p.next = nil
}

// OpenPassed opens the plain bytes of a state in a folder. The error wraps fs.ErrNotExist where it is not there.
func OpenPassed(dir string, state task.Digest) (io.ReadCloser, error) {
	f, err := os.Open(filepath.Join(dir, state.String()))
	if err != nil {
		return nil, err
	}
	b, err := newBlocks(bufio.NewReader(f))
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &passed{b, f}, nil
}

type passed struct {
	*blocks
	file *os.File
}

// Close closes the file.
func (p *passed) Close() error {
	p.unpacker.Close()
	return p.file.Close()
}

// SizeOfPassed is how many bytes a state has that OpenPassed opens. It reads all of them.
func SizeOfPassed(dir string, state task.Digest) (int64, error) {
	f, err := OpenPassed(dir, state)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	n, err := io.Copy(io.Discard, f)
	if err != nil {
		err = fmt.Errorf("checkpoint %s: %w", state.Short(), err)
	}
	return n, err
}
