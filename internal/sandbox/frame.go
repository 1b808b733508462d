package sandbox

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// Parent and child talk in frames: a byte for the kind, four for the length, the highest first, and the payload. Behind
// a request come the bytes of the module, the inputs and the state, as long as it said. Inputs in pieces are left out:
// the child asks for them one at a time, when the program reads them.
type frameKind byte

const (
	frameRequest  frameKind = 'Q' // parent to child: what to run
	frameProgress frameKind = 'P' // child to parent: a sign of life
	frameOutcome  frameKind = 'O' // how the program ended; contents follow
	frameContent  frameKind = 'C' // bytes of the outputs, one output after the other
	frameFailure  frameKind = 'F' // why there is no outcome
	frameNeed     frameKind = 'N' // child to parent: the program reads a piece that it lacks
	framePiece    frameKind = 'I' // parent to child: the piece that it asked for last
	frameWalls    frameKind = 'W' // child to parent: what the system has put around it
	frameState    frameKind = 'S' // child to parent: a part of the program's state; none: it is complete

	frameSave    frameKind = 'K' // parent to child: send a native program's files as its state
	frameUnsaved frameKind = 'Z' // child to parent: why that state cannot be completed

	// Child to parent: a part of a state of the trail; at its end its digest, the work, and the trail so far.
	framePassed frameKind = 'M'
	frameTrail  frameKind = 'R'

	frameBorrow frameKind = 'A' // child to parent: the program has begun, and asks for a graphics card
	frameList   frameKind = 'B' // child to parent: a list for that card
	frameCard   frameKind = 'G' // parent to child: whether it gets the card, or the list's reply

	// Child to parent, once, before the program begins, if asked for: the length of the translation behind it.
	frameTranslation frameKind = 'T'

	frameUnit frameKind = 'U' // child to parent: a unit of a large module that the program has reached
	frameCode frameKind = 'D' // parent to child: that unit's translation, or nothing

	// Child to parent: the end of what the program has printed so far. Each frame replaces the last one of its kind.
	frameStdout frameKind = '1'
	frameStderr           = frameStdout + 1
)

const frameHead = 5

// errFrame: a frame that no honest process sends.
var errFrame = errors.New("malformed frame")

// maxFrame is the most bytes that a frame of a kind may have; 0 for a kind that is empty or does not exist.
var maxFrame = [256]uint32{
	frameRequest:     8 << 20,
	frameProgress:    progressSize,
	frameOutcome:     512 << 10,
	frameContent:     64 << 10,
	frameFailure:     1 + maxFailureText,
	frameNeed:        2 * binary.MaxVarintLen64,
	frameState:       maxBlock,
	frameUnsaved:     maxFailureText,
	framePassed:      maxBlock,
	frameTrail:       uint32(passedHead + task.MaxTrail),
	framePiece:       task.PieceSize,
	frameWalls:       1,
	frameTranslation: 8,
	frameUnit:        maxUnit,
	frameCode:        maxUnitCode,
	frameList:        uint32(offload.MaxList),
	frameCard:        tensor.MaxData,
	frameStdout:      logTail,
	frameStderr:      logTail,
}

// writeFrame writes a frame whose payload begins behind frameHead free bytes of b, in one call of Write.
func writeFrame(w io.Writer, k frameKind, b []byte) error {
	b[0] = byte(k)
	binary.BigEndian.PutUint32(b[1:], uint32(len(b)-frameHead))
	_, err := w.Write(b)
	return err
}

// newFrame is room for a frame of n bytes, for writeFrame.
func newFrame(n int) []byte { return make([]byte, frameHead, frameHead+n) }

// readFrame reads a frame into buffer, where it is valid until the next. io.EOF means that there was none.
func readFrame(r io.Reader, buffer *[]byte) (frameKind, []byte, error) {
	var head [frameHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	k, n := frameKind(head[0]), binary.BigEndian.Uint32(head[1:])
	if n > maxFrame[k] {
		return 0, nil, fmt.Errorf("%w: %q has %d bytes, but the limit is %d", errFrame, head[0], n, maxFrame[k])
	}
	if uint32(cap(*buffer)) < n {
		*buffer = make([]byte, n)
	}
	b := (*buffer)[:n]
	if _, err := io.ReadFull(r, b); err != nil {
		return 0, nil, fmt.Errorf("truncated frame %q: %w", head[0], err)
	}
	return k, b, nil
}

// fields takes a payload apart. After the first error, bad is set and everything reads as zero.
type fields struct {
	b   []byte
	bad bool
}

func (f *fields) uvarint() uint64 {
	v, n := binary.Uvarint(f.b)
	if f.bad || n <= 0 {
		f.bad = true
		return 0
	}
	f.b = f.b[n:]
	return v
}

// below reads a number that must be less than or equal to most.
func (f *fields) below(most uint64) uint64 {
	v := f.uvarint()
	if v > most {
		f.bad = true
		return 0
	}
	return v
}

func (f *fields) text() string {
	n := f.below(uint64(len(f.b)))
	if f.bad || n > uint64(len(f.b)) {
		f.bad = true
		return ""
	}
	v := string(f.b[:n])
	f.b = f.b[n:]
	return v
}

func (f *fields) trail() task.Trail {
	t, err := task.DecodeTrail([]byte(f.text()))
	f.bad = f.bad || err != nil
	return t
}

// done reports whether all was there, and nothing else.
func (f *fields) done() bool { return !f.bad && len(f.b) == 0 }

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func appendText(b []byte, v string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(v))), v...)
}

func bit(v bool) byte {
	if v {
		return 1
	}
	return 0
}

// order is what a parent asks of one child: the caller's request, and the parent's decisions about how to run it.
type order struct {
	Request
	every    time.Duration // how often to send a checkpoint; 0 means never
	state    int64         // the size of the checkpoint to resume from
	passed   bool          // send the states of the trail too
	inspect  bool          // check the module without running it
	unit     bool          // the module is a unit, to be compiled without running it
	desk     bool          // the parent serves units; an older one, whose program file was replaced, does not
	prepared bool          // the module is a cached translation, not the publisher's
	wanted   bool          // send the translation, so that the parent can cache it
}

// encodeRequest makes the frame of a request: all but the bytes of the module, of the inputs and of the state.
func encodeRequest(r *order, e Engine) []byte {
	b := newFrame(256)
	b = appendNumbers(b, uint64(e), uint64(r.Meter), r.Seed, r.Limits.Work, r.Limits.Memory, r.Limits.Output, uint64(r.Limits.Wall),
		uint64(r.every), uint64(r.state), uint64(r.moduleSize()))
	b = append(b, bit(r.prepared), bit(r.wanted), bit(r.passed), bit(r.inspect)+2*bit(r.unit)+3*bit(r.desk))
	b = binary.AppendUvarint(b, uint64(len(r.Args)))
	for _, a := range r.Args {
		b = appendText(b, a)
	}
	b = binary.AppendUvarint(b, uint64(len(r.Inputs)))
	for _, in := range r.Inputs {
		b = appendText(b, in.Path)
		b = binary.AppendUvarint(b, uint64(in.Size))
		b = append(b, bit(in.pieced())+2*bit(in.onDisk()))
	}
	if task.UsesTensors(r.Meter) {
		b = binary.AppendUvarint(b, r.Limits.Tensors)
		for _, in := range r.Inputs {
			b = appendText(b, string(in.Digest[:]))
		}
	}
	if r.Stdin != "" || r.Setup != nil { // else left out: saved states name their request by these bytes (Request.identity)
		b = appendText(b, r.Stdin)
	}
	if r.Setup != nil {
		b = r.Setup.Append(b)
	}
	return b
}

// decodeRequest reads a request. Behind it come moduleSize bytes of the module, the inputs and the state.
func decodeRequest(payload []byte) (r order, e Engine, moduleSize int, err error) {
	f := &fields{b: payload}
	e = Engine(f.below(uint64(engineEnd - 1)))
	r.Meter = uint16(f.below(1<<16 - 1))
	r.Seed = f.uvarint()
	r.Limits = task.Limits{
		Work: f.uvarint(), Memory: f.uvarint(), Output: f.uvarint(), Wall: task.Millis(f.below(uint64(task.MaxDeadline))),
	}
	r.every, r.state = time.Duration(f.below(math.MaxInt64/share)), int64(f.below(uint64(maxCheckpoint)))
	moduleSize = int(f.below(maxTranslation))
	r.prepared, r.wanted, r.passed = f.below(1) == 1, f.below(1) == 1, f.below(1) == 1
	purpose := f.below(3)
	r.inspect, r.unit, r.desk = purpose == 1, purpose == 2, purpose == 3
	f.bad = f.bad || !r.prepared && moduleSize > wasm.SizeLimit(r.Meter)
	r.Args = f.texts(task.MaxArgs)
	for range f.below(MaxInputs) {
		in, source := InputFile{Path: f.text(), Size: int64(f.below(uint64(task.MaxInputSize)))}, f.below(2)
		in.inPieces, in.mounted = source == 1, source == 2
		in.streamed = in.inPieces && task.Streams(r.Meter, in.Size)
		if f.bad {
			break
		}
		r.Inputs = append(r.Inputs, in)
	}
	if task.UsesTensors(r.Meter) {
		r.Limits.Tensors = f.uvarint()
		for i := range r.Inputs {
			copy(r.Inputs[i].Digest[:], f.text())
		}
	}
	if len(f.b) > 0 {
		r.Stdin = f.text()
		f.bad = f.bad || r.Stdin == "" && len(f.b) == 0
	}
	if len(f.b) > 0 {
		r.Setup = &task.Setup{Env: f.texts(task.MaxArgs), Dirs: f.texts(task.MaxDirs), Archive: f.text()}
	}
	if len(f.b) > 0 {
		r.Setup.Workspace = &task.Workspace{
			Results: f.texts(task.MaxResults), Cores: uint16(f.below(task.MaxCores)), Scratch: f.uvarint(), Checkpoint: f.below(1) == 1, Progress: f.text(),
		}
	}
	if !f.done() {
		return order{}, 0, 0, fmt.Errorf("request is truncated or out of range")
	}
	return r, e, moduleSize, r.check()
}

func (f *fields) texts(most uint64) (list []string) {
	for range f.below(most) {
		list = append(list, f.text())
	}
	return list
}

// need names a piece that the program reads: which input's, and which.
type need struct {
	input int
	piece int64
}

func encodeNeed(n need) []byte {
	return appendNumbers(newFrame(2*binary.MaxVarintLen64), uint64(n.input), uint64(n.piece))
}

// decodeNeed reads the payload of a need, which must be of one of the inputs that are read in pieces.
func decodeNeed(payload []byte, inputs []InputFile) (need, error) {
	f := &fields{b: payload}
	n := need{int(f.below(MaxInputs)), int64(f.below(uint64(MaxInputBytes)))}
	switch {
	case !f.done():
		return need{}, fmt.Errorf("piece request is truncated or out of range")
	case n.input >= len(inputs) || !inputs[n.input].pieced() || n.piece >= task.Pieces(inputs[n.input].Size):
		return need{}, fmt.Errorf("request for nonexistent piece %d of input %d", n.piece, n.input)
	}
	return n, nil
}

// encodeOutcome makes the frame of an outcome, whose contents follow it.
func encodeOutcome(o *Outcome) []byte {
	b := appendNumbers(newFrame(256+len(o.Diagnostic)), uint64(o.Exit), o.Work, o.Memory)
	b = appendText(b, o.Diagnostic)
	b = appendText(b, string(o.Trail.Encode()))
	b = appendNumbers(b, uint64(o.Left), uint64(len(o.Outputs)))
	for _, f := range o.Outputs {
		b = appendText(b, f.Name)
		b = binary.AppendUvarint(b, uint64(f.Size))
	}
	return b
}

// decodeOutcome refuses what no program can do within its limits. The digests are still to be computed.
func decodeOutcome(payload []byte, l task.Limits) (Outcome, error) {
	f := &fields{b: payload}
	o := Outcome{Exit: task.Exit(f.below(1<<16 - 1)), Work: f.uvarint(), Memory: f.below(task.MaxNativeMemory), Diagnostic: f.text(), Trail: f.trail()}
	o.Left = int(f.below(1 << 22)) // Linux has no more processes
	for range f.below(task.MaxOutputFiles + 2) {
		out := task.OutputFile{Name: f.text(), Size: int64(f.below(task.MaxOutput))}
		if f.bad {
			break
		}
		o.Outputs = append(o.Outputs, out)
	}
	switch {
	case !f.done():
		return Outcome{}, fmt.Errorf("outcome is truncated or out of range")
	case !o.Exit.Valid():
		return Outcome{}, fmt.Errorf("invalid exit code %d", o.Exit)
	case !o.Trail.Fits(o.Work):
		return Outcome{}, fmt.Errorf("%d checkpoint hashes are inconsistent with %d instructions of work", len(o.Trail.States), o.Work)
	case o.Exit.Trap() && o.Exit != task.ExitBadOutput && len(o.Outputs) > 0: // see Outcome.Rejected
		return Outcome{}, fmt.Errorf("%d outputs were reported after a trap", len(o.Outputs))
	case (o.Work > l.Work) != (o.Exit == task.ExitWorkLimit):
		return Outcome{}, fmt.Errorf("%s is inconsistent with %d instructions and a limit of %d", o.Exit, o.Work, l.Work)
	case o.Memory > l.Memory:
		return Outcome{}, fmt.Errorf("%d bytes of memory, at most %d are allowed", o.Memory, l.Memory)
	case len(o.Diagnostic) > child.MaxDiagnostic:
		return Outcome{}, fmt.Errorf("diagnostics are too long (%d bytes)", len(o.Diagnostic))
	}
	if err := o.Outputs.Check(); err != nil {
		return Outcome{}, err
	}
	if n := o.Outputs.Size(); uint64(n) > l.Output {
		return Outcome{}, fmt.Errorf("%d bytes of output, at most %d are allowed", n, l.Output)
	}
	o.Diagnostic = task.CleanText(o.Diagnostic)
	return o, nil
}

// progressSize is how many bytes a progress frame has.
const progressSize = 24

// fillProgress writes a progress frame over b, which has room for it.
func fillProgress(b []byte, p Progress) {
	binary.BigEndian.PutUint64(b[frameHead:], uint64(p.CPU))
	binary.BigEndian.PutUint64(b[frameHead+8:], p.Work)
	binary.BigEndian.PutUint64(b[frameHead+16:], math.Float64bits(p.Done))
}

func decodeProgress(payload []byte) (Progress, error) {
	if len(payload) != progressSize {
		return Progress{}, fmt.Errorf("invalid progress frame of %d bytes", len(payload))
	}
	word := binary.BigEndian.Uint64
	p := Progress{CPU: time.Duration(word(payload)), Work: word(payload[8:]), Done: math.Float64frombits(word(payload[16:]))}
	if p.CPU < 0 {
		return Progress{}, fmt.Errorf("negative CPU time")
	}
	if !(p.Done >= 0 && p.Done <= 1) {
		return Progress{}, fmt.Errorf("progress fraction %v is out of range", p.Done)
	}
	return p, nil
}

// maxFailureText bounds what the child says about why there is no outcome.
const maxFailureText = 4 << 10

// failures are the errors that the child reports, by their numbers in frames. Numbers are never reused.
var failures = [...]error{1: ErrBadRequest, 2: ErrBadProgram, 3: ErrMeter, 4: ErrEngine, 5: ErrCheckpoint, 6: ErrNoNative, 7: ErrOutgrown, 8: ErrChildDied, 9: child.ErrNotStarted, 10: ErrSpent, 11: errTranslation, 12: ErrUnfit, 13: errRehearsed, 14: errNeedsWazero}

const engineFailure = 4

// encodeFailure makes the frame that reports err. What is none of failures is the engine's.
func encodeFailure(err error) []byte {
	code := byte(engineFailure)
	for i, known := range failures {
		if known != nil && errors.Is(err, known) {
			code = byte(i)
			break
		}
	}
	text := strings.TrimPrefix(strings.TrimPrefix(err.Error(), failures[code].Error()), ": ")
	b := append(newFrame(1+len(text)), code)
	return append(b, text[:min(len(text), maxFailureText)]...)
}

// decodeFailure reads a failure; malformed says that it is none. The text is a stranger's, so it is cleaned.
func decodeFailure(payload []byte) (failure, malformed error) {
	if len(payload) == 0 || int(payload[0]) >= len(failures) || failures[payload[0]] == nil {
		return nil, errors.New("failure of an unknown kind")
	}
	if len(payload) == 1 {
		return failures[payload[0]], nil
	}
	return fmt.Errorf("%w: %s", failures[payload[0]], task.CleanText(string(payload[1:]))), nil
}
