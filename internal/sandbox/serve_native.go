//go:build !js

package sandbox

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/sandbox/dump"
	"github.com/sheafgrid/sheaf/internal/sandbox/inputarchive"
	"github.com/sheafgrid/sheaf/task"
)

// serveNative reads and answers a request for an executable or an image. Errors of no known kind reach the parent as
// ErrEngine (see encodeFailure).
func (s *session) serveNative() error {
	native := s.extensions.Native
	if native == nil {
		return ErrNoRuntime
	}
	if err := native.Init(); err != nil {
		return err
	}
	if err := s.readOrder(); err != nil {
		return err
	}
	c, err := native.New(child.Spec{
		Meter: s.Meter, Args: s.Args, Limits: s.Limits, Seed: s.Seed, Stdin: s.Stdin, ProgramBytes: s.programBytes, InputBytes: s.inputBytes(),
		Env: s.Setup.OrZero().Env, Dirs: s.Setup.OrZero().Dirs, Workspace: s.Setup.OrZero().Workspace,
	}, s.stdin)
	if err != nil {
		return err
	}
	if err := s.addInputs(c); err != nil {
		return err
	}
	parent, err := s.parentOf(c)
	if err != nil {
		return err
	}
	r, err := c.Run(parent)
	if err != nil {
		return err
	}
	o := Outcome{Exit: r.Exit, Work: r.Work, Memory: r.Memory, Left: r.Left, Outputs: r.Outputs, Diagnostic: r.Diagnostic}
	buffer := make([]byte, maxFrame[frameContent])
	return s.sendOutcome(o, func(w io.Writer, i int) error {
		out := o.Outputs[i]
		f, err := c.OpenOutput(out.Name)
		if err != nil {
			return err
		}
		n, err := io.CopyBuffer(w, io.NewSectionReader(f, 0, out.Size), buffer)
		if err = errors.Join(err, f.Close()); err != nil || n != out.Size {
			return fmt.Errorf("output %q ended after %d bytes: %w", out.Name, n, err)
		}
		return nil
	})
}

// parentOf connects a container to the parent, once it has its inputs.
func (s *session) parentOf(c child.Container) (parent child.Parent, err error) {
	if s.state > 0 {
		parent.Resume, err = newBlocks(bufio.NewReader(io.LimitReader(s.stdin, s.state)))
	}
	saves := make(chan struct{})
	parent.Saves, parent.Save = saves, newSaver(s.replies, 0).sendFiles
	parent.Started = func(landlock int) error {
		if s.Setup.HasWorkspace() {
			go s.listenForSaves(saves)
		}
		if err := s.sendIsolation(landlock); err != nil {
			return err
		}
		s.life.follow(c.Tail)
		s.life.beat()
		go s.life.run()
		return nil
	}
	parent.Progress = func(work uint64, done float64) {
		s.life.work.Store(work)
		s.life.apart.Store(int64(work))
		s.life.done(done)
	}
	return parent, err
}

// listenForSaves passes on the parent's requests for a checkpoint, and exits this process when the parent is gone.
func (s *session) listenForSaves(saves chan<- struct{}) {
	var buffer []byte
	for {
		if kind, _, err := readFrame(s.stdin, &buffer); err != nil || kind != frameSave {
			os.Exit(1)
		}
		saves <- struct{}{}
	}
}

// sendFiles sends what write writes as a state, or else the reason why that has failed.
func (s *saver) sendFiles(write func(io.Writer) error) {
	w := bufio.NewWriterSize(s, dump.BlockSize)
	err := write(struct{ io.Writer }{w}) // without ReadFrom, no block exceeds the buffer
	if err = cmp.Or(err, w.Flush()); err == nil {
		err = s.end()
	}
	if err != nil {
		text := err.Error()
		_ = s.replies.send(frameUnsaved, append(newFrame(0), text[:min(len(text), maxFailureText)]...)) // beat notices if the parent is gone
	}
}

// addInputs gives the container all inputs: first those that are on the disk or follow the request, then those that must
// be requested piece by piece.
func (s *session) addInputs(c child.Container) error {
	var pieced []int
	for i, in := range s.Inputs {
		if task.CheckPath(in.Path) != nil {
			return badRequest("invalid input path %.80q", in.Path)
		}
		if in.pieced() {
			pieced = append(pieced, i)
			continue
		}
		if err := s.addInput(c, in, io.LimitReader(s.stdin, in.Size)); err != nil {
			return err
		}
	}
	if s.Setup.HasWorkspace() { // it has no pieces, and a checkpoint may follow
		return nil
	}
	s.pieces.listen(s.stdin) // also exits this process when the parent is gone
	buffer := make([]byte, task.PieceSize)
	for _, i := range pieced {
		if err := s.addInput(c, s.Inputs[i], &pieceReader{session: s, next: need{input: i}, buffer: buffer}); err != nil {
			return err
		}
	}
	return nil
}

// addInput copies one input into the container, or the files in it if it is the archive.
func (s *session) addInput(c child.Container, in InputFile, content io.Reader) error {
	add := func(path string, size int64) error {
		return c.AddInput(path, func(w io.Writer) (int64, error) { return io.CopyN(w, content, size) })
	}
	if in.mounted {
		return c.MountInput(in.Path, in.Size)
	}
	if !s.isArchive(in.Path) {
		return add(in.Path, in.Size)
	}
	files, err := inputarchive.ReadIndex(content, in.Size)
	if err != nil {
		return badRequest("%v", err)
	}
	hidden := s.inputPaths()
	for _, f := range files {
		if hidden[f.Path] {
			_, err = io.CopyN(io.Discard, content, f.Size)
		} else {
			err = add(f.Path, f.Size)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// pieceReader reads an input by requesting its pieces in order.
type pieceReader struct {
	session        *session
	next           need
	buffer, unread []byte
}

func (r *pieceReader) Read(b []byte) (int, error) {
	if len(r.unread) == 0 {
		_, size := r.session.Inputs[r.next.input].piece(r.next.piece)
		if size <= 0 {
			return 0, io.EOF
		}
		r.unread = r.buffer[:size]
		r.session.pieces.get(r.next, r.unread)
		r.next.piece++
	}
	n := copy(b, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}
