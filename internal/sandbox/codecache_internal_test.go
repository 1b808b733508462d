package sandbox

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/lab/wasmtest"
	"github.com/sheafgrid/sheaf/task"
)

func testCodeCache(t *testing.T, limit int64) *CodeCache {
	t.Helper()
	return NewCodeCache(filepath.Join(t.TempDir(), "code"), limit)
}

func (c *CodeCache) get(key string) []byte {
	f := c.open(key)
	if f == nil {
		return nil
	}
	defer f.Close()
	b, _ := io.ReadAll(f)
	return b[:len(b)-crc32.Size]
}

// counter is a large program that adds one to the first and the last byte of its data, and exits with their sum: 12.
func counter(t *testing.T) Request {
	t.Helper()
	const at, load8, store8, add = 70_000, 0x2d, 0x3a, 0x6a
	data := make([]byte, largeModule)
	data[0], data[largeModule-1] = 3, 7
	next := func(address int32) []byte {
		load := wasmtest.Code(wasmtest.I32(address), load8, 0, 0)
		return wasmtest.Code(wasmtest.I32(address), load, wasmtest.I32(1), add, store8, 0, 0, load)
	}
	var m wasmtest.Module
	exit := m.Import("wasi_snapshot_preview1", "proc_exit", "i:")
	m.Memory(80)
	m.Place(at, data)
	m.Function("_start", ":", "", next(at), next(at+largeModule-1), add, wasmtest.Call(exit))
	q := *testRequest(t)
	q.Module, q.Limits.Memory = m.Bytes(), 80*task.WasmPage
	return q
}

// Runs that begin together compile once, whatever their limits, and none sees what another wrote to the data they share.
func TestRunsShareOneTranslation(t *testing.T) {
	for _, e := range Engines() {
		var compiled, ended atomic.Int32
		r := Runner{
			Command: []string{self(t), "sandbox-child", t.Name()}, Eager: true, Engine: e, Code: testCodeCache(t, 1<<30),
			Compiling: func(*Request) { compiled.Add(1) }, Compiled: func() { ended.Add(1) },
		}
		run := func(q Request) {
			var last Progress
			if o, err := r.Run(t.Context(), q, func(p Progress) { last = p }); err != nil || o.Exit != 12 || last.Compiling {
				t.Errorf("%s: %v, %v after %+v; want exit 12", e, o.Exit, err, last)
			}
		}
		var all sync.WaitGroup
		q := counter(t)
		for i := range 3 {
			q := q
			q.Limits.Memory <<= i
			all.Go(func() { run(q) })
		}
		all.Wait()
		if n := compiled.Load(); n != 1 && e != EngineInterpreter || n != ended.Load() {
			t.Errorf("%s: began compiling %d times, and ended %d times", e, n, ended.Load())
		}
		small := q
		small.Limits.Memory -= task.WasmPage
		if _, err := r.Run(t.Context(), small, nil); !errors.Is(err, ErrBadProgram) {
			t.Errorf("%s with too little memory: %v, want ErrBadProgram", e, err)
		}
		q.Digest, q.Module, q.Stored = task.Sum(q.Module), nil, io.NewSectionReader(strings.NewReader("damaged"), 0, 7)
		run(q) // it is not read
		r.Code.Resize(0)
		if _, err := r.Run(t.Context(), q, nil); !errors.Is(err, ErrInput) {
			t.Errorf("%s with a damaged module: %v, want ErrInput", e, err)
		}
	}
}

func TestNobodyWaitsForARunThatIsHeld(t *testing.T) {
	c, first := testCodeCache(t, 1000), &Hold{}
	_, done := c.await(t.Context(), "a", first, false)
	defer done()
	_, waitsForA := c.claim("a", nil)
	_, waitsForB := c.claim("b", nil)
	if !waitsForA || waitsForB {
		t.Error("runs do not wait for their own program alone")
	}
	first.Pause()
	_, waitsForA = c.claim("a", nil)
	if waitsForA {
		t.Error("a run waits for one that is held")
	}
}

func TestUnsavedCodeIsReported(t *testing.T) {
	c := testCodeCache(t, 1000)
	c.Unsaved = func(err error) { t.Error(err) }
	c.put(t.Context(), "a", []byte("code"))
	var reported error
	blocked := NewCodeCache(filepath.Join(c.dir, "a"), 1000)
	blocked.Unsaved = func(err error) { reported = err }
	blocked.put(t.Context(), "b", []byte("code"))
	if reported == nil {
		t.Error("the failure was not reported")
	}
}

func TestOneRunTakesOverALargeCompilation(t *testing.T) { afterFailedCompilation(t, true, 1) }

func TestSmallCompilationsDoNotQueue(t *testing.T) { afterFailedCompilation(t, false, 8) }

func afterFailedCompilation(t *testing.T, inTurns bool, want int32) {
	synctest.Test(t, func(t *testing.T) {
		c := testCodeCache(t, 1000)
		_, giveUp := c.await(t.Context(), "a", nil, inTurns)
		var compilations atomic.Int32
		var runs sync.WaitGroup
		for range 8 {
			runs.Go(func() {
				f, done := c.await(t.Context(), "a", nil, inTurns)
				defer done()
				if f != nil {
					f.Close()
					return
				}
				compilations.Add(1)
				time.Sleep(time.Second)
				c.put(t.Context(), "a", []byte("code"))
			})
		}
		synctest.Wait()
		giveUp()
		runs.Wait()
		if n := compilations.Load(); n != want {
			t.Errorf("%d runs compiled the program, want %d", n, want)
		}
	})
}

// The second run takes what the first one made, and nothing can be seen of it.
func TestCodeIsKept(t *testing.T) {
	for _, e := range Engines() {
		t.Run(e.String(), func(t *testing.T) {
			t.Parallel()
			r := Runner{Command: []string{self(t), "sandbox-child", t.Name()}, Eager: true, Engine: e, Code: testCodeCache(t, 1<<30)}
			q := testRequest(t, "write")
			key, err := codeKey(q.digest(), q.Meter, e, r.Command[0])
			if err != nil {
				t.Fatal(err)
			}
			var outcomes [2]Outcome
			var files [2]os.FileInfo
			for i := range outcomes {
				if outcomes[i], err = r.Run(t.Context(), *q, nil); err != nil {
					t.Fatal(err)
				}
				outcomes[i].CPU, outcomes[i].Resident = 0, 0
				if files[i], err = os.Stat(filepath.Join(r.Code.dir, key)); err != nil {
					t.Fatal(err)
				}
			}
			if !reflect.DeepEqual(outcomes[0], outcomes[1]) {
				t.Errorf("first %+v, then %+v", outcomes[0], outcomes[1])
			}
			kept, err := decodeTranslation(r.Code.get(key))
			if err != nil || len(kept.code) == 0 && e != EngineInterpreter {
				t.Errorf("%d bytes of machine code are kept, %v", len(kept.code), err)
			}
			if !os.SameFile(files[0], files[1]) {
				t.Error("the second run made the code again")
			}
		})
	}
}

// Code that does not fit this processor is made again, and so is what is malformed.
func TestCodeThatDoesNotServe(t *testing.T) {
	for _, e := range Engines() {
		if e == EngineInterpreter {
			continue
		}
		t.Run(e.String(), func(t *testing.T) {
			t.Parallel()
			r := Runner{Command: []string{self(t), "sandbox-child", t.Name()}, Eager: true, Engine: e, Code: testCodeCache(t, 1<<30)}
			q := testRequest(t, "exit", "3")
			key, err := codeKey(q.digest(), q.Meter, e, r.Command[0])
			if err != nil {
				t.Fatal(err)
			}
			run := func() (task.Exit, error) {
				o, err := r.Run(t.Context(), *q, nil)
				return o.Exit, err
			}
			if exit, err := run(); exit != 3 || err != nil {
				t.Fatalf("%v, %v", exit, err)
			}
			good, err := decodeTranslation(r.Code.get(key))
			if err != nil {
				t.Fatal(err)
			}
			other := translation{module: good.module, code: bytes.Repeat([]byte("another processor's "), 100)}
			r.Code.put(t.Context(), key, slices.Concat(other.encode()...))
			if exit, err := run(); exit != 3 || err != nil {
				t.Errorf("with foreign code: %v, %v", exit, err)
			}
			if again, err := decodeTranslation(r.Code.get(key)); err != nil || !bytes.Equal(again.code, good.code) {
				t.Errorf("%d bytes of code were made in its place, %v; want %d", len(again.code), err, len(good.code))
			}
			r.Code.put(t.Context(), key, []byte("nothing that a child sends"))
			if exit, err := run(); exit != 3 || err != nil {
				t.Errorf("with a malformed translation: %v, %v", exit, err)
			}
		})
	}
}

// Another module, another meter, another engine: another key. So a
// module's translation reaches runs of the same module alone.
func TestCodeKey(t *testing.T) {
	seen := map[string]string{}
	for name, change := range map[string]func(*Request, *Engine){
		"nothing": func(*Request, *Engine) {},
		"module":  func(q *Request, _ *Engine) { q.Module = append(bytes.Clone(q.Module), 0) },
		"meter":   func(q *Request, _ *Engine) { q.Meter++ },
		"engine":  func(_ *Request, e *Engine) { *e = EngineInterpreter },
	} {
		q, e := testRequest(t), EngineCompiler
		change(q, &e)
		key, err := codeKey(q.digest(), q.Meter, e, self(t))
		if err != nil || seen[key] != "" {
			t.Errorf("%s changes nothing against %s, %v", name, seen[key], err)
		}
		seen[key] = name
	}
	if _, err := codeKey(task.Digest{}, 1, EngineCompiler, "/no/such/program"); err == nil {
		t.Error("a binary that is not there has a key")
	}
}

func TestCodeCacheHasRoom(t *testing.T) {
	c := testCodeCache(t, 900)
	for i, key := range []string{"a", "b", "c"} {
		c.put(t.Context(), key, bytes.Repeat([]byte(key), 200))
		at := time.Now().Add(time.Duration(i-10) * time.Hour)
		if err := os.Chtimes(filepath.Join(c.dir, key), at, at); err != nil {
			t.Fatal(err)
		}
	}
	if c.get("a") == nil { // and is the newest now
		t.Fatal("a is gone too early")
	}
	c.put(t.Context(), "huge", make([]byte, 901))
	c.put(t.Context(), "d", make([]byte, 300))
	got := ""
	for _, key := range []string{"a", "b", "c", "d", "huge"} {
		if c.get(key) != nil {
			got += key
		}
	}
	if got != "acd" { // 204 + 204 + 304 bytes, with their checksums
		t.Errorf("%s are kept, want a, c and d", got)
	}
	if err := os.Chtimes(filepath.Join(c.dir, "a"), time.Time{}, time.Now().Add(-time.Hour)); err != nil {
		t.Fatal(err)
	}
	if c.Resize(600); c.get("a") != nil || c.get("c") == nil || c.get("d") == nil {
		t.Error("with less room, others are kept than c and d")
	}
	path := filepath.Join(c.dir, "c") // which was found whole a moment ago
	if err := os.WriteFile(path, []byte(strings.Repeat("damaged ", 20)), 0o600); err != nil {
		t.Fatal(err)
	}
	if c.get("c") != nil {
		t.Error("a damaged file was taken")
	}
}

func FuzzTranslation(f *testing.F) {
	f.Add(slices.Concat((&translation{module: []byte("module"), code: []byte("code")}).encode()...))
	f.Add([]byte{9, 0, 0, 0, 0, 0, 0, 0, 1})
	f.Add(bytes.Repeat([]byte{0xff}, 20))
	f.Fuzz(func(t *testing.T, b []byte) {
		got, err := decodeTranslation(b)
		if err != nil {
			return
		}
		if again, err := decodeTranslation(slices.Concat(got.encode()...)); err != nil || !reflect.DeepEqual(again, got) {
			t.Errorf("%+v became %+v, %v", got, again, err)
		}
	})
}

// A child has one word, before its program begins; whatever the program does to
// it later, what is kept stays.
func TestOneTranslationIsTaken(t *testing.T) {
	say := func(sizes ...uint64) []byte {
		var b bytes.Buffer
		for _, n := range sizes {
			payload := binary.LittleEndian.AppendUint64(nil, n)
			b.Write(framed(frameTranslation, payload))
			b.Write(make([]byte, min(n, 10)))
		}
		b.Write(framed(frameOutcome, encodeOutcome(&Outcome{})[frameHead:]))
		return b.Bytes()
	}
	for name, c := range map[string]struct {
		wanted bool
		sizes  []uint64
		takes  int
		err    error
	}{
		"none": {true, nil, 0, nil}, "one": {true, []uint64{10}, 1, nil}, "an empty one": {true, []uint64{0}, 1, nil},
		"two": {true, []uint64{10, 10}, 1, ErrBadReply}, "one after an empty one": {true, []uint64{0, 10}, 1, ErrBadReply},
		"not wanted": {false, []uint64{10}, 0, ErrBadReply}, "endless": {true, []uint64{1 << 62}, 0, ErrBadReply},
		"too short": {true, []uint64{1000}, 0, errEnded},
	} {
		taken := 0
		r := run{order: order{Request: Request{Limits: someLimits}, wanted: c.wanted}, keep: func([]byte) { taken++ }}
		if _, err := r.receiveOutcome(bytes.NewReader(say(c.sizes...)), newFeed(nil)); !errors.Is(err, c.err) || taken != c.takes {
			t.Errorf("%s: took %d, %v; want %d, %v", name, taken, err, c.takes, c.err)
		}
	}
}
