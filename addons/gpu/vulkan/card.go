//go:build (linux || windows) && (amd64 || arm64)

package vulkan

import (
	"embed"
	"errors"
	"unsafe"
)

// Card is an open adapter.
type Card struct {
	Adapter
	device, queue, layout handle
	pipelines             map[kernel]handle

	commands
	memory
	products
}

// Open opens a card, of whose memory it uses at most so many bytes. Call Tune before giving it real work.
func (a Adapter) Open(budget uint64) (*Card, error) {
	if a.Refusal != "" {
		return nil, errors.New(a.Refusal)
	}
	c := &Card{Adapter: a, pipelines: map[kernel]handle{}}
	c.memory = memory{free: budget, kept: map[source]*weights{}}
	c.products = products{few: dotTiles[0], many: dotTiles[0]}
	family, err := c.queueFamily()
	if err != nil {
		return nil, err
	}
	for _, step := range []func(family uint32) error{c.createDevice, c.createCommands} {
		if err := step(family); err != nil {
			return nil, err
		}
	}
	return c, c.createScratch()
}

// queueFamily prefers a queue that does not draw, so that the desktop need not wait behind a task.
func (c *Card) queueFamily() (uint32, error) {
	var families [32]queueFamilyProperties
	count := uint32(len(families))
	c.vk.GetPhysicalDeviceQueueFamilyProperties(c.physical, &count, &families[0])
	for _, mask := range []uint32{queueCompute | queueGraphics, queueCompute} {
		for i := range count {
			if families[i].flags&mask == queueCompute {
				return i, nil
			}
		}
	}
	return 0, errors.New("it has no compute queue")
}

func (c *Card) createDevice(family uint32) error {
	v12 := physicalDeviceVulkan12Features{
		header: header{kind: isPhysicalDeviceVulkan12Features}, storageBuffer8BitAccess: 1, shaderInt8: 1, bufferDeviceAddress: 1,
		vulkanMemoryModel: 1, vulkanMemoryModelDeviceScope: 1,
	}
	v13 := physicalDeviceVulkan13Features{
		header:              header{isPhysicalDeviceVulkan13Features, unsafe.Pointer(&v12)},
		subgroupSizeControl: 1, computeFullSubgroups: 1, shaderIntegerDotProduct: 1, maintenance4: 1,
	}
	lowest := float32(0)
	info := deviceCreateInfo{
		header: header{isDeviceCreateInfo, unsafe.Pointer(&v13)}, features: &physicalDeviceFeatures{shaderInt64: 1},
		queueCount: 1, queues: &deviceQueueCreateInfo{header: header{kind: isDeviceQueueCreateInfo}, family: family, count: 1, priorities: &lowest},
	}
	if c.unit[0] > 0 {
		v12.next = unsafe.Pointer(&physicalDeviceCooperativeMatrixFeatures{header: header{kind: isPhysicalDeviceCooperativeMatrixFeatures}, cooperativeMatrix: 1})
		info.extensionCount = 1
		info.extensions = new(unsafe.StringData(matrixExtension + "\x00"))
	}
	if err := c.vk.CreateDevice(c.physical, &info, 0, &c.device).to("open the GPU"); err != nil {
		return err
	}
	c.vk.GetDeviceQueue(c.device, family, 0, &c.queue)
	layout := pipelineLayoutCreateInfo{
		header: header{kind: isPipelineLayoutCreateInfo}, rangeCount: 1, ranges: &pushConstantRange{stages: shaderCompute, size: argumentBytes},
	}
	return c.vk.CreatePipelineLayout(c.device, &layout, 0, &c.layout).to("create a pipeline layout")
}

//go:embed compiled
var compiled embed.FS

// kernel is a shader with the values of its constants. The first is the number of threads in a work group. Programs can
// choose only among a few hundred kernels.
type kernel struct {
	shader    string
	constants [11]uint32
}

// pipeline compiles a kernel when it is first needed.
func (c *Card) pipeline(k kernel) (handle, error) {
	pipeline, known := c.pipelines[k]
	if known {
		return pipeline, nil
	}
	code, err := compiled.ReadFile("compiled/" + k.shader + ".spv")
	if err != nil {
		return 0, err
	}
	var entries [len(k.constants)]specializationMapEntry
	for i := range uint32(len(entries)) {
		entries[i] = specializationMapEntry{i, 4 * i, 4}
	}
	subgroup := requiredSubgroupSizeCreateInfo{header{kind: isRequiredSubgroupSizeCreateInfo}, c.subgroup}
	stage := pipelineShaderStageCreateInfo{
		header: header{isPipelineShaderStageCreateInfo, unsafe.Pointer(&subgroup)}, flags: fullSubgroups, stage: shaderCompute, name: unsafe.StringData("main\x00"),
		constants: &specializationInfo{uint32(len(entries)), &entries[0], unsafe.Sizeof(k.constants), &new(k.constants)[0]},
	}
	module := shaderModuleCreateInfo{header: header{kind: isShaderModuleCreateInfo}, size: uintptr(len(code)), code: &code[0]}
	if err := c.vk.CreateShaderModule(c.device, &module, 0, &stage.module).to("load a shader"); err != nil {
		return 0, err
	}
	defer c.vk.DestroyShaderModule(c.device, stage.module, 0)
	info := computePipelineCreateInfo{header: header{kind: isComputePipelineCreateInfo}, stage: stage, layout: c.layout}
	if err := c.vk.CreateComputePipelines(c.device, 0, 1, &info, 0, &pipeline).to("compile a shader"); err != nil {
		return 0, err
	}
	c.pipelines[k] = pipeline
	return pipeline, nil
}
