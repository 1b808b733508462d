//go:build linux && (amd64 || arm64)

package vulkan

import (
	"errors"
	"slices"
	"unsafe"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/internal/matrix"
)

// device is an open card. Its buffers are laid out like the shared memory.
type device struct {
	vk        *functions
	card      card
	tryFloats bool

	handle, queue, commands handle

	mapped  []byte // the bytes of staging
	staging handle // what the processor writes and reads
	storage handle // what the kernels do: the card's own memory, or staging itself

	set, layout handle
	pipelines   [len(matrix.Types)]handle
}

// open makes the logical device, with one queue and one buffer of commands.
func (d *device) open() error {
	family, err := d.queueFamily()
	if err != nil {
		return err
	}
	var features physicalDeviceFeatures
	if d.card.hasFloat64 {
		features.shaderFloat64 = 1
	}
	lowest := float32(0)
	queue := deviceQueueCreateInfo{header: header{kind: isDeviceQueueCreateInfo}, family: family, count: 1, priorities: &lowest}
	info := deviceCreateInfo{header: header{kind: isDeviceCreateInfo}, queueCount: 1, queues: &queue, features: &features}
	if err := d.vk.CreateDevice(d.card.handle, &info, 0, &d.handle).to("open the GPU"); err != nil {
		return err
	}
	d.vk.GetDeviceQueue(d.handle, family, 0, &d.queue)

	pool := commandPoolCreateInfo{header{kind: isCommandPoolCreateInfo}, poolResetsBuffers, family}
	commands := commandBufferAllocateInfo{header: header{kind: isCommandBufferAllocateInfo}, count: 1}
	if err := d.vk.CreateCommandPool(d.handle, &pool, 0, &commands.pool).to("create a command pool"); err != nil {
		return err
	}
	return d.vk.AllocateCommandBuffers(d.handle, &commands, &d.commands).to("allocate a command buffer")
}

// queueFamily prefers a queue that does not draw, so that the desktop need not wait behind a block.
func (d *device) queueFamily() (uint32, error) {
	var families [32]queueFamilyProperties
	count := uint32(len(families))
	d.vk.GetPhysicalDeviceQueueFamilyProperties(d.card.handle, &count, &families[0])
	for _, mask := range []uint32{queueCompute | queueGraphics, queueCompute} {
		if i := slices.IndexFunc(families[:count], func(f queueFamilyProperties) bool { return f.flags&mask == queueCompute }); i >= 0 {
			return uint32(i), nil
		}
	}
	return 0, errors.New("it has no compute queue")
}

func (d *device) makeBuffers() (err error) {
	const visible = memoryHostVisible | memoryHostCoherent
	var memory handle
	if d.staging, memory, err = d.makeBuffer(visible|memoryHostCached, visible); err != nil { // reading uncached memory is slow
		return err
	}
	var first *byte
	if err := d.vk.MapMemory(d.handle, memory, 0, gpu.MemorySize, 0, &first).to("map memory"); err != nil {
		return err
	}
	d.mapped, d.storage = unsafe.Slice(first, gpu.MemorySize), d.staging
	if d.card.ownMemory {
		d.storage, _, err = d.makeBuffer(memoryDeviceLocal)
	}
	return err
}

// makeBuffer takes memory with the first of the wanted sets of properties that the card has.
func (d *device) makeBuffer(wanted ...uint32) (buffer, memory handle, err error) {
	info := bufferCreateInfo{header: header{kind: isBufferCreateInfo}, size: gpu.MemorySize, usage: usageTransfer | usageStorage}
	if err := d.vk.CreateBuffer(d.handle, &info, 0, &buffer).to("create a buffer"); err != nil {
		return 0, 0, err
	}
	var needs memoryRequirements
	var has physicalDeviceMemoryProperties
	d.vk.GetBufferMemoryRequirements(d.handle, buffer, &needs)
	d.vk.GetPhysicalDeviceMemoryProperties(d.card.handle, &has)
	for _, flags := range wanted {
		for i := range has.typeCount {
			if needs.typeBits>>i&1 == 0 || has.types[i].flags&flags != flags {
				continue
			}
			info := memoryAllocateInfo{header{kind: isMemoryAllocateInfo}, needs.size, i}
			if err := d.vk.AllocateMemory(d.handle, &info, 0, &memory).to("allocate memory"); err != nil {
				return 0, 0, err
			}
			return buffer, memory, d.vk.BindBufferMemory(d.handle, buffer, memory, 0).to("bind memory")
		}
	}
	return 0, 0, errors.New("it has no suitable memory type")
}

// shape is the kernels' push constants: n and k.
type shape = [2]uint32

// bindBuffers shows the kernels A, B and C, once for all blocks.
func (d *device) bindBuffers() error {
	const parts = 3
	var bindings [parts]descriptorSetLayoutBinding
	for i := range bindings {
		bindings[i] = descriptorSetLayoutBinding{binding: uint32(i), descriptorType: descriptorStorageBuffer, count: 1, stages: shaderCompute}
	}
	var setLayout handle
	setInfo := descriptorSetLayoutCreateInfo{header: header{kind: isDescriptorSetLayoutCreateInfo}, count: parts, bindings: &bindings[0]}
	if err := d.vk.CreateDescriptorSetLayout(d.handle, &setInfo, 0, &setLayout).to("create a descriptor set layout"); err != nil {
		return err
	}
	pool := descriptorPoolCreateInfo{
		header: header{kind: isDescriptorPoolCreateInfo}, maxSets: 1, sizeCount: 1, sizes: &descriptorPoolSize{descriptorStorageBuffer, parts},
	}
	set := descriptorSetAllocateInfo{header: header{kind: isDescriptorSetAllocateInfo}, count: 1, layouts: &setLayout}
	if err := d.vk.CreateDescriptorPool(d.handle, &pool, 0, &set.pool).to("create a descriptor pool"); err != nil {
		return err
	}
	if err := d.vk.AllocateDescriptorSets(d.handle, &set, &d.set).to("allocate a descriptor set"); err != nil {
		return err
	}
	for i := range uint32(parts) {
		d.vk.UpdateDescriptorSets(d.handle, 1, &writeDescriptorSet{
			header: header{kind: isWriteDescriptorSet}, set: d.set, binding: i, count: 1, descriptorType: descriptorStorageBuffer,
			buffers: &descriptorBufferInfo{d.storage, uint64(i) * gpu.PartSize, gpu.PartSize},
		}, 0, 0)
	}
	layout := pipelineLayoutCreateInfo{
		header: header{kind: isPipelineLayoutCreateInfo}, setCount: 1, sets: &setLayout,
		rangeCount: 1, ranges: &pushConstantRange{stages: shaderCompute, size: uint32(unsafe.Sizeof(shape{}))},
	}
	return d.vk.CreatePipelineLayout(d.handle, &layout, 0, &d.layout).to("create a pipeline layout")
}

// Prepare compiles a type's kernel.
func (d *device) Prepare(t matrix.Type) error {
	if err := d.card.refusal(t, d.tryFloats); err != nil {
		return err
	}
	code := kernel(t)
	if d.tryFloats {
		code = withoutDenormPreserve(code)
	}
	module := shaderModuleCreateInfo{header: header{kind: isShaderModuleCreateInfo}, size: uintptr(4 * len(code)), code: &code[0]}
	stage := pipelineShaderStageCreateInfo{header: header{kind: isPipelineShaderStageCreateInfo}, stage: shaderCompute, name: unsafe.StringData("main\x00")}
	if err := d.vk.CreateShaderModule(d.handle, &module, 0, &stage.module).to("load the kernel"); err != nil {
		return err
	}
	info := computePipelineCreateInfo{header: header{kind: isComputePipelineCreateInfo}, stage: stage, layout: d.layout}
	return d.vk.CreateComputePipelines(d.handle, 0, 1, &info, 0, &d.pipelines[t]).to("compile the kernel")
}

// Multiply computes a block in one submission.
func (d *device) Multiply(p matrix.Product) error {
	parts := [][]byte{p.A.Bytes, p.B.Bytes, p.C.Bytes}
	regions := make([]bufferCopy, len(parts))
	for i, part := range parts {
		regions[i] = bufferCopy{uint64(i) * gpu.PartSize, uint64(i) * gpu.PartSize, uint64(len(part))}
	}
	inputs, output := regions, regions[2]
	if p.Type == matrix.Int8 {
		inputs = regions[:2]
	}
	for i, r := range inputs {
		copy(d.mapped[r.to:], parts[i])
	}
	if err := d.record(p, inputs, output); err != nil {
		return err
	}
	submit := submitInfo{header: header{kind: isSubmitInfo}, count: 1, commands: &d.commands}
	if err := d.vk.QueueSubmit(d.queue, 1, &submit, 0).to("start a matrix product"); err != nil {
		return err
	}
	if err := d.vk.QueueWaitIdle(d.queue).to("finish a matrix product"); err != nil {
		return err
	}
	copy(p.C.Bytes, d.mapped[output.from:])
	return nil
}

// record writes the commands for a block.
func (d *device) record(p matrix.Product, inputs []bufferCopy, output bufferCopy) error {
	begin := commandBufferBeginInfo{header: header{kind: isCommandBufferBeginInfo}, flags: commandsSubmittedOnce}
	if err := d.vk.BeginCommandBuffer(d.commands, &begin).to("begin recording commands"); err != nil {
		return err
	}
	if d.card.ownMemory {
		d.vk.CmdCopyBuffer(d.commands, d.staging, d.storage, uint32(len(inputs)), &inputs[0])
		d.barrier(stageTransfer, accessTransferWrite, stageComputeShader, accessShaderRead|accessShaderWrite)
	}
	d.vk.CmdBindPipeline(d.commands, bindCompute, d.pipelines[p.Type])
	d.vk.CmdBindDescriptorSets(d.commands, bindCompute, d.layout, 0, 1, &d.set, 0, 0)
	d.vk.CmdPushConstants(d.commands, d.layout, shaderCompute, 0, uint32(unsafe.Sizeof(shape{})), &shape{uint32(p.N), uint32(p.K)})
	d.vk.CmdDispatch(d.commands, uint32(p.N/gpu.Tile), uint32(p.M/gpu.Tile), 1)
	if d.card.ownMemory {
		d.barrier(stageComputeShader, accessShaderWrite, stageTransfer, accessTransferRead)
		d.vk.CmdCopyBuffer(d.commands, d.storage, d.staging, 1, &output)
		d.barrier(stageTransfer, accessTransferWrite, stageHost, accessHostRead)
	} else {
		d.barrier(stageComputeShader, accessShaderWrite, stageHost, accessHostRead)
	}
	return d.vk.EndCommandBuffer(d.commands).to("finish recording commands")
}

// barrier lets a later stage see what an earlier one wrote.
func (d *device) barrier(earlier, wrote, later, accesses uint32) {
	d.vk.CmdPipelineBarrier(d.commands, earlier, later, 0, 1, &memoryBarrier{header{kind: isMemoryBarrier}, wrote, accesses}, 0, 0, 0, 0)
}
