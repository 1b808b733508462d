package sandbox

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"reflect"
	"sync/atomic"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox/dump"
	"github.com/sheafgrid/sheaf/internal/sandbox/wasi"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// inProcess lays out testdata/steps.wasm to run in this process. A state that
// it saves goes to states.
func inProcess(t testing.TB, input string, memory uint64, resume []byte, states io.Writer) *program {
	t.Helper()
	source, err := os.ReadFile("testdata/steps.wasm")
	if err != nil {
		t.Fatal(err)
	}
	limits := task.Limits{Work: 1e12, Memory: memory, Output: 1 << 20, Wall: 1}
	module, err := instrument(source, wasm.BaseMeter, limits)
	if err != nil {
		t.Fatal(err)
	}
	shape, err := shapeOf(module)
	if err != nil {
		t.Fatal(err)
	}
	return &program{
		translation: translation{module: module}, shape: shape, limits: limits, system: testSystem(t, input), work: new(atomic.Uint64), begins: func() {},
		saver: newSaver(&replies{w: states}, 0), resume: resume,
	}
}

func testSystem(t testing.TB, input string) *wasi.System {
	t.Helper()
	system, err := wasi.New(wasi.Config{Work: task.MaxWork, Output: 1 << 20, Inputs: []wasi.Input{{Path: "steps", Content: []byte(input)}}})
	if err != nil {
		t.Fatal(err)
	}
	return system
}

// stored is what a keeper would have written of one state.
type stored struct {
	blocks []byte
	whole  bool
}

func (s *stored) Write(frame []byte) (int, error) {
	payload := frame[frameHead:]
	if s.whole {
		s.blocks, s.whole = nil, false
	}
	if len(payload) == 0 {
		s.whole = true
	} else {
		s.blocks = append(binary.AppendUvarint(s.blocks, uint64(len(payload))), payload...)
	}
	return len(frame), nil
}

// errKilled ends a program in this process as a kill ends a child.
var errKilled = errors.New("killed")

// killer stops a program after some of its pauses, and saves it at others.
type killer struct {
	machine
	p      *program
	pauses int // until it is killed
	every  int // pauses between two states
	since  int // steps that it made
}

// call counts the steps: before each of them the program was at a pause.
func (k *killer) call(ctx context.Context, export string) (uint32, task.Exit, error) {
	if export == wasm.StepExport {
		if k.pauses--; k.pauses < 0 {
			return 0, 0, errKilled
		}
		k.since++
		k.p.saver.due.Store(k.since%k.every == 0)
	}
	return k.machine.call(ctx, export)
}

// A program that is killed at any of its steps, and goes on with this engine or
// that, ends as one that never was; and no more is computed twice than what
// lies between two states.
func TestNoMoreThanOneIntervalIsLost(t *testing.T) {
	const input, memory, steps, every = "60 8 1", 1 << 20, 60, 7
	whole := inProcess(t, input, memory, nil, io.Discard)
	want, err := whole.run(t.Context(), EngineCompiler)
	if err != nil || want.Exit != 0 {
		t.Fatal(want, err)
	}
	seed := rand.Uint64()
	random := rand.New(rand.NewPCG(seed, 0))
	var states stored
	var programs []*program
	for _, e := range Engines() {
		p := inProcess(t, input, memory, nil, &states)
		m, err := engines[e](t.Context(), p)
		if err != nil {
			t.Fatal(err)
		}
		defer m.close()
		p.machine = m
		programs = append(programs, p)
	}
	var resume []byte
	executed, ends := 0, 0
	const kills = 200
	for range kills {
		p := programs[random.IntN(len(programs))]
		m := p.machine
		p.system, p.trail, p.resume = testSystem(t, input), trail{}, resume
		if err := m.renew(t.Context()); err != nil {
			t.Fatal(err)
		}
		k := &killer{machine: m, p: p, pauses: random.IntN(3 * every), every: every}
		got, err := p.runOn(t.Context(), k)
		p.machine = m
		executed += k.since
		if p.resume != nil {
			t.Fatalf("seed %d: the program still holds its checkpoint of %d bytes", seed, len(p.resume))
		}
		switch {
		case errors.Is(err, errKilled):
			if states.whole {
				resume = bytes.Clone(states.blocks)
			}
		case err != nil:
			t.Fatalf("seed %d: %v", seed, err)
		default:
			ends++
			resume, states = nil, stored{}
			if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(left(t, p.system), left(t, whole.system)) {
				t.Fatalf("seed %d: got %+v, %q\nwant %+v, %q", seed, got, left(t, p.system), want, left(t, whole.system))
			}
		}
	}
	t.Logf("seed %d: %d kills, %d ends, %d steps executed", seed, kills-ends, ends, executed)
	if most := (ends+1)*steps + (kills-ends)*every; ends == 0 || executed > most {
		t.Errorf("seed %d: %d steps were executed, %d ends and %d kills allow %d", seed, executed, ends, kills-ends, most)
	}
}

// left are the outputs of a program.
func left(t *testing.T, s *wasi.System) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, o := range s.Outputs() {
		var b bytes.Buffer
		if _, err := o.WriteTo(&b); err != nil {
			t.Fatal(err)
		}
		all[o.Name] = b.String()
	}
	return all
}

// Whatever stands in a state, the program goes on from it or is refused, and its
// memory keeps to the limit.
func FuzzState(f *testing.F) {
	const input = "3 1 1"
	var states stored
	p := inProcess(f, input, 1<<20, nil, &states)
	m, err := engines[EngineInterpreter](f.Context(), p)
	if err != nil {
		f.Fatal(err)
	}
	k := &killer{machine: m, p: p, pauses: 2, every: 1}
	if _, err := p.runOn(f.Context(), k); !errors.Is(err, errKilled) || !states.whole {
		f.Fatal(err)
	}
	plain := readBlocks(f, states.blocks)
	f.Add(plain, true)
	f.Add(states.blocks, false)
	f.Fuzz(func(t *testing.T, b []byte, pack bool) {
		if pack {
			var packed stored
			s := newSaver(&replies{w: &packed}, 0)
			if _, err := s.Write(b[:min(len(b), dump.BlockSize)]); err != nil {
				t.Fatal(err)
			}
			b = packed.blocks
		}
		p.machine, p.system, p.trail, p.resume = m, testSystem(t, input), trail{}, b
		if err := m.renew(t.Context()); err != nil {
			t.Fatal(err)
		}
		err := p.restore()
		if err != nil && !errors.Is(err, ErrCheckpoint) {
			t.Error(err)
		}
		if n := m.pages(); n > 16 {
			t.Errorf("%d pages of memory, at most 16 are allowed", n)
		}
		if pack && bytes.Equal(b, states.blocks) && err != nil {
			t.Error(err)
		}
	})
}

func readBlocks(t testing.TB, from []byte) []byte {
	t.Helper()
	b, err := newBlocks(bytes.NewReader(from))
	if err != nil {
		t.Fatal(err)
	}
	plain, err := io.ReadAll(b)
	if err != nil {
		t.Fatal(err)
	}
	return plain
}

// BenchmarkSave saves 64 MiB that cannot be compressed.
func BenchmarkSave(b *testing.B) {
	p := inProcess(b, "1 65536 1", 128<<20, nil, io.Discard)
	m, err := engines[EngineCompiler](b.Context(), p)
	if err != nil {
		b.Fatal(err)
	}
	defer m.close()
	p.machine = m
	if err := m.setGlobal(wasm.LimitExport, p.limits.Work); err != nil {
		b.Fatal(err)
	}
	for _, export := range p.shape.first {
		if _, exit, err := m.call(b.Context(), export); exit != 0 || err != nil {
			b.Fatal(exit, err)
		}
	}
	for b.Loop() {
		p.saver.due.Store(true)
		if err := p.pause(); err != nil {
			b.Fatal(err)
		}
	}
}

// journey keeps what a program sends of its trail, as plain bytes by digest.
type journey struct {
	t      testing.TB
	blocks []byte
	states map[task.Digest][]byte
	order  []task.Digest // as they came
}

func (j *journey) Write(frame []byte) (int, error) {
	switch payload := frame[frameHead:]; frameKind(frame[0]) {
	case framePassed:
		j.blocks = append(binary.AppendUvarint(j.blocks, uint64(len(payload))), payload...)
	case frameTrail:
		state := task.Digest(payload[:32])
		j.states[state], j.blocks = readBlocks(j.t, j.blocks), nil
		j.order = append(j.order, state)
	}
	return len(frame), nil
}

// A dispute is settled so: from a state on which both sides agree, the program
// is run to the next one, which is what an honest one says that it is.
func TestEachStateOfATrailLeadsToTheNext(t *testing.T) {
	const input, memory = "300 16 50", 4 << 20
	walk := func(resume []byte) (Outcome, *journey) {
		j := &journey{t: t, states: map[task.Digest][]byte{}}
		p := inProcess(t, input, memory, resume, io.Discard)
		p.passed = &sender{replies: &replies{w: j}, kind: framePassed}
		got, err := p.run(t.Context(), EngineCompiler)
		if err != nil {
			t.Fatal(err)
		}
		return got, j
	}
	want, whole := walk(nil)
	if len(want.Trail.States) < 3 {
		t.Fatalf("%d states", len(want.Trail.States))
	}
	for i, state := range want.Trail.States[:len(want.Trail.States)-1] {
		var packed stored
		s := newSaver(&replies{w: &packed}, 0)
		plain := append(binary.AppendUvarint(nil, want.Trail.Every), 0) // a trail of no states yet
		for plain = append(plain, whole.states[state]...); len(plain) > 0; plain = plain[min(len(plain), dump.BlockSize):] {
			if _, err := s.Write(plain[:min(len(plain), dump.BlockSize)]); err != nil {
				t.Fatal(err)
			}
		}
		end, next := walk(packed.blocks)
		if next.order[0] != want.Trail.States[i+1] || end.Work != want.Work || end.Exit != want.Exit {
			t.Errorf("state %d of %d leads to %s and an end after %d, want %s and %d",
				i, len(want.Trail.States), next.order[0], end.Work, want.Trail.States[i+1], want.Work)
		}
	}
}
