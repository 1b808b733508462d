package gpu

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// Why there is no card. Each says what to do next.
var (
	ErrSystem   = errors.New("GPUs are only supported on Linux and Windows")
	ErrNoHelper = errors.New("the program sheaf-gpu is missing; it comes with each release and must be in the same directory as sheaf")
	ErrNoCard   = errors.New("no GPU was found; install a Vulkan driver (Debian: mesa-vulkan-drivers), and on Linux give this user access to /dev/dri (group render)")
)

// Variables in the environment.
const (
	// HelperVariable names the program sheaf-gpu.
	HelperVariable = "SHEAF_GPU_HELPER"
	// CacheVariable names the only directory in which a helper may write, by its absolute path.
	CacheVariable = "SHEAF_GPU_CACHE"
)

// driverVariables begin the names of all variables that a helper inherits.
var driverVariables = []string{"VK_", "MESA_", "RADV_", "ANV_", "LP_", "DRI_PRIME=", "__NV_", "LD_LIBRARY_PATH="}

// Helper is the program that talks to drivers. The zero value is the one that is installed.
type Helper struct {
	Command  []string      // nil: what HelperVariable names, or sheaf-gpu beside this program, or on PATH
	Eager    bool          // somebody waits for it, so the rest of the machine does not go first
	Patience time.Duration // how long it may take for a short list, whose shaders it may have to compile; 0: two minutes
}

func (h Helper) command() ([]string, error) {
	const name = "sheaf-gpu"
	self, _ := os.Executable() // without it, PATH remains
	places, missing := []string{filepath.Join(filepath.Dir(self), name), name}, ErrNoHelper
	switch named := os.Getenv(HelperVariable); {
	case runtime.GOOS != "linux" && runtime.GOOS != "windows":
		return nil, ErrSystem
	case h.Command != nil:
		return h.Command, nil
	case named != "":
		places = []string{named}
		missing = fmt.Errorf("%w (%s is set to %s)", ErrNoHelper, HelperVariable, named)
	}
	for _, place := range places {
		if path, err := exec.LookPath(place); err == nil {
			path, err = filepath.Abs(path) // it starts in another directory
			return []string{path}, err
		}
	}
	return nil, missing
}

// environment has the drivers' variables. It forbids their caches, unless the user has given them a directory.
// A Mesa that was built without memfd_create, such as conda-forge's, needs some directory in order to start.
func (h Helper) environment(scratch string) []string {
	kept := slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return !slices.ContainsFunc(driverVariables, func(prefix string) bool { return strings.HasPrefix(variable, prefix) })
	})
	if h.Eager {
		kept = append(kept, child.EagerVariable+"=1")
	}
	if dir := os.Getenv(CacheVariable); filepath.IsAbs(dir) {
		_ = os.MkdirAll(dir, 0o700) // otherwise the driver fails, or does without
		return append(kept, CacheVariable+"="+dir, "MESA_SHADER_CACHE_DIR="+dir, "__GL_SHADER_DISK_CACHE_PATH="+dir, "XDG_RUNTIME_DIR="+dir)
	}
	return append(kept, CacheVariable+"="+scratch, "XDG_RUNTIME_DIR="+scratch, "MESA_SHADER_CACHE_DISABLE=true", "__GL_SHADER_DISK_CACHE=0")
}

// process is a running helper. It is killed as soon as its context ends, whose cause says why. The cause is
// context.Canceled unless the helper or its card is to blame.
type process struct {
	ctx   context.Context
	stop  context.CancelCauseFunc
	pipes Pipes
}

// start runs a helper, which may write in scratch.
func (p *process) start(h Helper, o Options, scratch string) error {
	command, err := h.command()
	if err != nil {
		return err
	}
	stdin, requests, err := os.Pipe()
	if err != nil {
		return err
	}
	context.AfterFunc(p.ctx, func() { _ = requests.Close() })
	replies, stdout, err := os.Pipe()
	if err != nil {
		return errors.Join(err, stdin.Close())
	}
	context.AfterFunc(p.ctx, func() { _ = replies.Close() }) // a driver may keep a killed process for long
	child.WidenPipe(requests)
	p.pipes = Pipes{In: replies, Out: requests}

	options, _ := json.Marshal(o) // numbers cannot fail
	cmd := exec.Command(command[0], slices.Concat(command[1:], []string{Protocol, string(options)})...)
	cmd.Stdin, cmd.Stdout = stdin, stdout
	cmd.Env = h.environment(scratch)
	cmd.WaitDelay = time.Second
	go func() { p.stop(p.run(cmd, h.Eager, stdin, stdout)) }()
	return nil
}

// run returns why the helper has exited. It stays on one thread: Linux ends the helper with the thread that started it.
func (p *process) run(cmd *exec.Cmd, eager bool, stdin, stdout *os.File) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var said lastLine
	cmd.Stderr = &said
	child.Prepare(cmd)
	started, err := child.Start(cmd, child.Options{})
	_ = errors.Join(stdin.Close(), stdout.Close()) // the helper has its own
	if err != nil {
		return fmt.Errorf("starting %s, which on Linux needs the GNU C library: %w", cmd.Path, err)
	}
	if !eager {
		child.LowerPriority(cmd.Process)
	}
	defer context.AfterFunc(p.ctx, func() { child.Kill(cmd.Process) })()
	_ = started.Wait() // ProcessState says how it ended
	return errors.New(cmp.Or(said.String(), fmt.Sprintf("sheaf-gpu exited (%s)", cmd.ProcessState)))
}

// exchange sends a message, unless it is zero, and waits for the next one. After an error, the helper has been stopped.
func (p *process) exchange(m Message, patience time.Duration) (answer Message, err error) {
	silence := time.AfterFunc(patience, func() {
		p.stop(fmt.Errorf("the GPU driver did not respond within %s", quantity.DurationText(patience)))
	})
	defer silence.Stop()
	if m.Kind != 0 {
		err = p.pipes.Send(m)
	}
	if err == nil {
		answer, err = p.pipes.Receive()
	}
	if err != nil {
		pace.Sleep(p.ctx, 2*time.Second) // if it is exiting, its last words are the better reason
		p.refuse(err)
	}
	return answer, context.Cause(p.ctx)
}

// refuse stops a helper that has broken the protocol.
func (p *process) refuse(why error) {
	p.stop(fmt.Errorf("invalid response from sheaf-gpu: %s", clean(why.Error())))
}

// lastLine keeps the helper's own last words, and not what drivers or Go's traces print around them.
type lastLine struct{ text []byte }

func (l *lastLine) Write(b []byte) (int, error) {
	const most = 16 << 10
	l.text = append(l.text, b...)
	l.text = l.text[max(0, len(l.text)-most):]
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
func clean(text string) string { return quantity.Clip(quantity.Printable(text), 300) }
