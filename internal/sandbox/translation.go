package sandbox

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"slices"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// maxTranslation is the most bytes of a translation that is kept: enough for the largest module.
const maxTranslation = 2 * wasm.MaxLargeBytes

// errTranslation: what was kept does not serve this run. Nothing of the program ran; Run begins again with the module.
var errTranslation = errors.New("the cached machine code is unusable")

// translation is what a child made of a publisher's module before it ran it: the module that counts its work, and the
// machine code that an engine made of that. A later child takes it instead of the module and begins at once.
//
// The parent never looks into one: it came from a process that had read a stranger's module. It gives it to runs of the
// same module alone (codeKey), so whoever managed to forge one deceives nobody but himself.
type translation struct {
	module []byte     // where there is code, its functions are empty
	image  wasm.Image // the data that was taken out of it
	units  []byte     // the code that was taken out of it, as wasm.Units
	header []byte     // what the engine writes before its code
	code   []byte     // empty where the engine makes none, or none is kept
	mapped bool       // all of it lies in what mapShared returned

	profile wasm.Profile // of the publisher's module, for split; it is not cached
}

func (t *translation) parts() [5]*[]byte {
	return [...]*[]byte{&t.module, &t.image.Bytes, &t.units, &t.header, &t.code}
}

// split takes the data out of the module, and from a large or profiled one also the code that can wait.
func (t *translation) split(meter uint16) (err error) {
	large := wasm.Large(meter)
	if large {
		runtime.GC()               // each step leaves hundreds of MB, which the next one can use
		defer debug.FreeOSMemory() // for the engine
	}
	t.module, t.image, err = wasm.SplitData(t.module)
	if err == nil && (large || len(t.profile) > 0) {
		runtime.GC()
		t.module, t.units, err = wasm.Partition(t.module, t.profile, partSizes)
	}
	return err
}

// encode writes a translation: the image's address and the lengths of the parts, then each part at the beginning of a
// page, so that it can be moved to its place. The chunks share the translation's memory.
func (t *translation) encode() (chunks [][]byte) {
	head, zeros := appendNumbers(nil, uint64(t.image.At)), make([]byte, os.Getpagesize())
	add := func(b []byte) { chunks = append(chunks, b, zeros[:wholePages(len(b))-len(b)]) }
	for _, part := range t.parts() {
		head = appendNumbers(head, uint64(len(*part)))
	}
	add(head)
	for _, part := range t.parts() {
		add(*part)
	}
	return slices.DeleteFunc(chunks, func(b []byte) bool { return len(b) == 0 })
}

// decodeTranslation reads what encode wrote, and leaves alone what follows.
func decodeTranslation(b []byte) (t translation, err error) {
	head, at := &fields{b: b}, os.Getpagesize()
	t.image.At = uint32(head.below(math.MaxUint32))
	for _, part := range t.parts() {
		n := int(head.below(maxTranslation))
		if head.bad || at+n > len(b) {
			return translation{}, errTranslation
		}
		*part = b[at : at+n : at+n]
		at += wholePages(n)
	}
	return t, nil
}

// wholePages rounds a size up to pages of this system.
func wholePages(n int) int { return (n + os.Getpagesize() - 1) &^ (os.Getpagesize() - 1) }

// place fills memory outside of Go's heap with as many bytes of the translation, which must not be read again. Mapped
// pages are moved, so that tasks share them until they write to them.
func (t *translation) place(to, from []byte, executable bool) {
	n := 0
	if t.mapped {
		n = movePages(to, from, executable)
	}
	copy(to[n:], from[n:])
}

// translated tells the parent what was made, with its length first. The parent takes it once, before the program
// begins: whatever that does, it cannot change what later runs begin with.
func (r *replies) translated(made ...[]byte) error {
	size := 0
	for _, chunk := range made {
		size += len(chunk)
	}
	if size > maxTranslation {
		made, size = nil, 0 // it is made anew each time
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	err := writeFrame(r.w, frameTranslation, binary.LittleEndian.AppendUint64(newFrame(8), uint64(size)))
	for i := 0; i < len(made) && err == nil; i++ {
		_, err = r.w.Write(made[i])
	}
	return err
}

// receiveTranslation reads what translated writes. Errors wrap ErrBadReply or errEnded.
func receiveTranslation(replies io.Reader, payload []byte) ([]byte, error) {
	if len(payload) != 8 || binary.LittleEndian.Uint64(payload) > maxTranslation {
		return nil, fmt.Errorf("%w: the compiled code has an invalid length", ErrBadReply)
	}
	n := binary.LittleEndian.Uint64(payload)
	b := make([]byte, n, n+crc32.Size) // with room for what CodeCache adds
	if _, err := io.ReadFull(replies, b); err != nil {
		return nil, fmt.Errorf("%w: %w", errEnded, err)
	}
	return b, nil
}

// prepare makes the module that is to run: from the publisher's, or from what an earlier child made of it.
func (r *order) prepare() (translation, error) {
	if !r.prepared {
		module, err := instrument(r.Module, r.Meter, r.Limits)
		return translation{module: module, profile: wasm.ProfileOf(r.Module)}, err
	}
	t, err := decodeTranslation(r.Module)
	if err != nil {
		return translation{}, err
	}
	// It may have been made under a higher limit. Checking the publisher's module will say what is wrong.
	if o, err := inspected(t.module); err != nil || o.Memory > r.Limits.Memory {
		return translation{}, errTranslation
	}
	return t, nil
}

// tell hands over a translation that is wanted, just before the program begins.
func (s *session) tell(t translation) {
	if !s.wanted {
		return
	}
	if len(t.code) > 0 {
		t.module, _ = wasm.StripCode(t.module) // it was read before
	}
	if s.replies.translated(t.encode()...) != nil {
		os.Exit(1) // nobody listens any more
	}
}

// instrument checks a publisher's module and makes of it the one that counts its work.
func instrument(module []byte, meter uint16, l task.Limits) ([]byte, error) {
	module, err := wasm.Instrument(module, rulesFor(meter, l), meter, inBrowser)
	switch {
	case errors.Is(err, wasm.ErrMeter):
		return nil, fmt.Errorf("%w: %w", ErrMeter, err)
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrBadProgram, err)
	}
	return module, nil
}

func rulesFor(meter uint16, l task.Limits) wasm.Rules {
	return wasm.Rules{MaxBytes: wasm.SizeLimit(meter), MaxPages: uint32(l.Memory / task.WasmPage)}
}

// unmeteredChildMain is ChildMain without a meter, to measure its cost. Only time stops such a program. No request can
// ask for it, but only Runner.Command, and clients that work for others never name it there.
func (x Extensions) unmeteredChildMain(stdin io.Reader, stdout io.Writer) int {
	return x.serve(stdin, stdout, func(s *session) error { return s.serveModule(child.Confine, unmetered) })
}

// unmetered is order.prepare without a meter. It must not be kept: a later run would take it for metered.
func unmetered(r *order) (translation, error) {
	if r.cached() {
		return translation{}, badRequest("an unmetered program cannot be cached")
	}
	_, invalid := wasm.Check(r.Module, rulesFor(r.Meter, r.Limits))
	module, err := wasm.Unmetered(r.Module)
	if err := cmp.Or(invalid, err); err != nil {
		return translation{}, fmt.Errorf("%w: %w", ErrBadProgram, err)
	}
	return translation{module: module}, nil
}

// inspectTime is how long an inspection may take for each MaxModule of bytes, which usually takes seconds.
const inspectTime task.Millis = 60_000

// Inspect checks and rewrites a module in a child process, and runs nothing of it. It returns with how many pages of
// memory the program begins, or ErrBadProgram or ErrMeter where no volunteer could run it. Other errors say that it
// could not be found out.
func (r Runner) Inspect(ctx context.Context, module []byte, meter uint16, memory uint64) (pages uint32, err error) {
	wall := inspectTime * task.Millis(1+len(module)/MaxModule)
	q := Request{Module: module, Meter: meter, Limits: task.Limits{Work: 1, Memory: memory, Wall: wall}}
	if err := q.check(); err != nil {
		return 0, err
	}
	if q.native() {
		return 0, badRequest("only a WebAssembly module can be inspected")
	}
	o, err := run{Runner: r, order: order{Request: q, inspect: true}}.runIsolated(ctx, run.runUncached)
	return uint32(o.Memory / task.WasmPage), err
}

// inspected is the outcome of an inspection, given the rewritten module.
func inspected(module []byte) (Outcome, error) {
	info, err := wasm.Inspect(module)
	if err != nil {
		return Outcome{}, engineFault(err)
	}
	return Outcome{Memory: uint64(info.Memory.Min) * task.WasmPage}, nil
}
