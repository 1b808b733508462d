package steer

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"

	"github.com/sheafgrid/sheaf/addons/containers"
	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Probes find out whether this machine can isolate native programs and images, by running a tiny built-in program.
type Probes struct{ Native, Image, Image2 func() error }

// NewProbes returns probes that each run once, when first needed. dir is the client's data directory.
func NewProbes(ctx context.Context, r sandbox.Runner, dir string) *Probes {
	return &Probes{
		Native: sync.OnceValue(func() error { return containers.TryNative(ctx, r) }),
		Image:  sync.OnceValue(func() error { return containers.TryImage(ctx, r, dir, 1) }),
		Image2: sync.OnceValue(func() error { return containers.TryImage(ctx, r, dir, 2) }),
	}
}

// request returns a project's request to run native programs, or nil if it has none.
func (p *Probes) request(project *protocol.ProjectView) *control.NativeRequest {
	if project.NativeMeter == 0 {
		return nil
	}
	here := task.Class{Platform: task.Platform{OS: runtime.GOOS, Arch: runtime.GOARCH}, CPU: client.ProcessorClass()}
	return &control.NativeRequest{Jobs: max(project.NativeJobs, 0), Obstacle: p.obstacle(here, project.NativeMeter)}
}

// obstacle explains why this machine cannot run programs with a meter, or returns "". Nil Probes check only the class.
func (p *Probes) obstacle(here task.Class, meter uint16) string {
	switch needed := task.PlatformOf(meter); {
	case !needed.Native(): // the meter is newer than this client
		return "they need a newer version of Sheaf"
	case needed != here.Platform:
		return fmt.Sprintf("they need Linux on %s", needed.Arch)
	case !here.CanRun(meter):
		return "they need a newer CPU, with AVX2 (x86-64 level 3)"
	case p == nil:
		return ""
	}
	err := p.Native()
	if err == nil && task.IsImage(meter) {
		err = p.Image()
	}
	if err == nil && task.IsImage2(meter) {
		err = p.Image2()
	}
	if err == nil {
		return ""
	}
	return strings.TrimPrefix(err.Error(), sandbox.ErrNoNative.Error()+": ") + ". Fix this, then restart the client"
}

// Announced returns a function that reports whether a probe passes, and tells the owner once if it does not.
func Announced(say func(string), what string, probe func() error) func() bool {
	return sync.OnceValue(func() bool {
		err := probe()
		if err != nil {
			say(fmt.Sprintf("%s are disabled: %v. Fix this, then restart the client.", what, err))
		}
		return err == nil
	})
}
