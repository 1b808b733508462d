package wasm_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
)

const (
	try      = 0x06
	catch    = 0x07
	throw    = 0x08
	rethrow  = 0x09
	delegate = 0x18
	catchAll = 0x19
)

// thrower returns an empty module whose handler for uncaught exceptions exits with the payload as its code.
func thrower() *assembler {
	a := new(assembler)
	exit := a.Import("wasi_snapshot_preview1", "proc_exit", "i:")
	a.Memory(1)
	a.Table(1)
	a.Elements = append(a.Elements, code(0, i32(0), end, 1, u(a.Function("", "i:", "", get(0), call(exit)))))
	return a
}

// withTags returns the module with two tags of type 0.
func withTags(a *assembler) []byte {
	return append(a.Bytes(), wasmtest.Section(13, code(2, 0, 0, 0, 0))...)
}

// transfer is how a statement ends in the model, if not by falling through.
type transfer struct {
	thrown       bool
	tag, payload int
	skip         int // blocks to leave before the branch arrives, or before a handler may catch
}

// statement is random code together with a model of what it does.
type statement struct {
	code []byte
	run  func() *transfer
}

type tryGenerator struct {
	*rand.Rand
	mark      uint32 // the function that adds its argument to the trace
	trace     uint32
	functions []statement // calls
}

func (g *tryGenerator) record(n int) { g.trace = g.trace*31 + uint32(n) }

// sequence generates the body of a block. Open has an entry for each enclosing block, which is nil except in handlers.
func (g *tryGenerator) sequence(open []*transfer, caught *transfer) statement {
	open = append(slices.Clone(open), caught)
	n, first, second := g.IntN(1000), g.statement(open), g.statement(open)
	return statement{code(first.code, i32(int32(n)), call(g.mark), second.code), func() *transfer {
		t := first.run()
		if t != nil {
			return t
		}
		g.record(n)
		return second.run()
	}}
}

// leaving returns what remains of a transfer outside the innermost block.
func leaving(t *transfer) *transfer {
	if t == nil || !t.thrown && t.skip == 0 {
		return nil
	}
	return &transfer{t.thrown, t.tag, t.payload, max(t.skip-1, 0)}
}

func (g *tryGenerator) statement(open []*transfer) statement {
	label := g.IntN(len(open))
	switch kind, caught := g.IntN(12), open[len(open)-1-label]; {
	case kind < 2:
		t := &transfer{thrown: true, tag: kind, payload: 1 + g.IntN(100)}
		return statement{code(i32(int32(t.payload)), nop, throw, t.tag), func() *transfer { return t }}
	case kind == 2:
		branch := [][]byte{br(label), code(i32(1), brIf(label)), code(i32(0), brTable(label, 0))}[g.IntN(3)]
		return statement{branch, func() *transfer { return &transfer{skip: label} }}
	case kind < 5 && caught != nil:
		return statement{code(rethrow, label), func() *transfer { return caught }}
	case kind < 6 && len(g.functions) > 0:
		return g.functions[g.IntN(len(g.functions))]
	case len(open) > 4:
		return statement{nil, func() *transfer { return nil }}
	case kind == 6:
		body := g.sequence(open, nil)
		return statement{code(try, empty, body.code, delegate, label), func() *transfer {
			t := body.run()
			if t != nil && t.thrown && t.skip == 0 {
				return &transfer{true, t.tag, t.payload, label}
			}
			return leaving(t)
		}}
	}
	return g.try(open)
}

func (g *tryGenerator) try(open []*transfer) statement {
	const all = 2
	body, caught, handlers := g.sequence(open, nil), new(transfer), map[int]statement{}
	text := code(try, empty, body.code)
	for tag, head := range [][]byte{code(catch, 0, call(g.mark)), code(catch, 1, call(g.mark)), all: {catchAll}} {
		if g.IntN(2) == 0 {
			handlers[tag] = g.sequence(open, caught)
			text = code(text, head, handlers[tag].code)
		}
	}
	return statement{code(text, end), func() *transfer {
		t := body.run()
		switch {
		case t == nil || !t.thrown || t.skip > 0:
		case handlers[t.tag].run != nil:
			*caught = *t
			g.record(t.payload)
			t = handlers[t.tag].run()
		case handlers[all].run != nil:
			*caught = *t
			t = handlers[all].run()
		}
		return leaving(t)
	}}
}

// tryProgram returns a random module, and the trace that its function "run" must return.
func tryProgram(seed uint64) (module []byte, trace uint32) {
	a := thrower()
	a.Globals = append(a.Globals, code(typeI32, 1, i32(0), end))
	g := &tryGenerator{Rand: rand.New(rand.NewPCG(seed, 0))}
	g.mark = a.Function("", "i:", "", 0x23, 0, i32(31), i32Mul, get(0), i32Add, 0x24, 0)
	var run []byte
	for range 4 {
		body := g.sequence(nil, nil)
		f := statement{call(a.Function("", ":", "", body.code)), func() *transfer { return leaving(body.run()) }}
		g.functions = append(g.functions, f)
		run = code(run, try, typeI32, f.code, i32(0), catch, 0, catch, 1, end, call(g.mark))
		t := f.run()
		if t == nil {
			t = new(transfer)
		}
		g.record(t.payload)
	}
	a.Function("run", ":I", "", run, 0x23, 0, 0xad)
	return withTags(a), g.trace
}

func lower(t *testing.T, module []byte) []byte {
	t.Helper()
	lowered, err := wasm.LowerExceptions(module)
	if err != nil {
		t.Fatal(err)
	}
	return lowered
}

func TestLoweredExceptionsFollowAModel(t *testing.T) {
	for seed := range uint64(150) {
		module, trace := tryProgram(seed)
		got := runMetered(t, lower(t, module), noLimit, "run")
		if got.results != fmt.Sprintf("[%d]", trace) {
			t.Fatalf("seed %d: got %+v, want %d", seed, got, trace)
		}
	}
}

func TestUncaughtExceptionsEndTheProgram(t *testing.T) {
	for tag, name := range []string{"caught elsewhere", "caught nowhere"} {
		a := thrower()
		a.Function("", ":", "", try, empty, catch, 0, drop, end)
		a.Function("run", "i:iIfFvr", "", get(0), throw, tag)
		a.Export("tag", 4, 0)
		got := runMetered(t, lower(t, withTags(a)), noLimit, "run", 62)
		if got.trap != "module closed with exit_code(62)" {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestExceptionsDoNotLeaveTheFirstFunctions(t *testing.T) {
	a := thrower()
	interpreter := a.Function("", ":", "", call(3))
	extension := a.Function("", ":", "", i32(62), throw, 0)
	a.Function("run", ":", "", try, empty, call(interpreter), catch, 0, drop, end)
	a.Custom = append(a.Custom, code(text("name"), wasmtest.Section(1, code(1, u(extension), text("extension")))))
	for first, want := range map[string]string{"": "", "extension": "module closed with exit_code(62)"} {
		lowered, err := wasm.LowerExceptionsFrom(withTags(a), first)
		if err != nil {
			t.Fatal(err)
		}
		got := runMetered(t, lowered, noLimit, "run")
		if got.trap != want {
			t.Errorf("from %q: got %+v", first, got)
		}
	}
}

func TestLoweringLeavesOtherModulesAlone(t *testing.T) {
	object := thrower()
	object.Custom = append(object.Custom, text("linking"))
	program, _ := tryProgram(0)
	for name, module := range map[string][]byte{"plain": thrower().Bytes(), "object": withTags(object), "lowered": lower(t, program)} {
		if !bytes.Equal(lower(t, module), module) {
			t.Errorf("the %s module was changed", name)
		}
	}
}

func TestLoweringRefusesDamagedCode(t *testing.T) {
	for _, body := range [][]byte{{throw, 2}, {catch, 0}, {try, empty}, {try, empty, delegate, 1}, {rethrow, 1}, {end}, call(9)} {
		a := thrower()
		a.Function("", ":", "", body)
		_, err := wasm.LowerExceptions(withTags(a))
		if !errors.Is(err, wasm.ErrInvalid) {
			t.Errorf("% x: got %v", body, err)
		}
	}
}

func FuzzLowerExceptions(f *testing.F) {
	for seed := range uint64(4) {
		module, _ := tryProgram(seed)
		f.Add(module)
	}
	f.Fuzz(func(t *testing.T, module []byte) {
		lowered, err := wasm.LowerExceptions(module)
		if err != nil {
			return
		}
		again, err := wasm.LowerExceptions(lowered)
		if err == nil && !bytes.Equal(again, lowered) {
			t.Error("some exceptions remained")
		}
	})
}
