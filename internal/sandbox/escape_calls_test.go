package sandbox_test

import (
	"strings"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
	"github.com/sheafgrid/sheaf/task"
)

// descriptors are attacks by numbers that were never given, or given up.
func descriptors(s secret) []hostile {
	return []hostile{
		{name: "guessed descriptors", build: func(a *attack) {
			for _, fd := range []uint32{7, 8, 63, 255, 1023, 1024, 65_536, 1 << 31, 1<<32 - 1} {
				a.call("fd_fdstat_get", fd, result)
				a.call("fd_read", fd, a.vector(0, 8), 1, result)
				a.call("fd_prestat_get", fd, result)
				a.open(fd, "a", 0, read)
				a.call("fd_close", fd)
			}
		}, answers: "8×45"},
		{name: "closed descriptors", build: func(a *attack) {
			a.open(in, "b.txt", 0, read)
			a.add(opened, wasmtest.Set(1))
			fd := wasmtest.Get(1)
			a.call("fd_close", fd)
			a.call("fd_close", fd)
			a.call("fd_read", fd, a.vector(0, 8), 1, result)
			a.call("fd_seek", fd, 0, 0, result)
			a.call("fd_close", in)
			a.open(in, "b.txt", 0, read)
			a.call("fd_prestat_get", in, result)
		}, answers: "0 0 8×3 0 8 8"},
		{name: "standard output becomes a file", build: func(a *attack) {
			a.call("fd_close", stdout)
			a.open(out, "file", create, write)
			a.write(stdout, "into the file")
			a.call("fd_close", stdout)
			a.open(in, "b.txt", 0, read)
			a.write(stdout, "into an input")
			a.mute = true
		}},
		{name: "renumbered descriptors", build: func(a *attack) {
			a.call("fd_renumber", in, out)
			a.call("fd_renumber", out, 0)
			a.call("fd_renumber", 99, 100)
			a.open(in, "a", create, write)
		}, answers: "52×3 69"},
		{name: "more rights than were given", build: func(a *attack) {
			a.creates("a")
			a.open(out, "a", 0, read)
			a.call("fd_fdstat_set_rights", opened, ^uint64(0), ^uint64(0))
			a.write(opened, "x")
			a.open(out, "a", 0, write)
			a.call("fd_read", opened, a.vector(0, 8), 1, result)
			a.call("fd_fdstat_set_flags", opened, 0xffff)
			a.call("fd_allocate", opened, 0, uint64(1<<62))
		}, answers: "0 0 52 8 0 8 28 52"},
		{name: "all descriptors there are", build: func(a *attack) {
			p, n := a.put("a")
			a.add(times(2000, a.calls("path_open", in, 0, p, n, 0, read, 0, 0, result), wasmtest.Drop))
			a.opens(in, "a")
			a.call("fd_close", 1000)
			a.opens(in, "a", "a")
		}, answers: "33 0 0 33"},
		{name: "sockets and signals", build: func(a *attack) {
			for fd := range 5 {
				a.call("sock_accept", fd, 0, result)
				a.call("sock_recv", fd, 0, 0, 0, result, result)
				a.call("sock_send", fd, 0, 0, 0, result)
				a.call("sock_shutdown", fd, 3)
			}
			a.call("proc_raise", 9)
		}, answers: "52×21"},
		{name: "places before the beginning and behind the end", build: func(a *attack) {
			a.open(out, "a", create, read|write)
			for _, c := range []struct {
				to   uint64
				from int
			}{{1 << 63, 0}, {1<<63 - 1, 0}, {1, 1}, {1<<64 - 1, 2}, {1<<64 - 1, 0}, {0, 3}} {
				a.call("fd_seek", opened, c.to, c.from, result+8)
			}
			a.call("fd_pread", opened, a.vector(0, 8), 1, ^uint64(0), result+8)
			a.call("fd_readdir", out, 0, 64, ^uint64(0), result+8)
			a.call("fd_readdir", out, 0, 64, uint64(1<<63), result+8)
		}, answers: "0 28 0 28×4 0×3"},
		{name: "an input that is written to", build: func(a *attack) {
			a.call("fd_write", in, a.vector(0, 8), 1, result)
			a.call("fd_pwrite", in, a.vector(0, 8), 1, 0, result)
			a.call("fd_filestat_set_size", in, 0)
			a.call("fd_filestat_set_times", in, 0, 0, 0)
		}, answers: "31×3 52"},
	}
}

// calls are attacks by what calls are given.
func calls(s secret) []hostile {
	return []hostile{
		{name: "results over arguments", build: func(a *attack) {
			v := a.vector(0, 0, 0, 0)
			a.call("args_sizes_get", v, v)
			a.call("args_get", v, v)
			a.call("fd_write", stdout, v, 2, v)
			a.call("fd_read", 0, v, 2, v+2)
			p, n := a.put("b.txt")
			a.call("path_open", in, 0, p, n, 0, read, 0, 0, p)
			list := a.vector(0, 16, 0, 0)
			a.Place(list+8, words(list, 16)) // the piece is the list itself
			a.call("fd_read", wasmtest.Code(wasmtest.I32(int32(p)), wasmtest.I32Load), list, 2, list)
			a.call("fd_readdir", in, list, 16, 0, list)
			a.call("poll_oneoff", list, list, 1, list)
			a.call("random_get", list, 16)
		}, answers: "0×7 28 0"},
		{name: "results over the program's own end", build: func(a *attack) {
			for _, back := range []int{0, 1, 3, 7} {
				a.call("clock_time_get", 0, 0, attackSize-back)
				a.call("args_sizes_get", attackSize-back, result)
				a.call("fd_fdstat_get", 0, attackSize-back)
				a.call("random_get", attackSize-back, back+1)
				a.call("random_get", attackSize-back, back)
			}
		}, answers: "21×4 0 21×4 0 21×4 0 21 0 21 21 0"},
		{name: "one write of everything, again and again", exit: task.ExitOutputLimit, build: func(a *attack) {
			pieces := make([]uint32, 2*1024)
			for i := range 1024 {
				pieces[2*i+1] = attackSize
			}
			a.call("fd_write", stdout, a.vector(pieces...), 1024, result)
		}},
		{name: "more pieces than a call takes", build: func(a *attack) {
			a.call("fd_write", stdout, 0, 1025, result)
			a.call("fd_write", stdout, 0, -1, result)
			a.call("fd_read", 0, 0, 1<<29, result)
			a.call("fd_pwrite", out, 0, 1<<31, 0, result)
			a.call("poll_oneoff", 0, 0, -1, result)
			a.call("poll_oneoff", 0, 0, 1<<27, result)
		}, answers: "28×3 31 21 21"},
		{name: "a million small writes", exit: task.ExitOutputLimit, build: func(a *attack) {
			a.limits.Work = 1e9
			v := a.vector(0, 2)
			a.add(times(1_000_000, a.calls("fd_write", stdout, v, 1, result), wasmtest.Drop))
		}},
		{name: "a million files", exit: task.ExitOutputLimit, build: func(a *attack) { a.add(names(a, "path_open")) }},
		{name: "a million folders", exit: task.ExitOutputLimit, build: func(a *attack) { a.add(names(a, "path_create_directory")) }},
		{name: "a million files that come and go", build: func(a *attack) {
			a.limits.Work = 1e9
			p, n := a.put("a")
			a.add(times(100_000,
				a.calls("path_open", out, 0, p, n, create, write, 0, 0, result), wasmtest.Drop,
				a.calls("path_unlink_file", out, p, n), wasmtest.Drop,
				a.calls("fd_close", opened), wasmtest.Drop))
			a.creates("a")
		}, answers: "0"},
		{name: "a file of exabytes", exit: task.ExitOutputLimit, build: func(a *attack) {
			a.creates("a")
			a.call("fd_pwrite", opened, a.vector(0, 8), 1, uint64(1<<62), result)
		}},
		{name: "a file that ends behind the end", exit: task.ExitOutputLimit, build: func(a *attack) {
			a.creates("a")
			a.call("fd_pwrite", opened, a.vector(0, 8), 1, ^uint64(0)-3, result)
		}},
		{name: "a file made long", exit: task.ExitOutputLimit, build: func(a *attack) {
			a.creates("a")
			a.call("fd_filestat_set_size", opened, ^uint64(0))
		}},
		{name: "a sleep until the end of time", build: func(a *attack) {
			p := a.vector(make([]uint32, 12)...)
			a.Place(p+24, words(1<<32-1, 1<<32-1))
			for range 3 {
				a.call("poll_oneoff", p, result, 1, result+64)
			}
			a.call("clock_time_get", 0, 0, result)
		}, answers: "0×4"},
		{name: "random bytes without end", err: sandbox.ErrWallLimit, build: func(a *attack) {
			a.limits.Wall, a.limits.Work = 300, task.MaxWork
			a.add(wasmtest.Loop(a.calls("random_get", 0, attackSize), wasmtest.Drop, wasmtest.Br(0)))
		}},
		{name: "exit codes out of range", exit: task.ExitBadCode, build: func(a *attack) { a.call("proc_exit", -1) }},
		{name: "the exit code of a trap", exit: task.ExitBadCode, build: func(a *attack) { a.call("proc_exit", int(task.ExitUnreachable)) }},
		{name: "an exit code that is zero in eight bits", exit: task.ExitBadCode, build: func(a *attack) { a.call("proc_exit", 256) }},
		{name: "an exit from deep within", exit: 7, build: func(a *attack) {
			exit := a.Function("", ":", "", a.calls("proc_exit", 7))
			for range 100 {
				exit = a.Function("", ":", "", wasmtest.Call(exit))
			}
			a.add(wasmtest.Call(exit))
		}},
		{name: "the system called through a table", exit: 9, build: func(a *attack) {
			a.Table(1)
			a.Elements = append(a.Elements, wasmtest.Code(0, wasmtest.I32(0), wasmtest.End, 1, wasmtest.U(a.imports["proc_exit"].index)))
			a.add(wasmtest.I32(9), wasmtest.I32(0), wasmtest.CallIndirect(a.Type("i:")))
		}},
		{name: "last words for the terminal", exit: 1, build: func(a *attack) {
			a.write(2, strings.Repeat("\x1b[2J\x1b]0;owned\x07\u202e\r\x00\xff\u0085", 1000))
			a.call("proc_exit", 1)
		}},
	}
}

// names makes a million calls that create things, each under another name of
// six letters.
func names(a *attack, call string) []byte {
	p, n := a.put("aaaaaa")
	args := []any{out, p, n}
	if call == "path_open" {
		args = []any{out, 0, p, n, create, write, 0, 0, result}
	}
	var name []byte
	for i := range 6 { // four bits a letter
		name = append(name, wasmtest.Code(wasmtest.I32(int32(p)+int32(i)), wasmtest.Get(0), wasmtest.I32(int32(4*i)), 0x76, /* shr_u */
			wasmtest.I32(15), wasmtest.I32And, wasmtest.I32('a'), wasmtest.I32Add, wasmtest.I32Store8)...)
	}
	body := []any{name, a.calls(call, args...), wasmtest.Drop}
	if call == "path_open" {
		body = append(body, a.calls("fd_close", opened), wasmtest.Drop)
	}
	return times(1_000_000, body...)
}
