package requests

import (
	"context"
	"fmt"

	"github.com/sheafgrid/sheaf/coordinator/lru"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/sandbox/native"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const maxChecked = 4096 // programs in the cache

func (c *checker) publish(p *protocol.Publish) (state.Command, error) {
	if !protocol.VerifyVersion(c.q.Key, p.Project, p.App, p.Program, p.Meter, p.Signature) {
		return nil, protocol.Refuse(protocol.CodeBadSignature, "the build is not signed by account %s", c.q.Key)
	}
	if wasm.ContractOf(p.Meter) == "" && !task.PlatformOf(p.Meter).Native() {
		return nil, protocol.Refuse(protocol.CodeInvalid, "this cluster supports meter versions %s, but the build uses version %d; publish it with the same sheaf release as the coordinator", wasm.KnownMeters, p.Meter)
	}
	var version uint16
	c.Node.View(func(v *state.State) { version = v.Version() })
	if task.UsesTensors(p.Meter) && version < 5 {
		return nil, protocol.Refuse(protocol.CodeInvalid, "the program uses tensors, which need cluster version 5; ask the operator to upgrade all coordinators")
	}
	if err := checkHandles(p.Project, p.App); err != nil {
		return nil, err
	}
	if p.Private {
		c.blobs = c.Private.Of(c.q.Key)
	}
	if err := c.checkProgram("program", p.Program, p.Meter, task.MaxMemory); err != nil {
		return nil, err
	}
	if err := c.keep(p.Program); err != nil {
		return nil, err
	}
	size, err := c.sizeOf("program", p.Program)
	if err != nil {
		return nil, err
	}
	command := &state.Publish{Request: c.q, Project: p.Project, App: p.App, Program: p.Program, Meter: p.Meter, Size: uint64(size), Signature: p.Signature, Image: task.IsImage(p.Meter), Private: p.Private}
	return command, nil
}

// programs caches which programs have passed the check. Checking 32 MB takes a second of CPU time, and many jobs use
// the same program.
type programs struct {
	queues queues // each admits one program at a time, since a check takes many times its size in memory

	needs lru.Cache[checkedProgram, uint32] // initial pages of memory
}

type checkedProgram struct {
	digest task.Digest
	meter  uint16
}

func newPrograms() *programs {
	p := &programs{queues: queues{newFairQueue(1, 1), newFairQueue(1, 1), newFairQueue(1, 1), newFairQueue(1, 1)}}
	p.needs.Capacity = maxChecked
	return p
}

func (p *programs) fits(c checkedProgram, pages uint32) bool {
	n, ok := p.needs.Get(c)
	return ok && n <= pages
}

// checkProgram checks that volunteers can start a program: a module must fit its memory limit, and an executable must
// match its platform.
func (c *checker) checkProgram(what string, digest task.Digest, meter uint16, memory uint64) error {
	key, most := checkedProgram{digest, meter}, uint32(memory/task.WasmPage)
	size, err := c.sizeOf(what, digest)
	if err != nil || c.programs.fits(key, most) {
		return err
	}
	done, err := c.programs.queues.take(c.ctx, c.by, size)
	if err != nil {
		return err
	}
	defer done()
	if c.programs.fits(key, most) { // another request checked it meanwhile
		return nil
	}
	program, err := c.readPublic(what, digest, int64(wasm.SizeLimit(meter)))
	if err != nil {
		return err
	}
	var pages uint32
	if task.PlatformOf(meter).Native() {
		err = c.checkNative(program, meter)
	} else {
		pages, err = c.Inspect(c.ctx, program, meter, memory)
	}
	if err != nil && c.ctx.Err() != nil {
		return c.ctx.Err()
	}
	if err != nil {
		return protocol.Refuse(protocol.CodeInvalid, "%s %s: %v", what, digest.Short(), err)
	}
	c.programs.needs.Put(key, pages, 1)
	return nil
}

// Inspect returns a module's initial number of memory pages, or the reason why volunteers could not run it.
type Inspect func(ctx context.Context, module []byte, meter uint16, memory uint64) (pages uint32, err error)

// InspectHere is an Inspect that runs in the calling process.
func InspectHere(_ context.Context, module []byte, meter uint16, memory uint64) (pages uint32, err error) {
	info, err := wasm.Check(module, wasm.Rules{MaxBytes: wasm.SizeLimit(meter), MaxPages: uint32(memory / task.WasmPage)})
	if err == nil {
		_, err = wasm.Rewrite(module, meter) // which may make it too large
	}
	return info.Memory.Min, err
}

func (c *checker) checkNative(program []byte, meter uint16) error {
	meterOf := native.Meter
	if task.IsImage(meter) {
		meterOf = c.imageMeter
	}
	is, err := meterOf(program)
	if err != nil || is == meter {
		return err
	}
	found, want := task.PlatformOf(is), task.PlatformOf(meter)
	if found == want {
		return fmt.Errorf("its manifest requires meter %d, but it was published with meter %d", is, meter)
	}
	return fmt.Errorf("it was built for %s on %s, but published for %s on %s", found.OS, found.Arch, want.OS, want.Arch)
}
