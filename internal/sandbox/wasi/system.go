// Package wasi is the system that a program sees: WASI preview 1 as the contracts "w1" and "w2" fix it, served from memory alone.
//
// It promises that what a program sees is a function of its arguments, its inputs, its limits and its seed. The clock
// begins at a fixed time and moves by a fixed step at each reading; random bytes come from the seed; folders are listed
// in order; nothing tells one machine, or one engine, from another. No file, network, clock or entropy of the host
// stands behind any call (V1).
//
// It knows no engine: guest memory is one small interface, and a call is a row in a table. Whatever a program passes, a
// call answers with an error number or stops the program; it never panics.
//
// A System serves one program, one call at a time. The package does no I/O, reads no clock, draws no random number and
// starts no goroutine.
package wasi

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// ErrBadInput is wrapped by New's errors: an input cannot be laid out as a file under /in.
var ErrBadInput = errors.New("invalid input layout")

// Input is a file that the program finds at /in/Path.
type Input struct {
	Path    string
	Content []byte      // not copied, never written to
	Digest  task.Digest // of its bytes; zero: the program cannot ask for it

	// Lazy takes the place of Content for an input whose bytes come as they are read. A read may wait, but must not fail.
	Lazy *io.SectionReader
}

// Reader returns the input's bytes, wherever they are.
func (in Input) Reader() *io.SectionReader {
	if in.Lazy != nil {
		return in.Lazy
	}
	return io.NewSectionReader(bytes.NewReader(in.Content), 0, int64(len(in.Content)))
}

// Config is everything that a program can observe.
type Config struct {
	Contract wasm.Contract // "": w1

	Args   []string // what follows argv[0], which is always "app"
	Env    []string // NAME=value, in addition to the contract's variables
	Dirs   []string // empty directories under /out, each after its parent
	Inputs []Input
	Stdin  string // the path of the input that is standard input; "": that is empty
	Output uint64 // bytes that the streams and the files under /out may hold together
	Seed   uint64 // of random_get

	// Work is the program's limit on work, and Weights says what calls add to it.
	Work    uint64
	Weights wasm.CallWeights

	// Checkpoints gives the program /ckpt, for as many bytes more, and has checkpointed begin it again.
	Checkpoints bool

	// Progress, where it is not nil, is told how much is done, from 0 to 1.
	Progress func(done float64)

	// Multiply computes the program's matrix products. Whatever does it must leave the bytes of matrix.Reference.
	Multiply func(matrix.Product)

	// Tensors is how many bytes the program's tensors may have. NewDevice is called for the first list after each of the
	// program's beginnings, and the last device is then dropped. A Load's File is an index into the inputs that it gets.
	Tensors   uint64
	NewDevice func([]Input) tensor.Device
}

// System is what one run of a program sees and leaves behind.
type System struct {
	w2          bool // that is its contract
	args        []string
	environment []string
	work        work
	now         uint64 // the time that all of WASI's clocks show, in nanoseconds since 1970
	random      *rand.ChaCha8
	in, out     *node
	prepared    map[string]int // the number of entries that each of Config.Dirs started with
	ckpt        *node          // nil: there is none
	tmp         *node          // likewise
	again       bool           // the program ended to begin again
	exited      bool           // the program called proc_exit
	refused     string         // the name or the list that stopped the program, and why
	stdin       *node          // an input; nil: standard input is empty
	stdout      body
	stderr      body
	writing     sync.Mutex    // lets Tail read the streams while the program runs
	open        []*descriptor // by number; nil: free
	spare       spareChunks
	windows     [][]byte // scratch of reads and writes
	iovecs      []byte   // scratch of reads and writes

	onProgress func(float64)
	multiply   func(matrix.Product)
	tensors    tensors
}

// New lays out what the program will see. Its errors wrap ErrBadInput.
func New(c Config) (*System, error) {
	s := &System{
		args:   append([]string{"app"}, c.Args...),
		work:   work{limit: c.Work, CallWeights: c.Weights},
		now:    epoch,
		random: newRandom(c.Seed),
		in:     newFolder("/in", nil),
		out:    newFolder("/out", nil),

		onProgress: c.Progress,
		multiply:   c.Multiply,
		tensors:    tensors{room: c.Tensors, inputs: c.Inputs, newDevice: c.NewDevice},
	}
	s.out.quota = &quota{limit: c.Output}
	if c.Checkpoints {
		s.ckpt = newFolder("/ckpt", nil)
		s.ckpt.quota = &quota{limit: c.Output}
	}
	if c.Contract == wasm.W2 {
		s.w2, s.environment = true, currentEnvironment
		s.tmp = newFolder("/tmp", nil)
		s.tmp.quota = &quota{limit: c.Output}
	}
	entries := 0
	for i, in := range c.Inputs {
		if err := s.in.addInput(in, i, &entries); err != nil {
			return nil, err
		}
	}
	if c.Stdin != "" {
		at, _ := layers{upper: s.in}.find(c.Stdin)
		s.stdin = at.node
		if s.stdin == nil || s.stdin.isFolder() {
			return nil, fmt.Errorf("%w: standard input is set to %q, which is not an input file", ErrBadInput, c.Stdin)
		}
	}
	if c.Tensors > 0 {
		s.environment = slices.Concat(s.environment, []string{fmt.Sprint(tensorVariable, "=", c.Tensors)})
	}
	s.environment = slices.Concat(s.environment, c.Env)
	if err := s.prepare(c.Dirs); err != nil {
		return nil, err
	}
	s.open = s.standard()
	return s, nil
}

// standard is what a program finds open when it begins.
func (s *System) standard() []*descriptor {
	open := []*descriptor{
		{readable: true},
		{body: &s.stdout, writable: true},
		{body: &s.stderr, writable: true},
		{node: s.in, preopened: true},
	}
	if s.stdin != nil { // a file, as after a shell's <: the program may ask for its size, and seek
		open[0] = &descriptor{node: s.stdin, body: &s.stdin.body, readable: true}
		s.stdin.opened++
	}
	for _, root := range s.writable() {
		open = append(open, &descriptor{node: root, preopened: true})
	}
	if s.w2 {
		open = append(open, &descriptor{node: s.out, preopened: true, current: true})
	}
	return open
}

// writable are the folders that the program may write to.
func (s *System) writable() []*node {
	return slices.DeleteFunc([]*node{s.out, s.ckpt, s.tmp}, func(n *node) bool { return n == nil })
}

// Stop ends a program in the middle of a call.
type Stop struct {
	Exit task.Exit
}

// Error says how the program ended.
func (s *Stop) Error() string { return fmt.Sprintf("program stopped: %s", s.Exit) }

func stop(e task.Exit) error { return &Stop{Exit: e} }

// Output is something that the program left: a stream that is not empty, or a file under /out.
type Output struct {
	Name string // as task.OutputFile names it
	Size int64  // bytes

	body *body
}

// WriteTo writes the output's bytes to w.
func (o Output) WriteTo(w io.Writer) (int64, error) { return o.body.writeTo(w) }

// Outputs lists what the program left, in the order of the names. It is for after the program's end.
func (s *System) Outputs() []Output {
	list := s.out.outputs(nil, task.OutputDir)
	for _, stream := range []Output{{Name: task.OutputStderr, body: &s.stderr}, {Name: task.OutputStdout, body: &s.stdout}} {
		if stream.body.size > 0 {
			list = append(list, stream)
		}
	}
	for i := range list {
		list[i].Size = int64(list[i].body.size)
	}
	slices.SortFunc(list, func(a, b Output) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// Held is how many bytes the streams and all writable files hold.
func (s *System) Held() (bytes uint64) {
	for _, root := range s.writable() {
		bytes += root.quota.used
	}
	return bytes
}

// Exited reports whether the program ended itself by a call, where it might as well have returned.
func (s *System) Exited() bool { return s.exited }

// Stderr is the first n bytes of standard error, and a line about the name or the list that stopped the program, if one did.
func (s *System) Stderr(n int) []byte {
	end := ""
	if s.refused != "" {
		end = "\n" + s.refused + "\n"
	}
	b := make([]byte, max(0, n-len(end)))
	b = b[:s.stderr.readAt(b, 0)]
	if len(b) == 0 {
		end = strings.TrimPrefix(end, "\n")
	}
	return append(b, end...)
}

// Tail fills b with the end of task.OutputStdout or task.OutputStderr, and returns the number of bytes and the stream's
// size. Once the program has begun, another goroutine may call it.
func (s *System) Tail(stream string, b []byte) (n int, size int64) {
	s.writing.Lock()
	defer s.writing.Unlock()
	from := &s.stdout
	if stream == task.OutputStderr {
		from = &s.stderr
	}
	return from.readAt(b, from.size-min(from.size, uint64(len(b)))), int64(from.size)
}

// handler implements one host function.
type handler func(*System, call) error

// descriptorHandler implements a host function whose first argument is a file descriptor, which has been looked up.
type descriptorHandler func(*System, call, *descriptor) error

// Function is one function that programs may import.
type Function struct {
	wasm.Import // its module, name and signature

	serve handler
}

// Functions lists what programs may import: WASI preview 1, of which some are not supported, and Sheaf's own.
func Functions() []Function {
	var list []Function
	for _, in := range wasm.Host() {
		f := Function{Import: in, serve: served[in.Name]}
		if f.serve == nil {
			f.serve = notServed
		}
		list = append(list, f)
	}
	return list
}

// Call serves one call on s. args has one word for each parameter; an i32 stands in its low half. work is what the
// program has done before the call, and after with it. number is the call's result, if it has one. An error is a *Stop:
// the program must not run on.
func (f *Function) Call(s *System, m Memory, args []uint64, work uint64) (number Errno, after uint64, err error) {
	if s.tensors.only && f.Name != wasm.TensorsImport {
		return 0, work, stop(task.ExitBadTensors)
	}
	s.work.done = work
	if err = s.work.spend(s.work.Call); err == nil {
		err = f.serve(s, call{memory: m, args: args})
	}
	if err != nil && errors.As(err, &number) {
		err = nil
	}
	return number, s.work.done, err
}

func notServed(*System, call) error { return errNoSuchCall }

// sinceW2 serves a call that contract w1 does not have.
func sinceW2(serve handler) handler {
	return func(s *System, c call) error {
		if !s.w2 {
			return errNoSuchCall
		}
		return serve(s, c)
	}
}

// served are the functions that do something. Above each stand its parameters, as WASI names them.
var served = map[string]handler{
	"checkpointed": (*System).checkpointed,
	"progress":     (*System).progress,
	"matmul_i8":    matmul(matrix.Int8),
	"matmul_f32":   matmul(matrix.Float32),
	"matmul_f64":   matmul(matrix.Float64),
	"tensors_v1":   (*System).tensorsV1,
	"digest":       onFile((*System).digest),

	// Both take count *u32, bytes *u32; and pointers **u8, text *u8.
	"args_sizes_get":    func(s *System, c call) error { return putSizes(c, s.args) },
	"args_get":          func(s *System, c call) error { return s.putStrings(c, s.args) },
	"environ_sizes_get": func(s *System, c call) error { return putSizes(c, s.environment) },
	"environ_get":       func(s *System, c call) error { return s.putStrings(c, s.environment) },

	"clock_res_get":         (*System).clockResGet,
	"clock_time_get":        (*System).clockTimeGet,
	"fd_advise":             onOpen((*System).fdAdvise),
	"fd_close":              onOpen((*System).fdClose),
	"fd_datasync":           onOpen((*System).fdSync),
	"fd_fdstat_get":         onOpen((*System).fdFdstatGet),
	"fd_fdstat_set_flags":   onOpen((*System).fdFdstatSetFlags),
	"fd_filestat_get":       onOpen((*System).fdFilestatGet),
	"fd_filestat_set_size":  onFile((*System).fdFilestatSetSize),
	"fd_pread":              onFile((*System).fdPread),
	"fd_prestat_dir_name":   onOpen((*System).fdPrestatDirName),
	"fd_prestat_get":        onOpen((*System).fdPrestatGet),
	"fd_pwrite":             onFile((*System).fdPwrite),
	"fd_read":               onOpen((*System).fdRead),
	"fd_readdir":            onOpen((*System).fdReaddir),
	"fd_renumber":           sinceW2(onOpen((*System).fdRenumber)),
	"fd_seek":               onOpen((*System).fdSeek),
	"fd_sync":               onOpen((*System).fdSync),
	"fd_tell":               onFile((*System).fdTell),
	"fd_write":              onOpen((*System).fdWrite),
	"path_create_directory": (*System).pathCreateDirectory,
	"path_filestat_get":     (*System).pathFilestatGet,
	"path_open":             (*System).pathOpen,
	"path_readlink":         sinceW2((*System).pathReadlink),
	"path_remove_directory": func(s *System, c call) error { return s.unlink(c, true) },
	"path_rename":           (*System).pathRename,
	"path_unlink_file":      func(s *System, c call) error { return s.unlink(c, false) },
	"poll_oneoff":           (*System).pollOneoff,
	"proc_exit":             (*System).procExit,
	"random_get":            (*System).randomGet,
	"sched_yield":           func(*System, call) error { return nil }, // there is nobody to yield to
}

// Memory is a program's memory, as its engine holds it.
type Memory interface {
	// Read returns a window into the memory, not a copy, which is valid until the program runs again. ok is false when
	// any of the n bytes lies outside.
	Read(offset, n uint32) (window []byte, ok bool)
}

// call is one call of a program: its arguments, as the engine's 64-bit words, and the memory that they point into.
type call struct {
	memory Memory
	args   []uint64
}

func (c call) u32(i int) uint32 { return uint32(c.args[i]) }
func (c call) u64(i int) uint64 { return c.args[i] }

// window is the n bytes of memory at p. No bytes lie nowhere, so that any pointer will do for them.
func (c call) window(p uint32, n uint64) ([]byte, error) {
	if n == 0 {
		return nil, nil
	}
	if n > 1<<32-1 {
		return nil, errFault
	}
	w, ok := c.memory.Read(p, uint32(n))
	if !ok {
		return nil, errFault
	}
	return w, nil
}

// result is the n bytes at argument i. Calls ask for it first, so that a bad pointer changes nothing.
func (c call) result(i, n int) ([]byte, error) { return c.window(c.u32(i), uint64(n)) }

func put16(b []byte, v uint16) { binary.LittleEndian.PutUint16(b, v) }
func put32(b []byte, v uint32) { binary.LittleEndian.PutUint32(b, v) }
func put64(b []byte, v uint64) { binary.LittleEndian.PutUint64(b, v) }
func get16(b []byte) uint16    { return binary.LittleEndian.Uint16(b) }
func get32(b []byte) uint32    { return binary.LittleEndian.Uint32(b) }
func get64(b []byte) uint64    { return binary.LittleEndian.Uint64(b) }

// Errno is the error number that a call hands to the program, as WASI numbers them. Zero is success.
type Errno uint16

// The error numbers that this system uses, with their POSIX names.
const (
	errBadDescriptor Errno = 8  // EBADF
	errBusy          Errno = 10 // EBUSY
	errExists        Errno = 20 // EEXIST
	errFault         Errno = 21 // EFAULT: an address outside of the program's memory
	errIllegalBytes  Errno = 25 // EILSEQ: a path that is not text
	errInvalid       Errno = 28 // EINVAL
	errIsFolder      Errno = 31 // EISDIR
	errTooManyOpen   Errno = 33 // EMFILE
	errNameTooLong   Errno = 37 // ENAMETOOLONG
	errNoEntry       Errno = 44 // ENOENT
	errNoSuchCall    Errno = 52 // ENOSYS
	errNotFolder     Errno = 54 // ENOTDIR
	errNotEmpty      Errno = 55 // ENOTEMPTY
	errNotSupported  Errno = 58 // ENOTSUP
	errReadOnly      Errno = 69 // EROFS
	errNotSeekable   Errno = 70 // ESPIPE
	errOtherFolder   Errno = 75 // EXDEV: a file does not move between /out, /ckpt and /tmp
	errNotCapable    Errno = 76 // ENOTCAPABLE: a path that leads out of the folder it starts from
)

// Error gives the number; programs see nothing else of it.
func (e Errno) Error() string { return fmt.Sprintf("WASI error %d", uint16(e)) }
