// Package sandbox runs one program once, in a child process of its own, and returns how it ended, what it left and how
// much work it did. Programs are WebAssembly, or else native ones, where the request's meter names a platform:
// executables, or commands in a container image. What follows is about all, but where it speaks of modules.
//
// It promises:
//   - The outcome is a function of the program, the meter's version, the
//     arguments, the inputs, the limits and the seed (its contract). Whatever
//     depends on this machine (a limit on time, a lack of memory, a crash) is
//     an error instead, and the errors are typed.
//   - For a native program the outcome also depends on what it makes of the time,
//     the kernel's randomness and its threads. Its work is processor time.
//   - The program reaches nothing but its inputs and its outputs (V1): package
//     wasi serves it from memory, or the kernel does, from a root folder in
//     memory that holds nothing else, or from its image. Its module is parsed, rewritten and compiled
//     in the child process only, which is limited by the operating system too
//     and may be killed at any moment. What comes back from the child is
//     checked as if a stranger had sent it.
//   - What a child makes of a module is kept for runs of the same module alone,
//     and by the parent alone, which never looks into it (CodeCache).
//   - A program that can be saved, and was interrupted, goes on from its newest
//     state and has the outcome that it would have had (Checkpoint).
//   - A graphics card changes the time that a program takes, and nothing else (package offload).
//   - Once Run has returned, the child process is gone.
//
// This package is the parent's side of every run, the frames between parent and child, and the child's side for
// WebAssembly. A NativeRuntime isolates and supervises native programs and images. Both build on package child, which
// controls processes on each operating system, and on the filters of package seccomp.
//
// In a browser (the files that end with _js) the child is a worker, the frames are the same, and the engine is the
// browser's own.
//
// Run owns the goroutines that it starts: one that waits for the child, one that sends it the request, one that gives
// it the pieces of inputs that the program reads, one that watches how much it takes of the machine, and one that keeps
// the end of its standard error. The child runs ChildMain in the same binary; there a heartbeat and a watcher of the
// parent, which takes pieces too, run beside the program.
//
// It never gives a program a file, a socket or an environment of the host, nor a WebAssembly one its clock, never uses
// an engine's own interruption (it slows hot loops eightfold; killing the process is free), and is the only package,
// with those under it, that imports a WebAssembly engine.
package sandbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/sandbox/imagedir"
	"github.com/sheafgrid/sheaf/internal/sandbox/wasi"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// Bounds of a request.
const (
	// MaxModule is the most bytes a program may have, unless its meter is wasm.Large.
	MaxModule = wasm.MaxBytes
	// MaxInputs is the most files that a program may find under /in.
	MaxInputs = child.MaxInputs
	// MaxInputBytes is the most bytes that they may have together in the child's memory. See also InputFile.File and task.Streams.
	MaxInputBytes = int64(2) << 30
)

// maxPathBytes bounds the paths of all inputs together.
const maxPathBytes = 4 << 20

// Request is one run of a program.
type Request struct {
	Module []byte // as its publisher made it
	Meter  uint16 // version of the function that counts work
	Args   []string
	Inputs []InputFile
	Limits task.Limits // Deadline is not looked at
	Seed   uint64
	Stdin  string // the path of the input that is its standard input; "": that is empty
	Setup  *task.Setup

	// Image is the folder that image.Unpack made, where Module is an image's manifest. Args are then a whole command.
	// Without it, Runner.Images unpacks what Layers gives.
	Image  string
	Layers imagedir.OpenLayer

	// Digest, where it is not zero, is that of Module, and spares hashing it for each run. Stored may then take Module's
	// place: it is read only where no machine code is kept.
	Digest task.Digest
	Stored *io.SectionReader

	// Place is where its tensors may be.
	Place Place

	// Hold, where it is not nil, lets the program be stopped and go on.
	Hold *Hold

	// Output gives a writer for each output, in the order of names; Run then keeps no contents. What was written counts
	// only once Run has returned without an error. Errors of Output or of a writer end the attempt.
	Output func(name string, size int64) (io.Writer, error)

	// Checkpoint, where it is not nil, keeps the program's state.
	Checkpoint *Checkpoint
}

// InputFile is a file at /in/Path. Content is read once, up to Size, before the program begins, unless task.Streams
// holds. When an attempt is cancelled, one read may go on after Run has returned.
type InputFile struct {
	Path    string
	Size    int64 // bytes
	Content io.ReaderAt

	// Digest is that of its bytes, which a program with tensors may ask for. If it is zero, Run computes it from Content.
	Digest task.Digest

	// Origin says who supplies these bytes, and by which proof. A graphics card shares loaded weights among the inputs
	// that have the same Origin, Digest and Size, so that must imply the same bytes and the same right to read them.
	// An input without an Origin shares nothing.
	Origin string

	// Piece takes the place of Content. It fills b with piece n, from n·task.PieceSize on, when the program first reads
	// of it. The program and its limit on time stand still meanwhile, so it may wait for a network. Calls come one at a
	// time, at most twice for each piece unless Run begins again or task.Streams holds, and never after Run has returned.
	// It must return when ctx ends. Its error ends the attempt as ErrInput.
	Piece func(ctx context.Context, n int64, b []byte) error

	// File is the absolute path of a file with exactly this content, if StaysOnDisk. The program then reads that file
	// instead of a copy in memory, and sees its mode and date; see ShareFile.
	File string

	streamed bool // task.Streams holds, so none of its pieces stays in the child
	inPieces bool // in the child: it is read in pieces
	mounted  bool // in the child: it has a File
}

func (f *InputFile) onDisk() bool { return f.File != "" || f.mounted }

// held reports whether the child may come to hold all of the file in memory.
func (f *InputFile) held() bool { return !f.onDisk() && !f.streamed }

// pieced reports whether the file is read in pieces.
func (f *InputFile) pieced() bool { return f.Piece != nil || f.inPieces }

// piece is where piece n of the file begins, and how many bytes it has.
func (f *InputFile) piece(n int64) (from, size int64) {
	from = n * task.PieceSize
	return from, min(task.PieceSize, f.Size-from)
}

func (r *Request) moduleSize() int {
	if r.Stored != nil {
		return int(r.Stored.Size())
	}
	return len(r.Module)
}

func (r *Request) digest() task.Digest {
	if r.Digest.IsZero() {
		return task.Sum(r.Module)
	}
	return r.Digest
}

// load reads a stored module, and makes sure of its digest: what a child makes of it is kept under that name.
func (r *Request) load() error {
	if r.Stored != nil {
		r.Module = make([]byte, r.Stored.Size())
		if n, err := r.Stored.ReadAt(r.Module, 0); n < len(r.Module) {
			return fmt.Errorf("%w: the program: %w", ErrInput, err)
		}
	}
	if !r.Digest.IsZero() && task.Sum(r.Module) != r.Digest {
		return fmt.Errorf("%w: the program does not match its digest %s", ErrInput, r.Digest.Short())
	}
	return nil
}

// check refuses what breaks a bound. The paths are checked where the files are laid out.
func (r *Request) check() error {
	if limit := wasm.SizeLimit(r.Meter); r.moduleSize() > limit {
		return badRequest("the program has %d bytes, at most %d are allowed", r.moduleSize(), limit)
	}
	if r.Stored != nil && r.Digest.IsZero() {
		return badRequest("a stored program needs a digest")
	}
	if err := checkLimits(r.Limits, r.Setup.MemoryLimit()); err != nil {
		return err
	}
	if err := r.Limits.CheckTensors("limits", r.Meter); err != nil {
		return badRequest("%v", err)
	}
	if c := r.Checkpoint; c != nil && (c.Path == "" || c.Every < 0 || c.Every > time.Duration(task.MaxDeadline)*time.Millisecond) {
		return badRequest("invalid checkpoint settings: interval %s, file %q", c.Every, c.Path)
	}
	if len(r.Args) > task.MaxArgs {
		return badRequest("%d arguments, at most %d are allowed", len(r.Args), task.MaxArgs)
	}
	if r.image() && len(r.Args) == 0 {
		return badRequest("an image needs a command")
	}
	n := 0
	for _, a := range r.Args {
		n += len(a)
	}
	if n > task.MaxArgBytes {
		return badRequest("%d bytes of arguments, at most %d are allowed", n, task.MaxArgBytes)
	}
	if r.Stdin != "" && !slices.ContainsFunc(r.Inputs, func(in InputFile) bool { return in.Path == r.Stdin }) {
		return badRequest("standard input is set to %.80q, but no input has that path", r.Stdin)
	}
	if err := r.Setup.Check(); err != nil {
		return badRequest("%v", err)
	}
	return cmp.Or(r.checkWorkspace(), checkInputs(r.Inputs))
}

func checkLimits(l task.Limits, maxMemory uint64) error {
	switch {
	case l.Work == 0 || l.Work > task.MaxWork:
		return badRequest("invalid work limit of %d instructions; expected 1 to %d", l.Work, task.MaxWork)
	case l.Memory == 0 || l.Memory > maxMemory || l.Memory%task.WasmPage != 0:
		return badRequest("invalid memory limit of %d bytes; expected a multiple of 64 KiB, up to %d GiB", l.Memory, maxMemory>>30)
	case l.Output > task.MaxOutput:
		return badRequest("invalid output limit of %d bytes; expected at most %d", l.Output, task.MaxOutput)
	case l.Wall <= 0 || l.Wall > task.MaxDeadline:
		return badRequest("invalid time limit of %d ms; expected a positive duration of up to 30 days", l.Wall)
	}
	return nil
}

func checkInputs(inputs []InputFile) error {
	if len(inputs) > MaxInputs {
		return badRequest("%d inputs, at most %d are allowed", len(inputs), MaxInputs)
	}
	size, paths := int64(0), 0
	for _, in := range inputs {
		paths += len(in.Path)
		if !in.held() {
			continue
		}
		if in.Size < 0 || in.Size > MaxInputBytes-size {
			return badRequest("input %.80q has %d bytes, but the inputs are limited to %d bytes in total", in.Path, in.Size, MaxInputBytes)
		}
		size += in.Size
	}
	if paths > maxPathBytes {
		return badRequest("%d bytes of input paths, at most %d are allowed", paths, maxPathBytes)
	}
	return nil
}

func badRequest(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrBadRequest, fmt.Sprintf(format, args...))
}

// inputBytes is the size of the inputs that the child holds in memory.
func (r *Request) inputBytes() uint64 {
	n := uint64(0)
	for _, in := range r.Inputs {
		if in.held() {
			n += uint64(in.Size)
		}
	}
	return n
}

// config is what the program will see, given its inputs' contents, which may come in pieces.
func (r *Request) config(contents [][]byte, pieces *supply, s shape, weights wasm.CallWeights) wasi.Config {
	c := wasi.Config{Args: r.Args, Stdin: r.Stdin, Output: r.Limits.Output, Seed: r.Seed, Checkpoints: s.again, Work: r.Limits.Work, Weights: weights}
	setup := r.Setup.OrZero()
	c.Contract, c.Env, c.Dirs = wasm.ContractOf(r.Meter), setup.Env, setup.Dirs
	for i := range r.Inputs {
		in := wasi.Input{Path: r.Inputs[i].Path, Content: contents[i], Digest: r.Inputs[i].Digest}
		if r.Inputs[i].pieced() {
			in.Lazy = pieces.reader(i, &r.Inputs[i])
		}
		c.Inputs = append(c.Inputs, in)
	}
	return c
}

// Address space that a child process takes beside what the program and its files hold. Measured: 70 MiB for a module of
// 50 KiB and 26 times its size for a larger one; the engine's own stack grows by doubling up to 84 MiB, and leaves the
// smaller ones behind.
const (
	processMemory   = 512 << 20
	memoryPerModule = 64 // bytes for each byte of the module
	memoryPerInput  = 1 << 10

	// wasmtimeMemory is reserved for all that 32 bits reach, with guards, so that machine code need not compare
	// addresses, and for C's threads. The program's own limit decides how much of it gets pages.
	wasmtimeMemory = 5 << 30
)

// baseMemory returns the memory that a child needs for itself, the inputs and the program's own memory.
func (r *Request) baseMemory() uint64 {
	return r.Limits.Memory + r.Setup.Space().Scratch + r.inputBytes() + memoryPerInput*uint64(len(r.Inputs)) + processMemory + child.DetectorMemory
}

// memoryNeed returns the memory that a child may use to run a module. This limit backs up the program's own.
func (o *order) memoryNeed(moduleSize int) uint64 {
	slack := uint64(2 * 2) // files are held in whole chunks, and /ckpt may have as many as /out
	if wasm.ContractOf(o.Meter) == wasm.W2 {
		slack += 2 // so may /tmp
	}
	tensors := o.Limits.Tensors + o.Limits.Tensors/64 // with what Go's heap needs to manage them
	if o.Place == OnCard {
		tensors = 0
	}
	return o.baseMemory() + tensors + uint64(o.state) + slack*o.Limits.Output + memoryPerModule*uint64(min(moduleSize, MaxModule))
}

// spaceNeed returns the address space that a child may use to run a module.
func (o *order) spaceNeed(e Engine, moduleSize int) uint64 {
	if e == EngineWasmtime {
		return o.memoryNeed(moduleSize) + wasmtimeMemory
	}
	return o.memoryNeed(moduleSize)
}

// Outcome is a result: the same request has the same outcome on every machine, but for CPU, Resident and Landlock.
type Outcome struct {
	Exit task.Exit
	Work uint64 // counted instructions; a native program's nanoseconds of processor time

	// Memory is the most memory that the program had, in bytes, which its limit is compared with. Of a native program
	// it is the most that was seen.
	Memory uint64

	// Outputs lists what the program left. It is empty after a trap.
	Outputs task.OutputList

	// Contents are the bytes of Outputs, in the same order; nil where Request.Output took them.
	Contents [][]byte

	// Trail is what a program that can be saved went through. It is empty for others, and for one that ended soon.
	Trail task.Trail

	// Diagnostic is the beginning of standard error, at most 4 KiB, for people. It is no part of the result. A stranger
	// wrote it, so what cannot be shown is replaced.
	Diagnostic string

	// Log is set after a trap, and if the task's results leave out a stream. It also comes with ErrWallLimit, ErrOutgrown and ErrChildDied, and may then lack the last
	// tenth of a second. It is no part of the result.
	Log *task.Log

	// Rejected has the Outputs and Contents of the regular files, if only a link or another special file caused
	// task.ExitBadOutput. It is nil if Request.Output is set, and is no part of the result.
	Rejected *Outcome

	// Left is how many processes of an image still ran when its command ended, and were killed. It is no part of the result.
	Left int

	// CPU is the processor time that the child process took, compiling included. It is no part of the result.
	CPU time.Duration

	// Landlock is the version of Linux's Landlock around the child; 0 is none. It is no part of the result.
	Landlock int

	// Resident is the most memory that the child held, in bytes; 0 if not known. It is no part of the result.
	Resident uint64
}

// EnoughLandlock is the version that also takes TCP from a process (Linux 6.7). Below, only the filter does.
const EnoughLandlock = 4

// Progress is a sign of life: one comes when the program begins, and about one a second.
type Progress struct {
	CPU time.Duration // processor time that the child process has taken so far

	// Work is the count of instructions at the last call of the system: nothing can read it while the engine runs.
	Work uint64

	// Done is how much of its work the program says that it has done, from 0 to 1; 0 where it says nothing.
	Done float64

	// Compiling says that the program is large, and is still being compiled for the cache.
	Compiling bool
}

// ForTask is the request that runs a task of a job with its program. The caller gives each input that is not empty its
// Content or Piece.
func ForTask(t *task.Task, module []byte) Request {
	q := Request{Module: module, Digest: t.Program, Meter: t.Meter, Args: t.Args, Limits: t.Limits, Seed: t.Seed, Stdin: t.Stdin, Setup: t.Setup}
	for _, in := range t.Inputs {
		origin := fmt.Sprint(in.Blob, in.Offset, in.Pieces) // the caller verifies the bytes by one of these, or by Digest
		q.Inputs = append(q.Inputs, InputFile{Path: in.Path, Size: in.Length, Digest: in.Digest, Origin: origin, Content: strings.NewReader("")})
	}
	return q
}

// Run's errors. A nil error means a result. ErrBadProgram and ErrBadRequest are the same on every machine, so trying
// elsewhere is of no use; all others say that this attempt failed here. An attempt that was cancelled returns the cause
// of its context.
var (
	// ErrBadRequest: the request breaks a bound, or its inputs cannot be laid out as files.
	ErrBadRequest = child.ErrBadRequest

	// ErrBadProgram: the module is not one that Sheaf runs. Nothing of it ran.
	ErrBadProgram = child.ErrBadProgram

	// ErrMeter: this Sheaf does not know the version of the meter. A newer one may.
	ErrMeter = errors.New("meter version is not supported by this version of Sheaf")

	// ErrWallLimit: the attempt took longer than the task's limit on time.
	ErrWallLimit = errors.New("the task exceeded its wall-clock time limit")

	// ErrInput: an input could not be read, or is not as long as it was said to be.
	ErrInput = child.ErrInput

	// ErrCheckpoint: a saved state cannot be read. Like the next two, Run returns it only for a Precious one.
	ErrCheckpoint = child.ErrCheckpoint

	// ErrNoCheckpoint: the file that is to hold the state holds something else.
	ErrNoCheckpoint = errors.New("the file is not a Sheaf checkpoint")

	// ErrOtherCheckpoint: the saved state is that of another request.
	ErrOtherCheckpoint = errors.New("it was written for another task, program or version")

	// ErrSpent: what the saved state has cost is more than the limit on work.
	ErrSpent = errors.New("the work limit is too low to resume")

	// ErrEngine: the engine gave up where the program's contract does not say that the program ends.
	ErrEngine = errors.New("the WebAssembly engine failed")

	// ErrUnfit: the program needs a deeper stack or more memory than a browser gives, or did what a browser cannot tell
	// exactly. Nothing is wrong with the task or the machine.
	ErrUnfit = errors.New("a browser cannot run this task")

	// errNeedsWazero: if that shows only in a unit, while the program runs, Run begins again with wazero.
	errNeedsWazero = errors.New("wasmtime cannot run this module")

	// errRehearsed: the program ran only so that the engine optimizes it. Run begins again.
	errRehearsed = errors.New("the warm-up run has finished")

	// ErrChildDied: the child ended without an answer: it crashed, or the system killed it.
	ErrChildDied = child.ErrDied

	// ErrTerminated is the ErrChildDied of a task that got SIGTERM from outside its sandbox, as when a batch job ends.
	// Its output may be cut short, but nothing is wrong with the task or the machine.
	ErrTerminated = fmt.Errorf("%w: it was stopped with SIGTERM", ErrChildDied)

	// ErrOutgrown: the child took more memory or threads than any program needs, and was killed.
	ErrOutgrown = child.ErrOutgrown

	// ErrBadReply: the child process answered what cannot be. It was killed.
	ErrBadReply = errors.New("the sandbox process sent a malformed reply")
)
