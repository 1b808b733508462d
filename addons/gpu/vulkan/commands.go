//go:build (linux || windows) && (amd64 || arm64)

package vulkan

import (
	"cmp"
	"slices"
	"time"
	"unsafe"
)

// Work is submitted in short batches. The desktop can draw between them, the card starts while later ones are still being
// recorded, and little is left in its queue if this process is killed.
const (
	batchTime     = 20 * time.Millisecond
	batchCommands = 96
	inFlight      = 3
	patience      = 20 * time.Second // for one batch
)

// commands is the state of a card's queue.
type commands struct {
	buffers, fences [inFlight]handle
	submitted       int

	pending      []command
	pendingTerms uint64
	batchTerms   uint64 // the terms of products that the card computes in batchTime; other work is counted in terms too
	firstStep    int    // of the pending commands

	// failure is the first error since the last call of finish. While there is one, commands are dropped.
	failure error
}

// command is a dispatch or a transfer. Commands with the same step do not depend on each other, and run together.
type command struct {
	step   int
	record func(commands handle)
}

// arguments are a shader's push constants.
type arguments struct {
	addresses [8]uint64
	numbers   [12]uint32
}

const argumentBytes = uint32(unsafe.Sizeof(arguments{}))

func (c *Card) createCommands(family uint32) error {
	c.batchTerms = 1 << 30 // until Tune knows better
	pool := commandPoolCreateInfo{header{kind: isCommandPoolCreateInfo}, poolResetsBuffers, family}
	buffers := commandBufferAllocateInfo{header: header{kind: isCommandBufferAllocateInfo}, count: inFlight}
	if err := c.vk.CreateCommandPool(c.device, &pool, 0, &buffers.pool).to("create a command pool"); err != nil {
		return err
	}
	for i := range c.fences {
		if err := c.vk.CreateFence(c.device, &fenceCreateInfo{header{kind: isFenceCreateInfo}, fenceSignaled}, 0, &c.fences[i]).to("create a fence"); err != nil {
			return err
		}
	}
	return c.vk.AllocateCommandBuffers(c.device, &buffers, &c.buffers[0]).to("allocate command buffers")
}

// fail remembers an error, and reports whether there has been one.
func (c *Card) fail(err error) bool {
	c.failure = cmp.Or(c.failure, err)
	return c.failure != nil
}

// add queues a command that writes to one buffer, after all that it must wait for.
func (c *Card) add(terms uint64, to *buffer, from []place, record func(commands handle)) {
	if c.pendingTerms+terms > c.batchTerms || len(c.pending) == batchCommands {
		c.submit()
	}
	step := max(c.firstStep, to.written+1, to.read+1)
	for _, p := range from {
		if p.buffer != nil {
			step = max(step, p.written+1)
		}
	}
	for _, p := range from {
		if p.buffer != nil {
			p.read = max(p.read, step)
		}
	}
	to.written = step
	c.pending = append(c.pending, command{step, record})
	c.pendingTerms += terms
}

// dispatch queues a kernel that writes to the first of its places, and to others only in the same buffer.
func (c *Card) dispatch(k kernel, grid [3]int, terms uint64, places []place, numbers ...uint32) {
	pipeline, err := c.pipeline(k)
	if c.fail(err) {
		return
	}
	args := new(arguments)
	copy(args.numbers[:], numbers)
	for i, p := range places {
		if p.buffer != nil {
			args.addresses[i] = p.address + p.offset
		}
	}
	c.add(terms, places[0].buffer, places[1:], func(commands handle) {
		c.vk.CmdBindPipeline(commands, bindCompute, pipeline)
		c.vk.CmdPushConstants(commands, c.layout, shaderCompute, 0, argumentBytes, args)
		c.vk.CmdDispatch(commands, uint32(grid[0]), uint32(grid[1]), uint32(grid[2]))
	})
}

// termsPerByte is roughly how many terms a card multiplies in the time that it takes to move a byte.
const termsPerByte = 128

func (c *Card) copy(to, from place, bytes int) {
	c.add(termsPerByte*uint64(bytes), to.buffer, []place{from}, func(commands handle) {
		c.vk.CmdCopyBuffer(commands, from.handle, to.handle, 1, &bufferCopy{from.offset, to.offset, uint64(bytes)})
	})
}

func (c *Card) clear(b *buffer) {
	c.add(termsPerByte*b.size, b, nil, func(commands handle) { c.vk.CmdFillBuffer(commands, b.handle, 0, b.size, 0) })
}

// submit starts the pending commands, after the data that they need.
func (c *Card) submit() {
	pending, turn := c.pending, c.submitted%inFlight
	c.pending = c.pending[:0]
	c.pendingTerms = 0
	if len(pending) == 0 || c.failure != nil {
		return
	}
	commands := c.buffers[turn]
	begin := commandBufferBeginInfo{header: header{kind: isCommandBufferBeginInfo}, flags: commandsSubmittedOnce}
	if c.fail(c.wait(c.fences[turn:turn+1])) || c.fail(c.vk.BeginCommandBuffer(commands, &begin).to("begin recording commands")) {
		return
	}
	c.sendStaged(commands)
	slices.SortStableFunc(pending, func(a, b command) int { return a.step - b.step })
	for i, next := range pending {
		if i > 0 && next.step > pending[i-1].step {
			c.barrier(commands, 0)
		}
		next.record(commands)
	}
	c.barrier(commands, stageHost)
	c.firstStep = pending[len(pending)-1].step + 1
	if c.fail(c.vk.EndCommandBuffer(commands).to("record commands")) || c.fail(c.vk.ResetFences(c.device, 1, &c.fences[turn]).to("reset a fence")) {
		return
	}
	c.submitted++
	c.fail(c.vk.QueueSubmit(c.queue, 1, &submitInfo{header: header{kind: isSubmitInfo}, count: 1, commands: &commands}, c.fences[turn]).to("start its work"))
}

// barrier makes later commands, and any further stages, wait for the earlier ones.
func (c *Card) barrier(commands handle, further uint32) {
	const stages = stageComputeShader | stageTransfer
	c.vk.CmdPipelineBarrier(commands, stages, stages|further, 0, 1, &memoryBarrier{header{kind: isMemoryBarrier}, accessWrite, accessRead | accessWrite}, 0, 0, 0, 0)
}

func (c *Card) wait(fences []handle) error {
	limit := patience
	if c.Software {
		limit *= 15 // lavapipe compiles a shader when it first runs it
	}
	return c.vk.WaitForFences(c.device, uint32(len(fences)), &fences[0], 1, uint64(limit)).to("finish its work")
}

// drain waits until all commands have run. The staged data is then no longer needed.
func (c *Card) drain() {
	c.submit()
	c.fail(c.wait(c.fences[:]))
	c.staged = 0
	c.sent = 0
	clear(c.tables)
}

// finish is drain, and returns the first error since it was last called.
func (c *Card) finish() error {
	c.drain()
	err := c.failure
	c.failure = nil
	return err
}
