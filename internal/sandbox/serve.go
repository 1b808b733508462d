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
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/sandbox/wasi"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// interval is how often the child gives a sign of life.
const interval = time.Second

// preparer makes the module that is to run.
type preparer func(*Request) (translation, error)

func childMain(stdin io.Reader, stdout io.Writer, prepare preparer) int {
	replies := &replies{w: stdout}
	return replies.end(serve(context.Background(), confine, stdin, replies, prepare))
}

// end tells why there was no outcome, where there was none, and returns what the process exits with.
func (r *replies) end(err error) int {
	if err == nil {
		return 0
	}
	fmt.Fprintln(os.Stderr, "sandbox:", err)
	if err := r.send(frameFailure, encodeFailure(err)); err != nil {
		fmt.Fprintln(os.Stderr, "sandbox: cannot tell:", err)
	}
	return 1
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
	case frameProgress:
		if r.done {
			return nil
		}
	case frameNeed, frameAskOffer, frameBlock, frameRefute, frameState, framePassed, frameTrail, frameWalls:
	default:
		r.done = true
	}
	return writeFrame(r.w, k, frame)
}

// serve answers one request behind the walls that confine puts up; in an emulator, tests run it without any.
func serve(ctx context.Context, confine func() (walls, error), stdin io.Reader, replies *replies, prepare preparer) error {
	// One for the program, which computes without coming back to the scheduler, and one for the rest.
	runtime.GOMAXPROCS(2)
	shared, err := mapShared()
	if err != nil {
		return err
	}
	life, pieces := &heartbeat{replies: replies}, newSupply(replies)
	multiply, err := multiplier(pieces)
	if err != nil {
		return err
	}
	walls, err := confine()
	if err != nil {
		return fmt.Errorf("%w: this process cannot be confined: %w", ErrEngine, err)
	}
	if err := replies.send(frameWalls, encodeWalls(walls)); err != nil {
		return err
	}
	r, engine, inputs, state, err := receive(stdin, walls, shared)
	if err != nil {
		return err
	}
	pieces.listen(stdin)
	go life.run()
	o, outputs, err := execute(ctx, r, engine, inputs, state, pieces, life, multiply, prepare)
	if err != nil {
		return err
	}
	if err := replies.send(frameOutcome, encodeOutcome(&o)); err != nil {
		return err
	}
	contents := contentWriter{replies, newFrame(int(maxFrame[frameContent]))}
	for _, out := range outputs {
		if _, err := out.WriteTo(contents); err != nil {
			return err
		}
	}
	return nil
}

// receive reads the request, limits this process's memory, and then reads the module, inputs and state. A shared
// translation takes the module's place.
func receive(stdin io.Reader, w walls, shared []byte) (Request, Engine, [][]byte, []byte, error) {
	var buffer []byte
	kind, payload, err := readFrame(stdin, &buffer)
	if err == nil && kind != frameRequest {
		err = fmt.Errorf("a frame %q came", byte(kind))
	}
	if err != nil {
		return Request{}, 0, nil, nil, fmt.Errorf("%w: no request came: %w", ErrEngine, err)
	}
	r, engine, moduleSize, err := decodeRequest(payload)
	if err != nil {
		return Request{}, 0, nil, nil, fmt.Errorf("%w: %w", ErrBadRequest, err)
	}
	if err := w.limitMemory(spaceNeed(&r, engine, moduleSize)); err != nil {
		return Request{}, 0, nil, nil, fmt.Errorf("%w: memory cannot be limited: %w", ErrEngine, err)
	}
	if r.Module, r.mapped = shared, shared != nil; !r.mapped {
		r.Module = make([]byte, moduleSize)
		_, err = io.ReadFull(stdin, r.Module)
	}
	contents := make([][]byte, len(r.Inputs))
	for i := 0; i < len(contents) && err == nil; i++ {
		contents[i] = make([]byte, r.Inputs[i].Size) // of what is never touched the system gives no pages
		if r.Inputs[i].pieced() {
			continue
		}
		_, err = io.ReadFull(stdin, contents[i])
	}
	state := make([]byte, r.state)
	if err == nil {
		_, err = io.ReadFull(stdin, state)
	}
	if err != nil {
		return Request{}, 0, nil, nil, fmt.Errorf("%w: request cut short: %w", ErrEngine, err)
	}
	return r, engine, contents, state, nil
}

// execute does what the request asks for.
func execute(ctx context.Context, r Request, e Engine, contents [][]byte, state []byte, pieces *supply, life *heartbeat, multiply func(matrix.Product), prepare preparer) (Outcome, []wasi.Output, error) {
	ready, err := prepare(&r)
	if err != nil {
		return Outcome{}, nil, err
	}
	if r.inspect {
		o, err := inspected(ready.module)
		return o, nil, err
	}
	shape, err := shapeOf(ready.module)
	if err != nil {
		return Outcome{}, nil, err
	}
	if !r.prepared && !shape.again && !inBrowser { // an image is placed only once, and a browser would copy it
		if ready.module, ready.image, err = wasm.SplitData(ready.module); err != nil {
			return Outcome{}, nil, fmt.Errorf("%w: %w", ErrEngine, err)
		}
	}
	weights, err := wasm.WeightsOfCalls(r.Meter)
	if err != nil {
		return Outcome{}, nil, fmt.Errorf("%w: %w", ErrMeter, err)
	}
	config := r.config(contents, pieces, shape, weights)
	config.Progress, config.Multiply = life.done, multiply
	system, err := wasi.New(config)
	if err != nil {
		return Outcome{}, nil, fmt.Errorf("%w: %w", ErrBadRequest, err)
	}
	r.Module = nil
	p := &program{
		translation: ready, wanted: r.wanted, shape: shape, limits: r.Limits, system: system, work: &life.work,
		saver: newSaver(life.replies, r.every), resume: state,
	}
	if r.passed {
		p.passed = &sender{replies: life.replies, kind: framePassed}
	}
	p.begins = func() {
		r.tell(p.translation, life.replies)
		p.translation = translation{} // the program's time may be long
		life.beat()
	}
	end, err := p.run(ctx, e)
	if err != nil {
		return Outcome{}, nil, err
	}
	o := Outcome{Exit: end.exit, Work: end.work, Memory: end.memory, Trail: end.trail, Diagnostic: string(system.Stderr(maxDiagnostic))}
	if end.exit.Trap() {
		return o, nil, nil
	}
	outputs := system.Outputs()
	for _, out := range outputs {
		o.Outputs = append(o.Outputs, task.OutputFile{Name: out.Name, Size: out.Size})
	}
	return o, outputs, nil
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
}

func (h *heartbeat) run() {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for range ticker.C {
		h.beat()
	}
}

// done takes how much of its work the program says that it has done.
func (h *heartbeat) done(part float64) { h.part.Store(math.Float64bits(part)) }

// beat gives one sign of life. It leaves no garbage: while a compiled program computes, nobody collects it (callGate).
func (h *heartbeat) beat() {
	h.mu.Lock()
	defer h.mu.Unlock()
	fillProgress(h.frame[:], Progress{CPU: cpuTime() + time.Duration(h.apart.Load()), Work: h.work.Load(), Done: math.Float64frombits(h.part.Load())})
	if err := h.replies.send(frameProgress, h.frame[:]); err != nil {
		fmt.Fprintln(os.Stderr, "sandbox: nobody listens any more:", err)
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
	callsPerLook   = 64       // a look takes 0.2 µs; no call leaves more than half a MiB
	garbagePerTurn = 32 << 20 // bytes
)

// begin takes over from the automatic collector, before the first call of the program.
func (g *callGate) begin() {
	if g.begun {
		return
	}
	g.begun = true
	debug.SetGCPercent(-1)
	g.sample[0].Name = "/gc/heap/allocs:bytes"
	if g.last = g.allocated(); g.last > garbagePerTurn {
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
	if g.calls++; g.calls%callsPerLook == 0 {
		g.look()
	}
}

// look collects what there is, if that is much. Laying a program out again may leave more than many calls.
func (g *callGate) look() {
	if !g.begun {
		return
	}
	if now := g.allocated(); now-g.last > garbagePerTurn {
		runtime.GC()
		g.last = now
	}
}

func (g *callGate) allocated() uint64 {
	metrics.Read(g.sample[:])
	return g.sample[0].Value.Uint64()
}
