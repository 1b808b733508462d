package container

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/task"
)

// Container is the root directory and the standard streams of one program.
type Container struct {
	child.Spec
	root           *os.Root  // open until the program starts
	stdin          io.Reader // a file, or nil for no input
	stdout, stderr *os.File
	paths          map[string]string // the location of each output file, by its name in Result.Outputs
	special        []string          // the links, pipes and sockets among the outputs
	parent         child.Parent

	// These are for a task with a workspace.
	space   task.Workspace // or the zero value
	out     *os.Root       // /out
	mounted int            // inputs that stay on the disk
	carried uint64         // the CPU time before the checkpoint, which Limits.Work no longer includes
	done    float64        // the latest progress

	// Only images use these.
	image     *image.Manifest
	links     map[string]string // symbolic links from the working directory to the inputs, in version 1
	relay     relay
	processes *os.Root // the namespace's /proc
	scratch   *os.File // /tmp
	sockets   *os.File // the namespace's socket statistics

	// Only version 2 of images uses these.
	work, home   mirror
	fromLauncher int // see expectListener
}

// New mounts a root directory for the executable or manifest that it reads from program.
func (Runtime) New(spec child.Spec, program io.Reader) (child.Container, error) {
	if err := errors.Join(unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""), unix.Sethostname([]byte("sheaf"))); err != nil {
		return nil, noNamespaces(err)
	}
	c := &Container{Spec: spec, paths: map[string]string{}, links: map[string]string{}, work: mirror{}, home: mirror{}}
	if spec.Workspace != nil {
		c.space = *spec.Workspace
	}
	layOut := c.layOutExecutable
	if task.IsImage(c.Meter) {
		layOut = c.layOutImage
	}
	if err := layOut(program); err != nil {
		return nil, err
	}
	return c, c.root.MkdirAll("in", 0o755)
}

// Run starts the program, puts this process under a seccomp filter too, and waits for the result. It reports progress
// several times a second.
func (c *Container) Run(parent child.Parent) (r child.Result, err error) {
	c.parent = parent
	if err := c.finishRoot(); err != nil {
		return r, err
	}
	if parent.Resume != nil {
		if c.carried, err = restore(c.out, parent.Resume); err != nil {
			return r, fmt.Errorf("%w: %w", child.ErrCheckpoint, err)
		}
		c.carried = min(c.carried, c.Limits.Work)
		c.Limits.Work -= c.carried
	}
	p, err := c.start()
	if _, ok := errors.AsType[commandError](err); ok { // a result, as in a shell: other hosts would do no better
		r.Exit = highestExit
		_, err = fmt.Fprintln(c.stderr, "sheaf:", err)
	} else if err == nil {
		r, err = p.supervise()
	}
	r.Work += c.carried
	if err == nil {
		err = c.collect(&r)
	}
	return r, err
}
