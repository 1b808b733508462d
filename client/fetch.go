package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/imagedir"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ImageRoom is how many bytes of the disk a container image may take under some rules.
func ImageRoom(r *plan.Rules) uint64 { return uint64(shareOut(r).cache) }

// RoomText tells the owner how large a model may be.
func RoomText(r *plan.Rules) string {
	return fmt.Sprintf("Models and images of up to %s fit on the disk; for larger ones, raise disk_mib.", quantity.BytesText(ImageRoom(r)))
}

var errImageRoom = errors.New("the image needs more disk space than this machine offers; to change that, raise disk_mib")

// bundle is what a task needs to start: verified files, kept in the cache until it is closed.
type bundle struct {
	program *cached
	image   *cached // its folder, where the program is one
	inputs  []input // in the order of the task's ranges
}

// input is a range that a task reads: neither for an empty one.
type input struct {
	whole  *cached
	file   string         // the path of whole, if the task reads it from there
	pieces task.PieceList // of one that is fetched as the program reads it
}

// Close gives the files back.
func (b *bundle) Close() {
	for _, f := range append([]input{{whole: b.program}, {whole: b.image}}, b.inputs...) {
		if f.whole != nil {
			_ = f.whole.Close() // it was only read
		}
	}
}

// fetch gets what an attempt needs, if it may run at all. No task starts without having passed here.
func (r *run) fetch(ctx context.Context, h *held) error {
	err := Vet(&h.attempt)
	if v := &h.attempt.Version; err == nil {
		// The first key that signed for a project here stays: a coordinator cannot give it to another owner unseen.
		var known task.Key
		if known, err = r.journal.Pin(v.Project, v.Publisher); err == nil && known != v.Publisher {
			err = refuse("project %s was previously published by %s, but this program is signed by %s", v.Project, known, v.Publisher)
		}
	}
	if errors.As(err, &refusal{}) {
		return r.fail(h, protocol.FailureProgram, err.Error())
	}
	if err != nil {
		return err
	}
	err = r.checkDiskRoom(&h.attempt.Task)
	if err != nil {
		return r.lacksDisk(h, err)
	}
	ctx, h.stop = forAttempt(ctx, &h.attempt)
	h.stage = plan.StageFetching
	onCard := h.lanes > 0
	r.work(func() func() error {
		b, err := r.gather(ctx, &h.attempt.Task, onCard)
		return func() error { return r.fetched(ctx, h, b, err) }
	})
	return nil
}

func (r *run) gather(ctx context.Context, t *task.Task, onCard bool) (_ *bundle, err error) {
	b := &bundle{}
	defer func() {
		if err != nil {
			b.Close()
		}
	}()
	b.program, err = r.take(ctx, span{digest: t.Program, blob: t.Program, length: remote.ToTheEnd, meter: t.Meter})
	if err != nil {
		return nil, fmt.Errorf("program %s: %w", t.Program.Short(), err)
	}
	if task.IsImage(t.Meter) {
		if b.image, err = r.gatherImage(ctx, b.program); err != nil {
			return nil, fmt.Errorf("image %s: %w", t.Program.Short(), err)
		}
	}
	for i := range t.Inputs {
		in, err := r.gatherInput(ctx, t.Setup, &t.Inputs[i])
		if err == nil && onCard && in.pieces != nil {
			err = r.readPieces(&t.Inputs[i], in.pieces).preload(ctx)
		}
		if err != nil {
			return nil, fmt.Errorf("input %q: %w", t.Inputs[i].Path, err)
		}
		b.inputs = append(b.inputs, in)
	}
	return b, nil
}

func (r *run) gatherInput(ctx context.Context, setup *task.Setup, in *task.InputRange) (input, error) {
	switch {
	case !in.Pieces.IsZero() && !setup.HasWorkspace():
		list, err := r.pieceList(ctx, in)
		return input{pieces: list}, err
	case in.Length == 0 && in.Digest != task.EmptyDigest:
		return input{}, fmt.Errorf("the file is empty and %w", errMismatch)
	case in.Length == 0:
		return input{}, nil
	}
	f, err := r.take(ctx, span{digest: in.Digest, blob: in.Blob, offset: in.Offset, length: in.Length})
	if err != nil || !sandbox.StaysOnDisk(setup, in.Path, in.Length) {
		return input{whole: f}, err
	}
	file, err := filepath.Abs(f.Name())
	if err = cmp.Or(err, sandbox.ShareFile(file)); err != nil {
		return input{}, diskError(errors.Join(err, f.Close()))
	}
	return input{whole: f, file: file}, nil
}

func (r *run) fetched(ctx context.Context, h *held, b *bundle, err error) error {
	stopped := ctx.Err() != nil
	h.stop()
	h.stop = nil
	if err == nil {
		// Retries go on counting: an input that is read in pieces may still fail.
		h.bundle, h.retryAt = b, time.Time{}
	}
	switch {
	case h.stopping:
		return r.settle(h, h.then, h.why)
	case err == nil:
		if err := r.checkOverhead(h); err != nil {
			r.learned.declined.Note(time.Now())
			return r.fail(h, protocol.FailureAbandoned, err.Error())
		}
		h.stage = plan.StageReady
		return nil
	case stopped:
	case errors.Is(err, errDisk) && wasm.Large(h.attempt.Task.Meter) && r.tooFullForLarge(): // smaller tasks may still fit
		return r.fail(h, protocol.FailureAbandoned, "the task's program needs 1 GiB of free disk space")
	case errors.Is(err, errDisk):
		r.inTrouble(err)
	case errors.Is(err, imagedir.ErrImage):
		return r.fail(h, protocol.FailureProgram, err.Error())
	case errors.Is(err, errImageRoom):
		return r.lacksDisk(h, err)
	case !retry(h, err):
		return r.fail(h, protocol.FailureInput, err.Error())
	}
	h.stage = plan.StageAccepted // it is fetched again later
	return nil
}

const maxRetries = 5 // how often a failed transfer or a terminated task is tried again

// retry puts an attempt off after a transfer that may work later. What is missing or wrong stays so. A coordinator that
// refuses an upload may not have heard of the attempt yet.
func retry(h *held, err error) bool {
	if h.retries >= maxRetries || errors.Is(err, errMismatch) || protocol.HasCode(err, protocol.CodeNotFound) ||
		protocol.HasCode(err, protocol.CodeInvalid) {
		return false
	}
	h.retryAt = time.Now().Add(time.Second << h.retries)
	h.retries++
	return true
}

// refusal is the error for a task that must not run, because it is malformed or not properly signed.
type refusal struct{ error }

func refuse(format string, args ...any) error { return refusal{fmt.Errorf(format, args...)} }

// Vet refuses a task that does not match its checksum (T1) or cannot be, and a program that its publisher did not sign.
func Vet(a *protocol.Attempt) error {
	t := &a.Task
	if sum := t.Sum(); sum != a.Sum {
		return refuse("T1: the task's checksum is %s, but the coordinator says %s", sum.Short(), a.Sum.Short())
	}
	if err := vetInputs(t); err != nil {
		return refusal{err}
	}
	if err := errors.Join(task.CheckHandle(a.Version.Project), task.CheckHandle(a.Version.App)); err != nil {
		return refusal{err}
	}
	if !a.Version.Verify(t.Program, t.Meter) {
		return refuse("program %s of app %s is not signed by %s, the publisher of project %s",
			t.Program.Short(), a.Version.App, a.Version.Publisher, a.Version.Project)
	}
	return nil
}

// vetInputs refuses inputs that cannot be, or that the sandbox would not take, before anything is fetched.
func vetInputs(t *task.Task) error {
	var total, streamed int64
	for _, in := range t.Inputs {
		if in.Offset < 0 || in.Length < 0 || in.Offset > task.MaxInputSize || in.Length > task.MaxInputSize-in.Offset {
			return fmt.Errorf("input %.80q: invalid range of %d bytes at offset %d", in.Path, in.Length, in.Offset)
		}
		if !in.Pieces.IsZero() && (in.Offset != 0 || in.Length == 0 || in.Digest != in.Blob) {
			return fmt.Errorf("input %.80q has a piece list, but is not a whole blob", in.Path)
		}
		if t.StreamsInput(in) {
			streamed += in.Length
		} else if !sandbox.StaysOnDisk(t.Setup, in.Path, in.Length) {
			total += in.Length
		}
		if streamed > task.MaxInputSize { // their piece lists take memory
			return fmt.Errorf("the inputs exceed %d bytes", task.MaxInputSize)
		}
		if total > sandbox.MaxInputBytes {
			return fmt.Errorf("the inputs exceed %d bytes", sandbox.MaxInputBytes)
		}
	}
	if len(t.Inputs) > sandbox.MaxInputs {
		return fmt.Errorf("the task has %d inputs, but the limit is %d", len(t.Inputs), sandbox.MaxInputs)
	}
	return nil
}

const maxAhead = 4 // how many pieces are fetched ahead: enough to hide a line's delay, with little waste

// pieces is an input of which only what the program reads is fetched. The sandbox calls piece from one goroutine.
type pieces struct {
	run  *run
	in   *task.InputRange
	list task.PieceList

	next   int64                  // the piece that follows the last one that was read
	ahead  int64                  // how many pieces are fetched ahead now
	early  map[int64]chan *cached // each delivers a piece that is fetched ahead, or nil if that failed
	behind sync.WaitGroup         // what works on early pieces
}

func (r *run) readPieces(in *task.InputRange, list task.PieceList) *pieces {
	return &pieces{run: r, in: in, list: list, early: map[int64]chan *cached{}}
}

// preload downloads the pieces that the cache lacks, so that a task does not occupy the card meanwhile.
func (p *pieces) preload(ctx context.Context) error {
	defer p.end()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for n := range task.Pieces(p.in.Length) {
		if p.early[n] == nil && p.run.cache.touch(p.list.At(n)) {
			continue
		}
		if err := p.piece(ctx, n, nil); err != nil {
			return err
		}
	}
	return nil
}

// piece is a sandbox.InputFile's Piece. It waits until somebody answers or ctx ends.
func (p *pieces) piece(ctx context.Context, n int64, b []byte) error {
	f, err := p.get(ctx, n)
	if err != nil {
		return err
	}
	defer f.Close()
	p.readAhead(ctx, n)
	_, err = io.ReadFull(f.content(), b)
	return diskError(err)
}

func (p *pieces) get(ctx context.Context, n int64) (*cached, error) {
	if e := p.early[n]; e != nil {
		delete(p.early, n)
		if f := <-e; f != nil {
			return f, nil
		}
	}
	return p.take(ctx, n)
}

func (p *pieces) take(ctx context.Context, n int64) (*cached, error) {
	from := n * task.PieceSize
	size := min(task.PieceSize, p.in.Length-from)
	f, err := p.run.take(ctx, span{digest: p.list.At(n), blob: p.in.Blob, offset: from, length: size})
	if err != nil {
		return nil, fmt.Errorf("piece %d: %w", n, err)
	}
	return f, nil
}

// readAhead fetches what follows piece n if the program seems to read on: more the longer it does.
func (p *pieces) readAhead(ctx context.Context, n int64) {
	if n == p.next {
		p.ahead = min(max(1, 2*p.ahead), maxAhead)
	} else {
		p.ahead = 0
		p.drop()
	}
	p.next = n + 1
	for k := p.next; k < min(p.next+p.ahead, task.Pieces(p.in.Length)); k++ {
		if p.early[k] != nil {
			continue
		}
		e := make(chan *cached, 1)
		p.early[k] = e
		p.behind.Go(func() {
			f, _ := p.take(ctx, k) // an error comes again when the program reads it
			e <- f
		})
	}
}

func (p *pieces) drop() {
	for _, e := range p.early {
		p.behind.Go(func() {
			if f := <-e; f != nil {
				_ = f.Close()
			}
		})
	}
	clear(p.early)
}

// end gives everything back, once piece will not be called any more and its context has ended.
func (p *pieces) end() {
	p.drop()
	p.behind.Wait()
}

func (r *run) pieceList(ctx context.Context, in *task.InputRange) (task.PieceList, error) {
	f, err := r.take(ctx, wholeBlob(in.Pieces, task.PieceListSize(in.Length)))
	if err != nil {
		return nil, fmt.Errorf("piece list: %w", err)
	}
	defer f.Close()
	list := make(task.PieceList, f.size)
	if _, err := io.ReadFull(f.content(), list); err != nil {
		return nil, diskError(err)
	}
	if err := list.Check(in.Length); err != nil {
		return nil, fmt.Errorf("%w: it %w", err, errMismatch)
	}
	return list, nil
}
