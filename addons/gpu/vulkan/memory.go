//go:build (linux || windows) && (amd64 || arm64)

package vulkan

import (
	"errors"
	"unsafe"

	"github.com/sheafgrid/sheaf/internal/tensor"
)

// memory is what a card holds, apart from the tensors that tasks create.
type memory struct {
	free  uint64 // bytes of the budget
	count int    // of buffers
	kept  map[source]*weights

	// Data for the card is staged in the host's memory, and sent to the same offsets of received before each batch.
	outbox, received *buffer
	staged, sent     int
	tables           map[table]place // that are staged
	inbox            *buffer         // for replies

	planes, expanded ring
}

const (
	maxBuffers   = 4000 // some drivers allow only 4,096 allocations
	stagingBytes = 2 * tensor.MaxData
	scratchBytes = 16 << 20 // small enough for the cache of many cards

	// Two tasks leave room for the self-test, which runs while they have their tensors.
	taskBuffers = 1900
	spareBytes  = 16 << 20
)

// buffer is one allocation.
type buffer struct {
	handle, memory handle
	address, size  uint64
	mapped         []byte // nil unless it is in the host's memory
	written, read  int    // the last steps that did so
}

// place is an offset in a buffer. The zero value is none.
type place struct {
	*buffer
	offset uint64
}

func (b *buffer) at(offset int) place { return place{b, uint64(offset)} }

// ring has scratch buffers that are used in turns, so that neighbouring products need not wait for each other.
type ring struct {
	buffers [3]*buffer
	turn    int
}

func (r *ring) next() *buffer {
	r.turn++
	return r.buffers[r.turn%len(r.buffers)]
}

func (c *Card) createScratch() error {
	c.tables = map[table]place{}
	c.outbox = c.allocate(stagingBytes, true)
	c.inbox = c.allocate(tensor.MaxData, true)
	c.received = c.allocate(stagingBytes, false)
	for i := range c.planes.buffers {
		c.planes.buffers[i] = c.allocate(scratchBytes, false)
		c.expanded.buffers[i] = c.allocate(scratchBytes, false)
	}
	return c.finish()
}

// allocate returns a buffer with any contents. After a failure, it returns one that must only be released.
func (c *Card) allocate(bytes uint64, onHost bool) *buffer {
	b := &buffer{size: (bytes + 31) &^ 15} // shaders may read a word too many
	for source, w := range c.kept {
		if w.users == 0 && (b.size > c.free || c.count >= maxBuffers) {
			c.forget(source)
		}
	}
	if b.size > c.free || c.count >= maxBuffers {
		c.fail(ErrFull)
		return &buffer{}
	}
	c.free -= b.size
	c.count++
	c.fail(c.bind(b, onHost))
	return b
}

func (c *Card) bind(b *buffer, onHost bool) error {
	info := bufferCreateInfo{header: header{kind: isBufferCreateInfo}, size: b.size, usage: usageTransfer | usageStorage | usageAddress}
	if err := c.vk.CreateBuffer(c.device, &info, 0, &b.handle).to("create a buffer"); err != nil {
		return err
	}
	var needs memoryRequirements
	c.vk.GetBufferMemoryRequirements(c.device, b.handle, &needs)
	index, err := c.memoryType(needs.typeBits, onHost)
	if err != nil {
		return err
	}
	flags := memoryAllocateFlagsInfo{header: header{kind: isMemoryAllocateFlagsInfo}, flags: allocateAddress}
	allocation := memoryAllocateInfo{header{isMemoryAllocateInfo, unsafe.Pointer(&flags)}, needs.size, index}
	if err := c.vk.AllocateMemory(c.device, &allocation, 0, &b.memory).to("allocate memory"); err != nil {
		b.memory = 0
		return err
	}
	if err := c.vk.BindBufferMemory(c.device, b.handle, b.memory, 0).to("bind memory"); err != nil {
		return err
	}
	b.address = c.vk.GetBufferDeviceAddress(c.device, &bufferDeviceAddressInfo{header{kind: isBufferDeviceAddressInfo}, b.handle})
	if !onHost {
		return nil
	}
	var first *byte
	if err := c.vk.MapMemory(c.device, b.memory, 0, b.size, 0, &first).to("map memory"); err != nil {
		return err
	}
	b.mapped = unsafe.Slice(first, b.size)
	return nil
}

// memoryType returns the first of the allowed types that is suitable. Drivers list the faster ones first.
func (c *Card) memoryType(allowed uint32, onHost bool) (uint32, error) {
	const visible = memoryHostVisible | memoryHostCoherent
	wishes := []uint32{memoryDeviceLocal}
	if onHost {
		wishes = []uint32{visible | memoryHostCached, visible} // reading uncached memory is slow
	}
	for _, flags := range wishes {
		for i := range c.memoryTypes.typeCount {
			if allowed>>i&1 == 1 && c.memoryTypes.types[i].flags&flags == flags {
				return i, nil
			}
		}
	}
	return 0, errors.New("it has no suitable type of memory")
}

// release frees a buffer that no queued command uses.
func (c *Card) release(b *buffer) {
	c.vk.DestroyBuffer(c.device, b.handle, 0)
	c.vk.FreeMemory(c.device, b.memory, 0)
	c.free += b.size
	c.count -= int(min(b.size, 1))
}

// stage returns room for up to tensor.MaxData bytes, and where the commands that are added next will find them.
func (c *Card) stage(bytes int) ([]byte, place) {
	if c.staged+bytes > stagingBytes {
		c.drain()
	}
	start := c.staged
	c.staged += (bytes + 15) &^ 15
	return c.outbox.mapped[start:][:bytes], c.received.at(start)
}

// table names some of a list's data, which all layers of a model share.
type table struct {
	offset uint64
	words  int
}

// stageTable stages some of a list's data, unless that has been done.
func (c *Card) stageTable(l tensor.List, t table) place {
	at, known := c.tables[t]
	if !known {
		at = c.stageWords(l.Data[t.offset:][:t.words])
		c.tables[t] = at
	}
	return at
}

func (c *Card) stageWords(words []uint32) place {
	room, at := c.stage(4 * len(words))
	_, bytes := tensor.List{Data: words}.Bytes()
	copy(room, bytes)
	return at
}

func (c *Card) sendStaged(commands handle) {
	if c.sent == c.staged {
		return
	}
	c.vk.CmdCopyBuffer(commands, c.outbox.handle, c.received.handle, 1, &bufferCopy{uint64(c.sent), uint64(c.sent), uint64(c.staged - c.sent)})
	c.barrier(commands, 0)
	c.sent = c.staged
}
