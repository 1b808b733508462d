package boincapp

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
)

// The client and the application share eight channels. These are the places of the three that are used.
const (
	channelSize = 1024 // bytes
	memorySize  = 8 * channelSize

	controlChannel   = 0 // from the client: suspend, resume, quit, abort
	heartbeatChannel = 4 // from the client, each second
	statusChannel    = 5 // to the client: progress and processor time
)

// channel holds one message: a byte that the sender sets and the receiver clears, and a text that ends with a zero.
type channel []byte

// head is the flag with the first three bytes of the text. Go has no atomic byte, and the flag must change last.
func (c channel) head() *atomic.Uint32 { return (*atomic.Uint32)(unsafe.Pointer(&c[0])) }

func (c channel) full() bool { return binary.NativeEndian.AppendUint32(nil, c.head().Load())[0] != 0 }

// receive takes the message; "" if there is none.
func (c channel) receive() string {
	if !c.full() {
		return ""
	}
	text, _, _ := bytes.Cut(c[1:], []byte{0})
	message := string(text)
	c.head().Store(0)
	return message
}

// send leaves a message, in place of one that was not taken.
func (c channel) send(message string) {
	var b [channelSize]byte
	b[0] = 1
	copy(b[1:channelSize-1], message)
	c.head().Store(0)
	copy(c[4:], b[4:])
	c.head().Store(binary.NativeEndian.Uint32(b[:]))
}

const (
	// pollEvery is short beside the second for which the client suspends tasks to limit their share of a processor.
	pollEvery         = 100 * time.Millisecond
	heartbeatPatience = 30 * time.Second
)

// The errors that poll returns.
var (
	errQuit    = errors.New("the BOINC client asked the application to quit")
	errAborted = errors.New("the BOINC client aborted the job")
	errGone    = errors.New("the BOINC client is no longer responding")
)

// link is the application's end of the memory that it shares with the client.
type link struct {
	hold     sandbox.Hold
	progress progress

	memory []byte
	unmap  func() error
	gone   func() bool // the client's process; nil where its number is not known
	silent time.Duration
}

func openLink(s *slot) (l *link, err error) {
	l = &link{progress: progress{before: s.cpuBefore, kept: s.cpuBefore}}
	if s.clientPID != 0 {
		l.gone = watchProcess(s.clientPID)
	}
	l.memory, l.unmap, err = mapMemory(s)
	return l, err
}

func (l *link) channel(n int) channel { return l.memory[n*channelSize:][:channelSize] }

// close leaves the last status, which the client reads once the process has ended. Polling must have stopped.
func (l *link) close() {
	l.channel(statusChannel).send(l.progress.status())
	_ = l.unmap() // the process is about to end
}

// poll obeys the client and keeps it informed. It returns an error when the process has to exit.
func (l *link) poll() error {
	switch message := l.channel(controlChannel).receive(); {
	case strings.Contains(message, "<abort/>"):
		return errAborted
	case strings.Contains(message, "<quit/>"):
		return errQuit
	case strings.Contains(message, "<suspend/>"):
		l.hold.Pause()
	case strings.Contains(message, "<resume/>"):
		l.hold.Resume()
	}
	// Silence is counted in polls, so that a machine may sleep. It decides only where the process cannot be watched: a
	// client that waits for a slow disk is silent too.
	l.silent += pollEvery
	if l.channel(heartbeatChannel).receive() != "" {
		l.silent = 0
	}
	if l.gone != nil && l.gone() || l.gone == nil && l.silent > heartbeatPatience {
		return errGone
	}
	if status := l.channel(statusChannel); !status.full() {
		status.send(l.progress.status())
	}
	return nil
}

// progress is how far the job has come. Its methods may be called from any goroutine.
type progress struct {
	mu          sync.Mutex
	tasks, done int
	now         sandbox.Progress // of the task that runs
	before      time.Duration    // processor time of earlier processes, and of children that have ended
	kept        time.Duration    // processor time at the last checkpoint; when it changes, the client knows of one
}

func (p *progress) change(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

func (p *progress) cpu() time.Duration { return p.before + p.now.CPU + child.CPUTime() }

func (p *progress) expect(tasks int) { p.change(func() { p.tasks = tasks }) }

func (p *progress) running(now sandbox.Progress) { p.change(func() { p.now = now }) }

// saved notes that the running task's state is on the disk.
func (p *progress) saved() { p.change(func() { p.kept = p.cpu() }) }

// ended notes that a child is gone. cpu is 0 where the sandbox does not tell it.
func (p *progress) ended(cpu time.Duration) {
	p.change(func() { p.before, p.now.CPU = p.before+max(cpu, p.now.CPU), 0 })
}

// finished notes that a task's record is on the disk.
func (p *progress) finished() {
	p.change(func() { p.done, p.now, p.kept = p.done+1, sandbox.Progress{}, p.cpu() })
}

// status is the message for the client. While the fraction is 0, the client estimates one from the time.
func (p *progress) status() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return fmt.Sprintf("<current_cpu_time>%.6f</current_cpu_time>\n<checkpoint_cpu_time>%.6f</checkpoint_cpu_time>\n<fraction_done>%.6f</fraction_done>\n",
		p.cpu().Seconds(), p.kept.Seconds(), (float64(p.done)+p.now.Done)/float64(max(p.tasks, 1)))
}
