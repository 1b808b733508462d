package gpu

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// A helper is started with Protocol and one more argument. Given an API, it prints its cards as a line of JSON and
// ends. Given a card's ID, it maps the file MemoryFile, tests the card, and prints Refusals as a line of JSON. Then it
// reads blocks, and answers each with one byte when it is done. After an error it says why on standard error, and ends.
const (
	Protocol   = "protocol-1" // sheaf updates itself, and may meet an older helper
	MemoryFile = 3
)

// apis are the ways to a card.
var apis = []string{"vulkan", "cuda"}

// Refusals say why a card must not compute a type, by matrix.Type; nothing where it may.
type Refusals [len(matrix.Types)]string

// Variables in the environment.
const (
	// HelperVariable names the program sheaf-gpu.
	HelperVariable = "SHEAF_GPU_HELPER"
	// TryFloatsVariable, if it is set, lets a card in software compute floats without promising to keep subnormals.
	TryFloatsVariable = "SHEAF_GPU_TRY_FLOATS"
)

// driverVariables begin the names of all variables that a helper inherits.
var driverVariables = []string{"VK_", "MESA_", "RADV_", "ANV_", "LP_", "DRI_PRIME=", "CUDA_", "__NV_", "LD_LIBRARY_PATH=", TryFloatsVariable + "="}

// Helper is the program that talks to drivers. The zero value is the one that is installed.
type Helper struct {
	Command  []string      // nil: what HelperVariable names, or sheaf-gpu beside this program, or on PATH
	Eager    bool          // somebody waits for it, so the rest of the machine does not go first
	Patience time.Duration // how long it may take to answer; 0: half a minute
}

func (h Helper) command() ([]string, error) {
	const name = "sheaf-gpu"
	switch named := os.Getenv(HelperVariable); {
	case runtime.GOOS != "linux":
		return nil, ErrSystem
	case h.Command != nil:
		return h.Command, nil
	case named != "":
		path, err := exec.LookPath(named)
		if err != nil {
			return nil, fmt.Errorf("%w (%s is set to %s)", ErrNoHelper, HelperVariable, named)
		}
		return []string{path}, nil
	}
	self, _ := os.Executable() // without it, PATH remains
	for _, file := range []string{filepath.Join(filepath.Dir(self), name), name} {
		if path, err := exec.LookPath(file); err == nil {
			return []string{path}, nil
		}
	}
	return nil, ErrNoHelper
}

// Bounds on what a helper says, in bytes.
const (
	maxLine = 16 << 10
	maxText = 300
)

// process is a running helper.
type process struct {
	patience time.Duration
	requests *os.File
	replies  *os.File
	reader   *bufio.Reader // of replies
	kill     context.CancelFunc

	done  chan struct{} // closed when it is gone; then the rest may be read
	ended error
	said  lastLine
}

// start runs the helper until ctx ends. memory may be nil.
func (h Helper) start(ctx context.Context, argument string, memory *os.File) (*process, error) {
	command, err := h.command()
	if err != nil {
		return nil, err
	}
	p := &process{patience: cmp.Or(h.Patience, 30*time.Second), done: make(chan struct{})}
	stdin, requests, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer stdin.Close()
	replies, stdout, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, requests.Close())
	}
	defer stdout.Close()
	p.requests, p.replies, p.reader = requests, replies, bufio.NewReaderSize(replies, maxLine)
	ctx, p.kill = context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { _, _ = requests.Close(), replies.Close() }) // a driver may keep a killed process for long

	cmd := exec.CommandContext(ctx, command[0], slices.Concat(command[1:], []string{Protocol, argument})...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = stdin, stdout, &p.said, []*os.File{memory}
	cmd.Env, cmd.WaitDelay = environment(), time.Second
	started := make(chan error)
	go p.run(cmd, started)
	if err := <-started; err != nil {
		p.kill()
		return nil, fmt.Errorf("starting %s, which needs the GNU C library: %w", command[0], err)
	}
	if !h.Eager {
		lowerPriority(cmd.Process)
	}
	return p, nil
}

// environment has the drivers' variables. It forbids their caches, for which the helper may write no file.
func environment() []string {
	kept := slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return !slices.ContainsFunc(driverVariables, func(prefix string) bool { return strings.HasPrefix(variable, prefix) })
	})
	return append(kept, "MESA_SHADER_CACHE_DISABLE=true", "__GL_SHADER_DISK_CACHE=0", "CUDA_CACHE_DISABLE=1")
}

// run starts the helper and waits, on one thread: Linux ends the helper with the thread that started it.
func (p *process) run(cmd *exec.Cmd, started chan<- error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer close(p.done)
	prepare(cmd)
	err := cmd.Start()
	if started <- err; err == nil {
		p.ended = cmd.Wait()
	}
}

// read decodes a line of JSON.
func (p *process) read(into any) error {
	_ = p.replies.SetReadDeadline(time.Now().Add(p.patience)) // if it is closed, reading says so
	line, err := p.reader.ReadSlice('\n')
	if err == nil {
		err = json.Unmarshal(line, into)
	}
	return p.explain(err)
}

// compute asks for a block and waits.
func (p *process) compute(b Block) error {
	deadline := time.Now().Add(p.patience)
	_, _ = p.requests.SetWriteDeadline(deadline), p.replies.SetReadDeadline(deadline) // if they are closed, using them says so
	_, err := p.requests.Write(b.Append(nil))
	if err == nil {
		_, err = p.reader.ReadByte()
	}
	return p.explain(err)
}

// explain ends a helper after an error, and says what became of it.
func (p *process) explain(err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, io.EOF) {
		p.wait() // it is ending, and may not have said why yet
	}
	switch gone := p.end(); {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("the GPU driver did not respond within %s", quantity.DurationText(p.patience))
	case gone && p.said.String() != "":
		return errors.New(p.said.String())
	case gone && errors.Is(err, io.EOF):
		return fmt.Errorf("sheaf-gpu exited (%v)", cmp.Or(p.ended, errors.New("exit status 0")))
	}
	return fmt.Errorf("invalid response from sheaf-gpu: %s", clean(err.Error()))
}

// end kills the helper, and reports whether it is gone.
func (p *process) end() bool {
	p.kill()
	return p.wait()
}

// wait gives up soon, because nothing ends a process that hangs in the kernel's driver.
func (p *process) wait() bool {
	select {
	case <-p.done:
		return true
	case <-time.After(2 * time.Second):
		return false
	}
}

// lastLine keeps the helper's own last words, and not what drivers or Go's traces print around them.
type lastLine struct{ text []byte }

// ErrorPrefix begins the line in which a helper says why it ends.
const ErrorPrefix = "sheaf-gpu: "

func (l *lastLine) Write(b []byte) (int, error) {
	l.text = append(l.text, b...)
	l.text = l.text[max(0, len(l.text)-maxLine):]
	return len(b), nil
}

func (l *lastLine) String() string {
	text := string(l.text)
	at := strings.LastIndex(text, ErrorPrefix)
	if at < 0 {
		return ""
	}
	line, _, _ := strings.Cut(text[at+len(ErrorPrefix):], "\n")
	return clean(line)
}

// clean makes a helper's text fit to be shown.
func clean(text string) string { return quantity.Clip(quantity.Printable(text), maxText) }
