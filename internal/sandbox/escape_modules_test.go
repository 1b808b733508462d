package sandbox_test

import (
	"bytes"
	"slices"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
	"github.com/sheafgrid/sheaf/task"
)

// bombs are programs that take all they can get.
func bombs(secret) []hostile {
	return []hostile{
		{name: "memory up to the limit, and beyond", exit: 16, build: func(a *attack) {
			grow := func(pages int32) []byte {
				return wasmtest.Code(wasmtest.I32(pages), wasmtest.MemoryGrow, wasmtest.Drop)
			}
			a.add(times(1000, grow(1)), grow(-1), grow(1<<16), grow(1<<16-16))
			a.call("proc_exit", wasmtest.MemorySize)
		}},
		{name: "every page touched", build: func(a *attack) {
			a.limits.Memory, a.limits.Work = 64<<20, 1e9
			a.add(wasmtest.I32(1024-attackPages), wasmtest.MemoryGrow, wasmtest.Drop,
				wasmtest.I32(0), wasmtest.I32(1), wasmtest.I32(64<<20), wasmtest.MemoryFill)
		}},
		{name: "more memory than its limit at the start", err: sandbox.ErrBadProgram, build: func(a *attack) { a.Memory(17) }},
		{name: "4 GiB of memory at the start", err: sandbox.ErrBadProgram, build: func(a *attack) { a.Memory(1 << 16) }},
		{name: "more memory than there can be", err: sandbox.ErrBadProgram, build: func(a *attack) { a.Memory(1, 1<<16+1) }},
		{name: "two memories", err: sandbox.ErrBadProgram, build: func(a *attack) { a.Memory(1); a.Memory(1) }},
		{name: "a fill over the end", exit: task.ExitMemoryBounds, build: func(a *attack) {
			a.add(wasmtest.I32(attackSize-1), wasmtest.I32(0), wasmtest.I32(2), wasmtest.MemoryFill)
		}},
		{name: "a copy of all addresses", exit: task.ExitMemoryBounds, build: func(a *attack) {
			a.limits.Work = task.MaxWork
			a.add(wasmtest.I32(1), wasmtest.I32(0), wasmtest.I32(-1), wasmtest.MemoryCopy)
		}},
		{name: "an address that wraps around", exit: task.ExitMemoryBounds, build: func(a *attack) {
			a.add(wasmtest.I32(-1), 0x28, 2, wasmtest.U(uint32(1<<32-1)), wasmtest.Drop)
		}},
		{name: "16 bytes at the last one", exit: task.ExitMemoryBounds, build: func(a *attack) {
			a.add(wasmtest.I32(attackSize-15), wasmtest.V128Load, wasmtest.Drop)
		}},
		{name: "a table up to its limit, and beyond", build: func(a *attack) {
			a.Table(1, 1000)
			grow := wasmtest.Code(0xd0, 0x70, wasmtest.I32(1), wasmtest.TableGrow, wasmtest.Drop)
			a.add(times(2000, grow), 0xd0, 0x70, wasmtest.I32(-1), wasmtest.TableGrow, wasmtest.Drop)
			a.call("proc_exit", wasmtest.Code(wasmtest.TableSize, wasmtest.I32(1000), wasmtest.I32Sub))
		}},
		{name: "a table of four billion", err: sandbox.ErrBadProgram, build: func(a *attack) { a.Table(1<<32 - 1) }},
		{name: "a table that grows without end", err: sandbox.ErrBadProgram, build: func(a *attack) {
			a.Table(1)
			a.add(wasmtest.Loop(0xd0, 0x70, wasmtest.I32(1<<20), wasmtest.TableGrow, wasmtest.Drop, wasmtest.Br(0)))
		}},
		{name: "a loop without end", exit: task.ExitWorkLimit, build: func(a *attack) {
			a.limits.Work = 1e6
			a.add(wasmtest.Loop(wasmtest.Br(0)))
		}},
		{name: "a loop of calls without end", exit: task.ExitWorkLimit, build: func(a *attack) {
			a.limits.Work = 1e6
			a.add(wasmtest.Loop(a.calls("sched_yield"), wasmtest.Drop, wasmtest.Br(0)))
		}},
		{name: "a loop that branches by a table", exit: task.ExitWorkLimit, build: func(a *attack) {
			a.limits.Work = 1e6
			a.add(wasmtest.Loop(wasmtest.Get(0), wasmtest.BrTable(0, 0, 0)))
		}},
		{name: "a loop that moves all memory", exit: task.ExitWorkLimit, build: func(a *attack) {
			a.add(wasmtest.Loop(wasmtest.I32(0), wasmtest.I32(1), wasmtest.I32(attackSize-1), wasmtest.MemoryCopy, wasmtest.Br(0)))
		}},
	}
}

// depths nest calls until something gives.
func depths(secret) []hostile {
	deep := func(a *attack) { a.limits.Work = 1e10 }
	return []hostile{
		{name: "recursion", exit: task.ExitStackOverflow, build: func(a *attack) {
			deep(a)
			self := a.next()
			a.add(wasmtest.Call(a.Function("", ":", "", wasmtest.Call(self))))
		}},
		{name: "recursion by turns", exit: task.ExitStackOverflow, build: func(a *attack) {
			deep(a)
			first := a.next()
			for i := range uint32(5) {
				a.Function("", "i:i", "", wasmtest.Get(0), wasmtest.I32(1), wasmtest.I32Add, wasmtest.Call(first+(i+1)%5))
			}
			a.add(wasmtest.I32(0), wasmtest.Call(first), wasmtest.Drop)
		}},
		{name: "recursion through a table", exit: task.ExitStackOverflow, build: func(a *attack) {
			deep(a)
			a.Table(1)
			self := a.Function("", ":", "", wasmtest.I32(0), wasmtest.CallIndirect(a.Type(":")))
			a.Elements = append(a.Elements, wasmtest.Code(0, wasmtest.I32(0), wasmtest.End, 1, wasmtest.U(self)))
			a.add(wasmtest.Call(self))
		}},
		{name: "recursion with large frames", exit: task.ExitStackOverflow, build: func(a *attack) {
			deep(a)
			const locals = 5000
			self := a.next()
			code := wasmtest.Code(wasmtest.Call(self))
			for i := range locals { // all of them are needed behind the call
				code = append(code, wasmtest.Code(wasmtest.Get(i), wasmtest.Call(a.imports["proc_exit"].index))...)
			}
			a.FunctionWith("", ":", [][]byte{wasmtest.Code(wasmtest.U(locals), 0x7f)}, code)
			a.add(wasmtest.Call(self))
		}},
		{name: "_start calls itself", exit: task.ExitStackOverflow, build: func(a *attack) {
			deep(a)
			a.add(wasmtest.Call(a.next()))
		}},
	}
}

// giants are modules that cost somebody who reads or compiles them.
func giants(secret) []hostile {
	return []hostile{
		{name: "a million locals", err: sandbox.ErrBadProgram, build: func(a *attack) {
			a.FunctionWith("", ":", [][]byte{wasmtest.Code(wasmtest.U(1_000_000), 0x7e)})
		}},
		{name: "four billion locals, many times", err: sandbox.ErrBadProgram, build: func(a *attack) {
			a.FunctionWith("", ":", slices.Repeat([][]byte{wasmtest.Code(wasmtest.U(uint32(1<<32-1)), 0x7b)}, 1000))
		}},
		{name: "as many locals as are allowed", build: func(a *attack) {
			a.add(wasmtest.Call(a.FunctionWith("", ":", [][]byte{wasmtest.Code(wasmtest.U(49_984), 0x7b)})))
		}},
		{name: "69,900 functions", build: emptyFunctions(69_900)}, // just under maxWasmtimeFunctions
		{name: "99,999 functions", build: emptyFunctions(99_999)},
		{name: "too many functions", err: sandbox.ErrBadProgram, build: func(a *attack) {
			for range 100_000 {
				a.Function("", ":", "")
			}
		}},
		{name: "a branch to 65,000 places", build: func(a *attack) {
			a.add(wasmtest.Block(wasmtest.I32(64_999), wasmtest.BrTable(make([]int, 65_001)...)))
		}},
		{name: "a branch to too many places", err: sandbox.ErrBadProgram, build: func(a *attack) {
			a.add(wasmtest.Block(wasmtest.I32(1), wasmtest.BrTable(make([]int, 100_000)...)))
		}},
		{name: "blocks nested 9,000 deep", build: func(a *attack) {
			a.add(bytes.Repeat([]byte{0x02, wasmtest.Empty}, 9000), bytes.Repeat([]byte{wasmtest.End}, 9000))
		}},
		{name: "blocks nested too deep", err: sandbox.ErrBadProgram, build: func(a *attack) {
			a.add(bytes.Repeat([]byte{0x03, wasmtest.Empty}, 500_000), bytes.Repeat([]byte{wasmtest.End}, 500_000))
		}},
		{name: "a million values on the stack", err: sandbox.ErrBadProgram, build: func(a *attack) {
			a.add(bytes.Repeat([]byte{0x41, 0}, 1_000_000), bytes.Repeat([]byte{wasmtest.Drop}, 1_000_000))
		}},
		{name: "a function of megabytes", err: sandbox.ErrBadProgram, build: func(a *attack) { a.add(bytes.Repeat([]byte{1}, 3<<20)) }},
		{name: "many values through many blocks", build: func(a *attack) {
			var code []byte // every local may differ at every joint
			for i := range 500 {
				code = append(code, wasmtest.If(wasmtest.I32(int32(i)), wasmtest.Set(i))...)
				code = append(code, wasmtest.Get(i)...)
			}
			a.FunctionWith("", ":", [][]byte{wasmtest.Code(wasmtest.U(501), 0x7f)}, wasmtest.Get(500), code, wasmtest.Drop)
		}},
	}
}

// frauds are modules that reach for the meter, or for more than is offered.
func frauds(secret) []hostile {
	refused := func(name string, build func(a *attack)) hostile {
		return hostile{name: name, err: sandbox.ErrBadProgram, build: build}
	}
	global := wasmtest.Code(0x7e, 1, wasmtest.I64(0), wasmtest.End)
	return []hostile{
		refused("its own sheaf_work", func(a *attack) {
			a.Globals = append(a.Globals, global)
			a.Export("sheaf_work", wasmtest.KindGlobal, 0)
		}),
		refused("its own sheaf_work_limit", func(a *attack) { a.Export("sheaf_work_limit", wasmtest.KindFunction, 0) }),
		refused("the meter's global written", func(a *attack) { a.add(wasmtest.I64(0), 0x24, 0) }),
		refused("the meter's global read", func(a *attack) { a.add(0x23, 1, wasmtest.Drop) }),
		refused("the meter's global exported", func(a *attack) { a.Export("x", wasmtest.KindGlobal, 0) }),
		refused("the meter imported", func(a *attack) {
			a.Imports = append(a.Imports, wasmtest.Code(wasmtest.Text("env"), wasmtest.Text("sheaf_work"), wasmtest.KindGlobal, 0x7e, 1))
		}),
		refused("a start section", func(a *attack) { a.Start = wasmtest.U(a.Function("", ":", "", wasmtest.Loop(wasmtest.Br(0)))) }),
		refused("an import that nobody offers", func(a *attack) { a.add(wasmtest.Call(a.Import("env", "system", "i:i")), wasmtest.Drop) }),
		refused("a function of another WASI", func(a *attack) { a.Import("wasi_unstable", "fd_write", "iiii:i") }),
		refused("an import of another type", func(a *attack) { a.Import("wasi_snapshot_preview1", "fd_write", "IIII:i") }),
		refused("a memory from outside", func(a *attack) {
			a.Imports = append(a.Imports, wasmtest.Code(wasmtest.Text("env"), wasmtest.Text("memory"), wasmtest.KindMemory, 0, 1))
		}),
		refused("20,000 imports", func(a *attack) {
			for range 20_000 {
				a.Import("wasi_snapshot_preview1", "sched_yield", ":i")
			}
		}),
		refused("two starts", func(a *attack) { a.Function("_start", ":", "") }),
		refused("data outside of memory", func(a *attack) { a.Place(attackSize-1, []byte("ab")) }),
		refused("data before memory", func(a *attack) { a.Place(1<<32-1, []byte("ab")) }),
		refused("elements outside of the table", func(a *attack) {
			a.Table(1)
			a.Elements = append(a.Elements, wasmtest.Code(0, wasmtest.I32(1), wasmtest.End, 1, 0))
		}),
		refused("a name for the terminal", func(a *attack) { a.Import("\x1b[31menv\r\n", "\u202efile\x07", ":") }),
	}
}

// liars are files that are no modules, whatever they say.
func liars(secret) []hostile {
	const head = "\x00asm\x01\x00\x00\x00"
	var list []hostile
	for name, b := range map[string]string{
		"a section longer than the file":  head + "\x01\xff\xff\xff\xff\x0f",
		"a section of no end":             head + "\x01\x80\x80\x80\x80\x80\x80\x80\x80\x80\x80\x01",
		"four billion types":              head + "\x01\x05\xff\xff\xff\xff\x0f",
		"four billion functions":          head + "\x01\x04\x01\x60\x00\x00\x03\x05\xff\xff\xff\xff\x0f",
		"functions without code":          head + "\x01\x04\x01\x60\x00\x00\x03\x02\x01\x00",
		"code without functions":          head + "\x0a\x04\x01\x02\x00\x0b",
		"a function longer than its code": head + "\x01\x04\x01\x60\x00\x00\x03\x02\x01\x00\x0a\x04\x01\x7f\x00\x0b",
		"sections in disorder":            head + "\x03\x02\x01\x00\x01\x04\x01\x60\x00\x00",
		"a section twice":                 head + "\x01\x01\x00\x01\x01\x00",
		"an unknown section":              head + "\x63\x00",
		"a name longer than its section":  head + "\x00\x02\x7fx",
		"another version":                 "\x00asm\x02\x00\x00\x00",
		"a component":                     "\x00asm\x0d\x00\x01\x00",
		"a native program":                "\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00",
		"a script":                        "#!/bin/sh\ntouch /tmp/" + mark + "\n",
		"nothing":                         "",
	} {
		list = append(list, hostile{name: name, err: sandbox.ErrBadProgram, build: func(a *attack) { a.raw = []byte(b) }})
	}
	return list
}

// emptyFunctions defines n empty functions and calls the last.
func emptyFunctions(n int) func(*attack) {
	return func(a *attack) {
		for range n - 1 {
			a.Function("", ":", "")
		}
		a.add(wasmtest.Call(a.Function("", ":", "")))
	}
}
