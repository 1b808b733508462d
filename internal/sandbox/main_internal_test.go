package sandbox

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/containers/container"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/lab/gputest"
	"github.com/sheafgrid/sheaf/lab/tabtest"
	"github.com/sheafgrid/sheaf/task"
)

var allExtensions = Extensions{Native: container.Runtime{}}

// TestMain makes the test binary what the tests run as a child: the sandbox
// itself, the same in an emulator that lacks the system's walls, a child that
// does not do what it should, or a parent to be killed.
func TestMain(m *testing.M) {
	gputest.Play()
	if len(os.Args) > 2 {
		switch os.Args[1] {
		case "sandbox-child":
			os.Exit(allExtensions.ChildMain(os.Stdin, os.Stdout))
		case "sandbox-core":
			os.Exit(Extensions{}.ChildMain(os.Stdin, os.Stdout))
		case "sandbox-emulated":
			os.Exit(allExtensions.serve(os.Stdin, os.Stdout, func(s *session) error {
				return s.serveModule(func() (child.Isolation, error) { return child.Isolation{}, nil }, (*order).prepare)
			}))
		case "sandbox-relay":
			if err := tabtest.Relay(os.Args[2]); err != nil {
				panic(err)
			}
			os.Exit(0)
		case "sandbox-fake":
			fakes[os.Args[2]]()
			os.Exit(0)
		case "sandbox-timed-out":
			say([]byte{byte(child.Blocked), byte(child.Blocked), byte(child.Blocked), byte(child.TimedOut)})
			os.Exit(0)
		case "sandbox-parent":
			beParent(os.Args[2])
		}
	}
	flag.Parse()
	closeBrowser := openBrowser()
	code := m.Run()
	closeBrowser()
	_ = os.RemoveAll(TestCode().dir)
	os.Exit(code)
}

var browser = flag.String("browser", "", "also run the programs in this browser: chromium or firefox-esr")

// Where that browser waits for programs, and what became of them.
var (
	BrowserAddress                 string
	BrowserAgreed, BrowserGaveBack atomic.Int64
)

func openBrowser() (end func()) {
	if *browser == "" {
		return func() {}
	}
	b, err := tabtest.Start(*browser, SharedPath("profile"))
	if err != nil {
		panic(err)
	}
	BrowserAddress = b.Address
	return func() {
		b.Close()
		fmt.Printf("%s: %d records equal to the first engine's, %d given back\n", *browser, BrowserAgreed.Load(), BrowserGaveBack.Load())
	}
}

// AmpleTime is the time limit for tests that are not about that limit. It only ends a hang: under the race detector on
// a busy machine, a program takes many times as long as usual.
const AmpleTime task.Millis = 600_000

// TestCode keeps machine code for most tests together: they run the same few
// programs.
var TestCode = sync.OnceValue(func() *CodeCache {
	dir, err := os.MkdirTemp("", "code")
	if err != nil {
		panic(err)
	}
	return NewCodeCache(dir, 1<<30)
})

// beParent runs a program without end and says so on standard output.
func beParent(token string) {
	module, err := os.ReadFile("testdata/guest.wasm")
	if err != nil {
		panic(err)
	}
	q := Request{
		Module: module, Meter: 1, Args: []string{"loop"},
		Limits: task.Limits{Work: task.MaxWork, Memory: 1 << 20, Output: 1 << 10, Wall: AmpleTime},
	}
	_, err = Runner{Command: []string{os.Args[0], "sandbox-child", token}, Eager: true}.Run(context.Background(), q, func(Progress) {
		fmt.Println("running")
	})
	panic(err)
}

// fakes are children that do not do what they should.
var fakes = map[string]func(){
	"garbage":         func() { say([]byte(strings.Repeat("garbage", 100))) },
	"nothing":         func() { os.Exit(3) },
	"huge frame":      func() { say([]byte{byte(frameOutcome), 0x7f, 0xff, 0xff, 0xff}) },
	"a request":       func() { say(framed(frameRequest, nil)) },
	"cut short":       func() { say(framed(frameOutcome, make([]byte, 100))[:50]) },
	"content first":   func() { say(framed(frameContent, []byte("x"))) },
	"bad exit":        func() { answer(Outcome{Exit: 100}) },
	"failed exit":     func() { answer(Outcome{Exit: task.ExitFailed}) },
	"trap and output": func() { answer(Outcome{Exit: task.ExitUnreachable, Outputs: list("stdout", 1)}) },
	"too much work":   func() { answer(Outcome{Work: math.MaxUint64}) },
	"too little work": func() { answer(Outcome{Exit: task.ExitWorkLimit}) },
	"more memory":     func() { answer(Outcome{Memory: 4 << 30}) },
	"too much output": func() { answer(Outcome{Outputs: list("stdout", 1<<20+1)}) },
	"enormous output": func() { answer(Outcome{Outputs: list("stdout", math.MaxInt64)}) },
	"climbing name":   func() { answer(Outcome{Outputs: list("out/../../x", 1)}) },
	"foreign name":    func() { answer(Outcome{Outputs: list("x", 1)}) },
	"diagnostics":     func() { answer(Outcome{Diagnostic: strings.Repeat("x", child.MaxDiagnostic+1)}) },
	"trailing bytes":  func() { say(framed(frameOutcome, append(encodeOutcome(&Outcome{})[frameHead:], 0))) },
	"more than said": func() {
		answer(Outcome{Outputs: list("stdout", 1)})
		say(framed(frameContent, []byte("xx")))
	},
	"empty content": func() {
		answer(Outcome{Outputs: list("stdout", 1)})
		say(framed(frameContent, nil))
	},
	"less than said": func() {
		answer(Outcome{Outputs: list("stdout", 2)})
		say(framed(frameContent, []byte("x")))
	},
	"long log":         func() { say(framed(frameStdout, make([]byte, logTail+1))) },
	"no walls":         func() { say(framed(frameWalls, nil)) },
	"a list":           func() { say(framed(frameList, make([]byte, 4))) },
	"a loan":           func() { say(framed(frameBorrow, nil)) },
	"a card":           func() { say(framed(frameCard, nil)) },
	"a piece":          func() { say(framed(framePiece, []byte("x"))) },
	"needs nothing":    func() { say(framed(frameNeed, encodeNeed(need{0, 0})[frameHead:])) },
	"odd need":         func() { say(framed(frameNeed, []byte{0})) },
	"long need":        func() { say(framed(frameNeed, make([]byte, 21))) },
	"odd progress":     func() { say(framed(frameProgress, make([]byte, progressSize-1))) },
	"negative time":    func() { say(framed(frameProgress, append(bytes.Repeat([]byte{0xff}, 16), make([]byte, 8)...))) },
	"more than done":   func() { say(framed(frameProgress, append(make([]byte, 16), bytes.Repeat([]byte{0x7f}, 8)...))) },
	"a state":          func() { say(framed(frameState, nil)) },
	"unknown failure":  func() { say(framed(frameFailure, []byte{99})) },
	"no failure":       func() { say(framed(frameFailure, nil)) },
	"a translation":    func() { say(framed(frameTranslation, make([]byte, 8))) },
	"a crash":          func() { panic(strings.Repeat("long ", 10_000) + "and the end\x1b[31m") },
	"endless progress": func() { endless(framed(frameProgress, make([]byte, progressSize))) },
	"too much memory":  eatMemory,
	"many threads":     manyThreads,
	"nothing to do":    func() { time.Sleep(time.Hour) },
}

func say(b []byte) {
	if _, err := os.Stdout.Write(b); err != nil {
		os.Exit(1)
	}
}

func framed(k frameKind, payload []byte) []byte {
	var b bytes.Buffer
	if err := writeFrame(&b, k, append(newFrame(len(payload)), payload...)); err != nil {
		panic(err)
	}
	return b.Bytes()
}

func answer(o Outcome) { say(framed(frameOutcome, encodeOutcome(&o)[frameHead:])) }

func list(name string, size int64) task.OutputList { return task.OutputList{{Name: name, Size: size}} }

func endless(b []byte) {
	for {
		say(b)
	}
}

// eatMemory takes more than the process allows itself.
func eatMemory() {
	w, err := child.Confine()
	if err != nil {
		panic(err)
	}
	if err := w.LimitMemory(64 << 20); err != nil {
		panic(err)
	}
	b := make([]byte, 1<<30)
	answer(Outcome{Work: uint64(len(b))})
}

// manyThreads starts threads until it is ended.
func manyThreads() {
	runtime.GOMAXPROCS(2) // as real children do: the runtime reads no files to find a better number
	if _, err := child.Confine(); err != nil {
		panic(err)
	}
	for {
		go func() {
			runtime.LockOSThread()
			time.Sleep(time.Hour)
		}()
		time.Sleep(time.Millisecond)
	}
}

// SharedPath is a path for something that several tests share, and that goes when they end.
func SharedPath(name string) string { return filepath.Join(TestCode().dir, "shared", name) }
