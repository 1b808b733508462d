package sandbox

import (
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/sandbox/wasi"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// interval is how often the child gives a sign of life.
const interval = time.Second

// preparer makes the module that is to run.
type preparer func(*order) (translation, error)

// session is the child's state while it answers its one request.
type session struct {
	extensions Extensions
	stdin      io.Reader
	replies    *replies
	life       *heartbeat
	pieces     *supply

	// readOrder sets these.
	order
	engine       Engine
	programBytes int // the size of the module, executable or manifest

	// Only modules use these.
	shared   []byte // the mapped translation that replaces the module, or nil
	kernels  matrix.Kernels
	multiply func(matrix.Product)
}

// serve calls answer with a new session, reports its error to the parent, and returns the exit code for the process.
func (x Extensions) serve(stdin io.Reader, stdout io.Writer, answer func(*session) error) int {
	// One thread for the program, which computes without returning to the scheduler, and one for everything else.
	runtime.GOMAXPROCS(2)
	r := &replies{w: stdout}
	life := &heartbeat{replies: r}
	err := answer(&session{extensions: x, stdin: stdin, replies: r, life: life, pieces: newSupply(r)})
	if err == nil {
		return 0
	}
	life.sendLog()
	fmt.Fprintln(os.Stderr, "sandbox:", err)
	if err := r.send(frameFailure, encodeFailure(err)); err != nil {
		fmt.Fprintln(os.Stderr, "sandbox: cannot report the failure:", err)
	}
	return 1
}

// readOrder reads the request frame, but not the data that follows it.
func (s *session) readOrder() error {
	var buffer []byte
	kind, payload, err := readFrame(s.stdin, &buffer)
	if err == nil && kind != frameRequest {
		err = fmt.Errorf("unexpected frame %q", byte(kind))
	}
	if err != nil {
		return fmt.Errorf("%w: no request received: %w", ErrEngine, err)
	}
	if s.order, s.engine, s.programBytes, err = decodeRequest(payload); err != nil {
		return badRequest("%v", err)
	}
	return nil
}

// sendIsolation tells the parent which Landlock version applies to the program.
func (s *session) sendIsolation(landlock int) error {
	return s.replies.send(frameWalls, append(newFrame(1), byte(min(landlock, 0xff))))
}

// sendOutcome sends an outcome, and then calls write to send the contents of each of its outputs.
func (s *session) sendOutcome(o Outcome, write func(w io.Writer, output int) error) error {
	if o.Exit.Trap() || s.dropsStream() {
		s.life.sendLog()
	}
	err := s.replies.send(frameOutcome, encodeOutcome(&o))
	contents := contentWriter{s.replies, newFrame(int(maxFrame[frameContent]))}
	for i := 0; i < len(o.Outputs) && err == nil; i++ {
		err = write(contents, i)
	}
	return err
}

// replies is the child's way to its parent, shared by the heartbeat.
type replies struct {
	mu   sync.Mutex
	w    io.Writer
	done bool // no further sign of life: the answer has begun
}

func (r *replies) send(k frameKind, frame []byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch k {
	case frameProgress, frameStdout, frameStderr:
		if r.done {
			return nil
		}
	case frameNeed, frameUnit, frameBorrow, frameList, frameState, frameUnsaved, framePassed, frameTrail, frameWalls:
	default:
		r.done = true
	}
	return writeFrame(r.w, k, frame)
}

// meteredModule serves a request for a WebAssembly module in the normal way: isolated and metered.
func meteredModule(s *session) error { return s.serveModule(child.Confine, (*order).prepare) }

// serveModule calls confine, and then reads and answers a request for a module. Tests in an emulator pass a confine that
// does nothing.
func (s *session) serveModule(confine func() (child.Isolation, error), prepare preparer) (err error) {
	if s.shared, err = mapShared(); err != nil {
		return err
	}
	s.kernels, err = matrix.Named(os.Getenv(KernelsVariable))
	if err != nil {
		return fmt.Errorf("%w: %s: %w", ErrEngine, KernelsVariable, err)
	}
	s.multiply = matrix.NewProcessor(s.kernels).Multiply
	isolation, err := confine()
	if err != nil {
		return fmt.Errorf("%w: this process cannot be confined: %w", ErrEngine, err)
	}
	probed := isolation.Probe(s.replies.w)
	if probed {
		return nil
	}
	if err := s.sendIsolation(isolation.Landlock); err != nil {
		return err
	}
	if err := s.readOrder(); err != nil {
		return err
	}
	if err := isolation.LimitMemory(s.spaceNeed(s.engine, s.programBytes)); err != nil {
		return fmt.Errorf("%w: memory cannot be limited: %w", ErrEngine, err)
	}
	contents, state, err := s.readData()
	if err != nil {
		return fmt.Errorf("%w: truncated request: %w", ErrEngine, err)
	}
	s.pieces.listen(s.stdin)
	go s.life.run()
	if s.unit && !inBrowser {
		return s.compileUnit()
	}
	return s.execute(contents, state, prepare)
}

// readData reads what follows the request frame: the module unless it is shared, the inputs that do not come in pieces,
// and the checkpoint.
func (s *session) readData() (contents [][]byte, state []byte, err error) {
	s.Module = s.shared
	if s.shared == nil {
		s.Module = make([]byte, s.programBytes)
		_, err = io.ReadFull(s.stdin, s.Module)
	}
	contents = make([][]byte, len(s.Inputs))
	for i := 0; i < len(contents) && err == nil; i++ {
		if !s.Inputs[i].pieced() {
			contents[i] = make([]byte, s.Inputs[i].Size)
			_, err = io.ReadFull(s.stdin, contents[i])
		}
	}
	state = make([]byte, s.state)
	if err == nil {
		_, err = io.ReadFull(s.stdin, state)
	}
	return contents, state, err
}

// execute runs or inspects the module, and sends the outcome.
func (s *session) execute(contents [][]byte, state []byte, prepare preparer) error {
	ready, err := prepare(&s.order)
	if err != nil {
		return err
	}
	s.Module = nil
	ready.mapped = s.prepared && s.shared != nil
	if s.inspect {
		o, err := inspected(ready.module)
		if err != nil {
			return err
		}
		return s.sendOutcome(o, nil)
	}
	shape, err := shapeOf(ready.module)
	if err != nil {
		return err
	}
	if shape.tensors {
		ready.profile = nil // reload renews the machine, which must therefore have no units
	}
	if !s.prepared && !shape.again && !inBrowser { // an image is placed only once, and a browser would copy it
		err = ready.split(s.Meter)
		if err != nil {
			return engineFault(err)
		}
	}
	weights, err := wasm.WeightsOfCalls(s.Meter)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrMeter, err)
	}
	config := s.config(contents, s.pieces, shape, weights)
	config.Progress, config.Multiply = s.life.done, s.multiply
	config.Tensors, config.NewDevice = s.Limits.Tensors, s.newDevice
	config.Inputs, err = s.unpack(config.Inputs)
	if err != nil {
		return err
	}
	system, err := wasi.New(config)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrBadRequest, err)
	}
	p := &program{
		translation: ready, wanted: s.wanted, shape: shape, limits: s.Limits, system: system, work: &s.life.work,
		saver: newSaver(s.replies, s.every), resume: state,
	}
	if s.passed {
		p.passed = &sender{replies: s.replies, kind: framePassed}
	}
	if s.desk && s.engine != EngineInterpreter {
		p.unitCode = s.pieces.unitCode
	}
	p.begins = func() {
		s.tell(p.translation)
		if s.prepared && !p.mapped {
			p.units = slices.Clone(p.units) // so that the rest of the translation can be freed
		}
		p.translation = translation{units: p.units} // the program's time may be long
		s.life.follow(system.Tail)
		s.life.beat()
	}
	o, err := p.run(context.Background(), s.engine)
	if err != nil {
		return err
	}
	o.Diagnostic = string(system.Stderr(child.MaxDiagnostic))
	if o.Exit.Trap() {
		return s.sendOutcome(o, nil)
	}
	outputs := system.Outputs()
	for _, out := range outputs {
		o.Outputs = append(o.Outputs, task.OutputFile{Name: out.Name, Size: out.Size})
	}
	return s.sendOutcome(o, func(w io.Writer, i int) error {
		_, err := outputs[i].WriteTo(w)
		return err
	})
}

// contentWriter sends what is written as frames of content.
type contentWriter struct {
	replies *replies
	frame   []byte // room for one frame
}

// Write sends b; package wasi never writes more than one frame takes.
func (c contentWriter) Write(b []byte) (int, error) {
	if err := c.replies.send(frameContent, append(c.frame, b...)); err != nil {
		return 0, err
	}
	return len(b), nil
}

// heartbeat gives signs of life: one when the program begins, and one each second until the process ends.
type heartbeat struct {
	replies *replies
	work    atomic.Uint64 // the program's count, as of its last call
	apart   atomic.Int64  // processor time of a program that is another process, in nanoseconds
	part    atomic.Uint64 // how much is done, as the program says: the bits of a float64

	mu    sync.Mutex
	frame [frameHead + progressSize]byte

	tail     tailFunc // nil until the program begins
	logged   [2]int64 // the sizes of standard output and error when they were last sent
	logFrame []byte
}

func (h *heartbeat) run() {
	beats, logs := time.Tick(interval), time.Tick(logInterval)
	for {
		select {
		case <-beats:
			h.beat()
		case <-logs:
			h.sendLog()
		}
	}
}

// done takes how much of its work the program says that it has done.
func (h *heartbeat) done(part float64) { h.part.Store(math.Float64bits(part)) }

// beat gives one sign of life. It leaves no garbage: while a compiled program computes, nobody collects it (callGate).
func (h *heartbeat) beat() {
	h.mu.Lock()
	defer h.mu.Unlock()
	fillProgress(h.frame[:], Progress{CPU: child.CPUTime() + time.Duration(h.apart.Load()), Work: h.work.Load(), Done: math.Float64frombits(h.part.Load())})
	if err := h.replies.send(frameProgress, h.frame[:]); err != nil {
		fmt.Fprintln(os.Stderr, "sandbox: the parent process is no longer listening:", err)
		os.Exit(1)
	}
}

// callGate keeps Go's garbage collector out of the way of a compiled program.
//
// A collection must stop every goroutine for a moment, and machine code that an engine made cannot be stopped: a
// collection that begins while a program computes would hold all other goroutines until the program's next call, an
// hour perhaps, heartbeat and watcher included. So collections happen only inside of calls, on the program's own
// goroutine, as often as there is something to collect.
type callGate struct {
	begun  bool
	calls  uint
	sample [1]metrics.Sample
	last   uint64 // bytes ever allocated, as of the last collection
}

const (
	callsPerLook   = 64       // a look takes 0.2 µs; no call leaves more than half a MiB, except for those that pacedDevice sees
	garbagePerTurn = 32 << 20 // bytes
)

// begin takes over from the automatic collector, before the first call of the program.
func (g *callGate) begin() {
	if g.begun {
		return
	}
	g.begun = true
	debug.SetGCPercent(-1)
	g.last = g.allocated()
	if g.last > garbagePerTurn {
		debug.FreeOSMemory() // what compiling left
	}
}

// end hands over to the automatic collector.
func (g *callGate) end() {
	if g.begun {
		debug.SetGCPercent(100)
	}
}

// pass is called at the beginning of each call.
func (g *callGate) pass() {
	g.calls++
	if g.calls%callsPerLook == 0 {
		g.look()
	}
}

// look collects what there is, if that is much. Laying a program out again may leave more than many calls.
func (g *callGate) look() {
	if g.begun {
		g.collect()
	}
}

// collect is look, whether or not the gate has taken over.
func (g *callGate) collect() {
	if now := g.allocated(); now-g.last > garbagePerTurn {
		runtime.GC()
		g.last = now
	}
}

func (g *callGate) allocated() uint64 {
	g.sample[0].Name = "/gc/heap/allocs:bytes"
	metrics.Read(g.sample[:])
	return g.sample[0].Value.Uint64()
}
