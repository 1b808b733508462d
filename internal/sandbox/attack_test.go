package sandbox_test

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
	"github.com/sheafgrid/sheaf/task"
)

// attack writes a hostile program: one that makes calls of the system, keeps
// the number that each answers, and prints them in the end, a byte each. It
// may use every function of preview 1, and the locals that counters names.
type attack struct {
	wasmtest.Module

	raw     []byte // takes the place of all else, if not nil
	code    []byte // of _start
	answers int
	mute    bool // it prints nothing
	text    uint32
	imports map[string]imported

	limits task.Limits
}

type imported struct {
	wasm.Import
	index uint32
}

// Where things lie in an attack's memory.
const (
	attackPages = 4
	attackSize  = attackPages << 16
	result      = 512      // where calls put their results
	texts       = 4096     // paths and what is written
	answers     = 0x2_8000 // out of the way of everything
	iovecs      = answers - 16
)

// counters are the locals of _start.
const counters = "iiII"

// Preopened descriptors, rights and ways to open.
const (
	stdout, in, out      = 1, 3, 4
	read, write          = 1 << 1, 1 << 6
	create, folder, excl = 1, 2, 4
	truncate             = 8
)

// opened is the descriptor that the last path_open returned.
var opened = wasmtest.Code(wasmtest.I32(result), wasmtest.I32Load)

func newAttack() *attack {
	a := &attack{text: texts, imports: map[string]imported{}, limits: task.Limits{Work: 50e6, Memory: 1 << 20, Output: 1 << 20, Wall: 120_000}}
	letters := map[wasm.ValueType]string{wasm.I32: "i", wasm.I64: "I"}
	for _, f := range wasm.Preview1() {
		signature := ""
		for _, p := range f.Func.Params {
			signature += letters[p]
		}
		signature += ":"
		for _, r := range f.Func.Results {
			signature += letters[r]
		}
		a.imports[f.Name] = imported{f, a.Import(f.Module, f.Name, signature)}
	}
	return a
}

// add appends code.
func (a *attack) add(parts ...any) { a.code = append(a.code, wasmtest.Code(parts...)...) }

// calls is the code that makes a call: numbers are constants, byte slices code
// that leaves an argument. What the call answers stays on the stack.
func (a *attack) calls(name string, args ...any) []byte {
	f, ok := a.imports[name]
	if !ok || len(args) != len(f.Func.Params) {
		panic(fmt.Sprintf("%s takes %d arguments, not %d", name, len(f.Func.Params), len(args)))
	}
	var b []byte
	for i, arg := range args {
		switch v := arg.(type) {
		case []byte:
			b = append(b, v...)
		case int:
			b = append(b, constant(f.Func.Params[i], uint64(v))...)
		case uint32:
			b = append(b, constant(f.Func.Params[i], uint64(v))...)
		case uint64:
			b = append(b, constant(f.Func.Params[i], v)...)
		default:
			panic(fmt.Sprintf("%T is no argument", arg))
		}
	}
	return append(b, wasmtest.Call(f.index)...)
}

func constant(t wasm.ValueType, v uint64) []byte {
	if t == wasm.I64 {
		return wasmtest.I64(int64(v))
	}
	return wasmtest.I32(int32(v))
}

// call makes a call and keeps its answer.
func (a *attack) call(name string, args ...any) {
	if len(a.imports[name].Func.Results) == 0 {
		a.add(a.calls(name, args...))
		return
	}
	a.add(wasmtest.I32(int32(answers+a.answers)), a.calls(name, args...), wasmtest.I32Store8)
	a.answers++
}

// put lays text into memory.
func (a *attack) put(text string) (p, n uint32) {
	p = a.text
	a.Place(p, []byte(text))
	a.text += uint32(len(text))
	return p, uint32(len(text))
}

// open opens a path and keeps the answer.
func (a *attack) open(fd any, path string, how, rights int) {
	p, n := a.put(path)
	a.call("path_open", fd, 0, p, n, how, rights, 0, 0, result)
}

// opens opens for reading each of the paths under a folder.
func (a *attack) opens(fd int, paths ...string) {
	for _, p := range paths {
		a.open(fd, p, 0, read)
	}
}

// creates creates and opens for writing each of the paths under /out.
func (a *attack) creates(paths ...string) {
	for _, p := range paths {
		a.open(out, p, create, read|write)
	}
}

// next is the index of the function that is added next.
func (a *attack) next() uint32 { return uint32(len(a.imports) + len(a.Functions)) }

// path makes a call that takes a folder and a path.
func (a *attack) path(name string, fd int, path string) {
	p, n := a.put(path)
	a.call(name, fd, p, n)
}

// rename makes a path_rename.
func (a *attack) rename(fromFd int, from string, toFd int, to string) {
	p, n := a.put(from)
	q, m := a.put(to)
	a.call("path_rename", fromFd, p, n, toFd, q, m)
}

// vector lays out a list of pieces of memory: pointer, length, and so on.
func (a *attack) vector(list ...uint32) uint32 {
	a.text = (a.text + 3) &^ 3
	p, _ := a.put(string(words(list...)))
	return p
}

func words(list ...uint32) (b []byte) {
	for _, w := range list {
		b = binary.LittleEndian.AppendUint32(b, w)
	}
	return b
}

// write writes text to a descriptor.
func (a *attack) write(fd any, text string) {
	p, n := a.put(text)
	a.call("fd_write", fd, a.vector(p, n), 1, result)
}

// times repeats code, counting in local 0 from n down to 1.
func times(n int, parts ...any) []byte {
	return wasmtest.Code(wasmtest.I32(int32(n)), wasmtest.Set(0), wasmtest.Loop(
		wasmtest.Code(parts...), wasmtest.Get(0), wasmtest.I32(1), wasmtest.I32Sub, wasmtest.Tee(0), wasmtest.BrIf(0)))
}

// module is the finished program.
func (a *attack) module() []byte {
	if a.raw != nil {
		return a.raw
	}
	if a.answers > 0 && !a.mute {
		a.Place(iovecs, words(answers, uint32(a.answers)))
		a.add(a.calls("fd_write", stdout, iovecs, 1, result), wasmtest.Drop)
	}
	if len(a.Memories) == 0 {
		a.Memory(attackPages)
	}
	a.Function("_start", ":", counters, a.code)
	return a.Bytes()
}

// numbers are answers as people read them: "76 0 8", and "8×100" for a
// hundred of a kind.
func numbers(answers []byte) string {
	var list []string
	for i := 0; i < len(answers); {
		n := i + 1
		for n < len(answers) && answers[n] == answers[i] {
			n++
		}
		text := fmt.Sprint(answers[i])
		if n-i > 2 {
			text += fmt.Sprintf("×%d", n-i)
		} else if n-i == 2 {
			text += " " + text
		}
		list = append(list, text)
		i = n
	}
	return strings.Join(list, " ")
}
