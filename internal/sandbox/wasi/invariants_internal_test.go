package wasi

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// check reports what no sequence of calls may lead to.
func (s *System) check(t *testing.T) {
	t.Helper()
	seen := map[*node]bool{}
	found := map[*quota]*quota{}
	for _, root := range s.writable() {
		found[root.quota] = &quota{}
	}
	found[s.out.quota].used = s.stdout.size + s.stderr.size
	var walk func(n *node)
	walk = func(n *node) {
		for name, child := range n.children {
			if child.name != name || child.parent != n || child.unlinked || n.folded[strings.ToLower(name)] != child {
				t.Fatalf("%q is not linked as it should be", name)
			}
			*found[child.quota].count(child.isFolder())++
			if child.isFolder() {
				walk(child)
			} else {
				found[child.quota].used += child.body.size
			}
			seen[child] = true
		}
		if len(n.folded) != len(n.children) {
			t.Fatalf("%d folded names of %d", len(n.folded), len(n.children))
		}
	}
	for _, root := range s.writable() {
		walk(root)
	}
	if got := s.in.outputs(nil, ""); len(got) > 0 && !slices.ContainsFunc(got, func(o Output) bool { return o.Name == "a/b" && o.body.size == 4 && o.body.chunks == nil }) || len(s.in.children) > 2 {
		t.Fatal("the inputs have changed")
	}
	opened := map[*node]int{}
	for _, d := range s.open {
		if d == nil || d.node == nil || d.preopened {
			continue
		}
		if n := d.node; n.unlinked && !n.isFolder() && !seen[n] {
			seen[n] = true
			found[n.quota].used += n.body.size
		}
		opened[d.node]++
	}
	for n, want := range opened {
		if n.opened != want {
			t.Fatalf("%q counts %d descriptors, want %d", n.name, n.opened, want)
		}
	}
	for q, want := range found {
		want.limit = q.limit
		if *q != *want || q.used > q.limit {
			t.Fatalf("counted %+v, there is %+v", *q, *want)
		}
	}
	var list task.OutputList
	for _, o := range s.Outputs() {
		list = append(list, task.OutputFile{Name: o.Name, Size: o.Size})
	}
	if err := list.Check(); err != nil {
		t.Fatalf("outputs: %v", err)
	}
}

type testMemory []byte

func (m testMemory) Read(offset, n uint32) ([]byte, bool) {
	if uint64(offset)+uint64(n) > uint64(len(m)) {
		return nil, false
	}
	return m[offset:][:n], true
}

// paths are what random calls name, and where layout puts them.
var paths = [...]string{"a", "b", "a/b", "..", "a/../b", "con", "A", ".", "f/f", "a/b/c", "f", "x", "x/y/z"}

// layout fills a small memory with what makes calls succeed: paths from 0 on,
// 32 bytes each, vectors at 1024, subscriptions at 2048.
func layout(m testMemory) {
	clear(m[:4096])
	for i, path := range paths {
		copy(m[32*i:], path)
	}
	for i := range 8 {
		binary.LittleEndian.PutUint32(m[1024+8*i:], uint32(5000+100*i))
		binary.LittleEndian.PutUint32(m[1028+8*i:], uint32(1<<(2*i)))
	}
	m[2048+48+8] = 1
	m[2048+96+8] = 2
}

// shapes tell what the arguments of a call mean, a letter for each; they are
// drawn accordingly. Calls that are not listed get zeros.
var shapes = map[string]string{
	"args_get": "rr", "args_sizes_get": "rr", "clock_time_get": "w0r", "fd_advise": "d00w", "fd_close": "d", "fd_fdstat_get": "dr",
	"fd_fdstat_set_flags": "df", "fd_filestat_get": "dr", "fd_filestat_set_size": "do", "fd_pread": "dvkor", "fd_prestat_get": "dr",
	"fd_prestat_dir_name": "dro", "fd_pwrite": "dvkor", "fd_read": "dvkr", "fd_readdir": "droWr", "fd_seek": "dowr", "fd_tell": "dr",
	"fd_write": "dvkr", "path_create_directory": "DPn", "path_filestat_get": "D0Pnr", "path_open": "D0PnhRRfr",
	"path_remove_directory": "DPn", "path_rename": "DPnDPn", "path_unlink_file": "DPn", "poll_oneoff": "srwr", "random_get": "ro",
	"fd_renumber": "dd", "path_readlink": "DPnror", "environ_get": "rr",
}

// arguments draws the arguments of a call. Now and then one is anything.
func arguments(f Function, next func() uint64, memory uint64) []uint64 {
	args := make([]uint64, len(f.Func.Params))
	path := paths[0]
	for i := range args {
		v := next()
		switch letter := (shapes[f.Name] + "000000000")[i]; letter {
		case 'd':
			args[i] = v % 12
		case 'D':
			args[i] = [...]uint64{3, 4, 4, 4, 5, 6, 7, 8}[v%8]
		case 'P':
			path = paths[v%uint64(len(paths))]
			args[i] = v % uint64(len(paths)) * 32
		case 'n':
			args[i] = uint64(len(path))
		case 'r':
			args[i] = 4096 + v%1024
		case 'v':
			args[i] = 1024
		case 'k':
			args[i] = v % 9
		case 'o':
			args[i] = [...]uint64{0, 1, 7, 100, 600, 4096, 70_000, 200_000}[v%8]
		case 'w':
			args[i] = v % 4
		case 'W':
			args[i] = v % 6
		case 'f':
			args[i] = v % 33
		case 'h':
			args[i] = [...]uint64{0, 1, 1, 1, 2, 5, 8, 9, 16}[v%9]
		case 'R':
			args[i] = [...]uint64{rightRead, rightRead | rightWrite, rightWrite, 0}[v%4]
		case 's':
			args[i] = 2048
		}
		if v>>8%32 == 0 {
			edges := [...]uint64{0, memory - 1, memory, memory - 8, 1<<31 - 1, 1 << 31, 1<<32 - 1, 1<<63 - 1, 1 << 63, 1<<64 - 1}
			args[i] = edges[(v>>16)%uint64(len(edges))]
		}
	}
	return args
}

// withoutFiles is enough for a program that has no room for tensors.
func withoutFiles([]Input) tensor.Device { return tensor.NewCPU(matrix.Supported()[0], nil) }

// play makes calls as next says.
func play(t *testing.T, contract wasm.Contract, calls int, next func() uint64) {
	c := Config{
		Args: []string{"x"}, Output: 150_000, Checkpoints: true, Work: task.MaxWork, Weights: testWeights, NewDevice: withoutFiles,
		Inputs: []Input{{Path: "a/b", Content: []byte("data")}, {Path: "b"}},
	}
	if c.Contract = contract; contract == wasm.W2 {
		c.Stdin = "a/b"
	}
	s, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	m := make(testMemory, 64<<10)
	layout(m)
	functions := Functions()
	for i := range calls {
		f := functions[next()%uint64(len(functions))]
		args := arguments(f, next, uint64(len(m)))
		if _, _, err := f.Call(s, m, args, 0); err != nil {
			var stop *Stop
			if !errors.As(err, &stop) || !stop.Exit.Valid() {
				t.Fatalf("%s%d: %v", f.Name, args, err)
			}
			// A program ends here; the system must still be sound.
		}
		if i%16 == 0 {
			s.check(t)
			layout(m)
			if next()%4 == 0 {
				before := s
				s = restored(t, s, c)
				f := functions[next()%uint64(len(functions))]
				sameCall(t, f, arguments(f, next, uint64(len(m))), before, s, m)
			}
		}
	}
	s.check(t)
}

// testWeights are such that every kind of cost shows in a sum.
var testWeights = wasm.CallWeights{Call: 1 << 40, Item: 1 << 20, Letter: 1 << 24}

// sameCall makes a call on a system and on what was saved of it: it answers and
// costs the same.
func sameCall(t *testing.T, f Function, args []uint64, a, b *System, m testMemory) {
	t.Helper()
	number, work, err := f.Call(a, testMemory(bytes.Clone(m)), args, 7)
	again, workAgain, errAgain := f.Call(b, m, args, 7)
	if number != again || work != workAgain || !reflect.DeepEqual(err, errAgain) {
		t.Fatalf("%s%d: %d, %v and work %d; restored, the system says %d, %v and work %d", f.Name, args, number, err, work, again, errAgain, workAgain)
	}
}

var contracts = [...]wasm.Contract{wasm.W1, wasm.W2}

func TestAnyCallsLeaveTheSystemSound(t *testing.T) {
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 0))
		play(t, contracts[seed%2], 3000, r.Uint64)
	}
}

// Every function with every combination of two extreme arguments, the others
// being zero, and with all arguments extreme.
func TestExtremeArguments(t *testing.T) {
	extremes := []uint64{0, 1, 3, 1<<16 - 1, 1 << 16, 1<<31 - 1, 1 << 31, 1<<32 - 1, 1 << 32, 1<<63 - 1, 1 << 63, 1<<64 - 1}
	for _, f := range Functions() {
		n := len(f.Func.Params)
		s, err := New(Config{Contract: wasm.W2, Output: 100, Checkpoints: true, Work: task.MaxWork, NewDevice: withoutFiles})
		if err != nil {
			t.Fatal(err)
		}
		m := make(testMemory, 64<<10)
		try := func(args []uint64) {
			_, _, err := f.Call(s, m, args, 0)
			var stop *Stop
			if err != nil && !errors.As(err, &stop) {
				t.Errorf("%s%d: %v", f.Name, args, err)
			}
		}
		for i := range n {
			for k := range n {
				for _, a := range extremes {
					for _, b := range extremes {
						args := make([]uint64, n)
						args[i], args[k] = a, b
						try(args)
					}
				}
			}
		}
		for _, a := range extremes {
			args := make([]uint64, n)
			for i := range args {
				args[i] = a
			}
			try(args)
		}
		s.check(t)
	}
}

func FuzzCalls(f *testing.F) {
	f.Add([]byte("some calls"))
	f.Add([]byte("some calls under w2"))
	f.Add(bytes.Repeat([]byte{31, 0, 4, 0, 2, 0}, 40))
	f.Fuzz(func(t *testing.T, b []byte) {
		next := func() uint64 {
			if len(b) < 2 {
				return 0
			}
			v := uint64(b[0]) | uint64(b[1])<<8 | uint64(b[1])<<16
			b = b[2:]
			return v
		}
		play(t, contracts[len(b)%2], min(len(b)/8, 2000), next)
	})
}

// A body behaves like a slice of bytes, whatever is written where.
func TestBodyIsLikeASlice(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		var spare spareChunks
		var b body
		var model []byte
		for range 60 {
			at, n := r.IntN(3*chunkSize), r.IntN(2*chunkSize)
			if r.IntN(2) == 0 {
				at, n = r.IntN(2000), r.IntN(600)
			}
			switch r.IntN(3) {
			case 0:
				text := bytes.Repeat([]byte{byte(1 + r.IntN(255))}, n)
				if n > 0 && at+n > len(model) {
					model = append(model, make([]byte, at+n-len(model))...)
				}
				if n > 0 {
					copy(model[at:], text)
				}
				b.writeAt(text, uint64(at), &spare)
			case 1:
				if at <= len(model) {
					model = model[:at:at]
				} else {
					model = append(model, make([]byte, at-len(model))...)
				}
				b.resize(uint64(at), &spare)
			case 2:
				got := bytes.Repeat([]byte{0xee}, n)
				got = got[:b.readAt(got, uint64(at))]
				want := model[min(at, len(model)):min(at+n, len(model))]
				if !bytes.Equal(got, want) {
					t.Fatalf("reading %d bytes at %d of %d: %d bytes that differ from the %d expected", n, at, len(model), len(got), len(want))
				}
			}
		}
		var whole bytes.Buffer
		if _, err := b.writeTo(&whole); err != nil || !bytes.Equal(whole.Bytes(), model) {
			t.Fatalf("the whole body of %d bytes differs, error %v", len(model), err)
		}
	}
}
