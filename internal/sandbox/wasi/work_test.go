package wasi_test

import (
	"bytes"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox/wasi"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// Each cost has digits of its own in a sum.
const (
	aCall   = 1_000_000_000
	anItem  = 1_000_000
	aLetter = 1_000
)

func TestWhatCallsCost(t *testing.T) {
	g := newGuest(t, wasi.Config{
		Args: []string{"x"}, Output: 1 << 20, Weights: wasm.CallWeights{Call: aCall, Item: anItem, Letter: aLetter, Moved: 0, Grown: 1},
	})
	fd := g.open(out, "file", create, read|write)
	p, n := g.put("folder/../a")
	five, hundred := g.vector(0, 5), g.vector(0, 100)
	for _, c := range []struct {
		what string
		want uint64
		name string
		args []uint64
	}{
		{"a call that does nothing", aCall, "sched_yield", nil},
		{"a call that fails", aCall, "fd_close", []uint64{99}},
		{"a call that is not there", aCall, "sock_shutdown", []uint64{0, 0}},
		{"two arguments, and six bytes of them", aCall + 2*anItem + 6, "args_get", []uint64{1000, 1100}},
		{"seven random bytes", aCall + 7*aLetter, "random_get", []uint64{1000, 7}},
		{"a path of three parts", aCall + 2*anItem + 11*aLetter, "path_filestat_get", []uint64{out, 0, p, n, g.result()}},
		{"a file of 5 bytes", aCall + anItem + 5 + 2, "fd_write", []uint64{fd, five, 1, g.result()}},
		{"the same bytes again", aCall + anItem + 5, "fd_pwrite", []uint64{fd, five, 1, 0, g.result()}},
		{"reading to the end", aCall + anItem + 5, "fd_pread", []uint64{fd, hundred, 1, 0, g.result()}},
		{"reading behind the end", aCall + anItem, "fd_read", []uint64{fd, hundred, 1, g.result()}},
		{"two pieces, one of them outside", aCall + 2*anItem, "fd_read", []uint64{fd, 1 << 30, 2, g.result()}},
		{"a file that grows by 20", aCall + 10, "fd_filestat_set_size", []uint64{fd, 25}},
		{"a file that is cut", aCall, "fd_filestat_set_size", []uint64{fd, 0}},
		{"a list of one file", aCall + 2*anItem + 4*aLetter, "fd_readdir", []uint64{out, 2000, 100, 0, g.result()}},
		{"the rest of it", aCall, "fd_readdir", []uint64{out, 2000, 100, 1, g.result()}},
		{"three subscriptions", aCall + 3*anItem, "poll_oneoff", []uint64{4000, 5000, 3, g.result()}},
	} {
		if _, got, err := g.pay(c.name, c.args...); got != c.want || err != nil {
			t.Errorf("%s costs %d (%v), want %d", c.what, got, err, c.want)
		}
	}
}

// A call that is too much for the limit ends the program before it does
// anything.
func TestCallsStopAtTheLimit(t *testing.T) {
	g := newGuest(t, wasi.Config{Output: 1 << 20, Work: 1000, Weights: wasm.CallWeights{Letter: 1}})
	before := bytes.Clone(g.memory)
	g.wantStop(task.ExitWorkLimit, "random_get", 0, 1001)
	if !bytes.Equal(g.memory, before) {
		t.Error("it wrote random bytes")
	}
	g.want(0, "random_get", 0, 1000)
}
