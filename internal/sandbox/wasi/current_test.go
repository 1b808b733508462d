package wasi_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox/wasi"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// The descriptors that contract w2 adds, without /ckpt.
const tmp, current = 5, 6

func newGuestUnderW2(t *testing.T, output uint64) *guest {
	return newGuest(t, wasi.Config{Contract: wasm.W2, Output: output, Stdin: "a", Inputs: []wasi.Input{
		{Path: "a", Content: []byte("first")}, {Path: "in", Content: []byte("namesake")}, {Path: "sub/deep/c", Content: []byte("third")},
	}})
}

func TestInputsShowThroughTheCurrentFolder(t *testing.T) {
	type left = map[string]string
	holds := func(g *guest, fd uint64, path, want string) {
		g.t.Helper()
		if got := g.read(g.open(fd, path, 0, read), 99); got != want {
			g.t.Errorf("%s holds %q, want %q", path, got, want)
		}
	}
	answers := func(g *guest, want []wasi.Errno, got ...wasi.Errno) {
		g.t.Helper()
		if !slices.Equal(got, want) {
			g.t.Errorf("answers %d, want %d", got, want)
		}
	}
	for name, story := range map[string]struct {
		do   func(g *guest)
		left left
	}{
		"reading leaves nothing": {func(g *guest) {
			holds(g, current, "./sub/deep/../deep/c", "third")
			holds(g, out, "a", "first")
		}, left{}},
		"a new file covers an input": {func(g *guest) {
			g.write(g.open(current, "a", create|truncate, write), "new")
			holds(g, current, "a", "new")
		}, left{"out/a": "new"}},
		"a change is made to a copy": {func(g *guest) {
			g.write(g.open(current, "sub/deep/c", 0, read|write), "TH")
		}, left{"out/sub/deep/c": "THird"}},
		"folders of inputs take outputs": {func(g *guest) {
			g.make("sub/deep/d", "4")
			g.make("sub/deep/../e", "5")
			holds(g, g.open(current, "sub", folder, read), "deep/c", "third")
		}, left{"out/sub/deep/d": "4", "out/sub/e": "5"}},
		"a file is renamed over an input, and removed": {func(g *guest) {
			g.make("next", "new")
			answers(g, []wasi.Errno{31, 0}, g.rename("next", "sub"), g.rename("next", "a"))
			holds(g, current, "a", "new")
			answers(g, []wasi.Errno{0}, g.path("path_unlink_file", current, "a"))
			holds(g, current, "a", "first")
		}, left{}},
		"inputs stay": {func(g *guest) {
			answers(g, []wasi.Errno{69, 69, 69, 20, 20, 69, 76},
				g.path("path_unlink_file", current, "a"), g.path("path_remove_directory", current, "sub"), g.rename("a", "b"),
				g.opens(current, "a", create|excl, write), g.path("path_create_directory", current, "sub"),
				g.opens(in, "a", truncate, write), g.opens(current, "../in/a", 0, read))
		}, left{}},
		"a listing has both": {func(g *guest) {
			g.make("b", "")
			g.make("a", "")
			var names []string
			g.list(current, 4096, func(name string) { names = append(names, name) })
			if want := []string{"a", "b", "in", "sub"}; !slices.Equal(names, want) {
				g.t.Errorf("listed %q, want %q", names, want)
			}
		}, left{"out/a": "first", "out/b": ""}},
		"files named like the folders": {func(g *guest) {
			holds(g, in, ".", "namesake")
			g.write(g.open(out, ".", create|truncate, write), "mine")
			holds(g, out, ".", "mine")
			holds(g, g.open(in, ".", folder, read), "a", "first")
			answers(g, []wasi.Errno{31}, g.opens(current, ".", create|truncate, write))
		}, left{"out/out": "mine"}},
		"/tmp is no output, and shows no input": {func(g *guest) {
			g.write(g.open(tmp, "scratch", create, write), "gone")
			answers(g, []wasi.Errno{44}, g.opens(tmp, "a", 0, read))
		}, left{}},
		"streams are opened anew": {func(g *guest) {
			g.write(1, g.read(0, 99))
			file := g.open(current, "result", create, write)
			answers(g, []wasi.Errno{8, 0, 0, 8}, g.call("fd_renumber", file, 99), g.call("fd_renumber", file, file),
				g.call("fd_renumber", file, 1), g.call("fd_close", file))
			g.want(0, "fd_renumber", g.open(current, "sub/deep/c", 0, read), 0)
			g.write(1, g.read(0, 99))
		}, left{"stdout": "first", "out/result": "third"}},
	} {
		t.Run(name, func(t *testing.T) {
			g := newGuestUnderW2(t, 100)
			story.do(g)
			holds(g, in, "a", "first")
			holds(g, in, "sub/deep/c", "third")
			if got := g.outputs(); !maps.Equal(got, story.left) {
				t.Errorf("it left %q, want %q", got, story.left)
			}
		})
	}
}

func TestCopiesAndScratchFilesMeetTheLimit(t *testing.T) {
	g := newGuestUnderW2(t, 4)
	p, n := g.put("a")
	g.wantStop(task.ExitOutputLimit, "path_open", current, 0, p, n, 0, write, 0, 0, g.result())

	g = newGuestUnderW2(t, 4)
	g.write(1, "1234")
	scratch := g.open(tmp, "scratch", create, write)
	g.write(scratch, "1234")
	g.wantStop(task.ExitOutputLimit, "fd_filestat_set_size", scratch, 5)
}

// What app build warns of must be what fails.
func TestContractsKnowWhatIsServed(t *testing.T) {
	for _, c := range []wasm.Contract{wasm.W1, wasm.W2} {
		for _, f := range wasi.Functions() {
			number, _ := newGuest(t, wasi.Config{Contract: c}).try(f.Name, make([]uint64, len(f.Func.Params))...)
			if served := number != 52; served != c.Serves(f.Name) {
				t.Errorf("%s under %s answers %d", f.Name, c, number)
			}
		}
	}
}
