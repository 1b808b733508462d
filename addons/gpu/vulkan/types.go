//go:build linux && (amd64 || arm64)

package vulkan

import "unsafe"

// The structures of vulkan_core.h that are needed, under their names there and as C lays them out. Fields that stay zero
// have no name. The validation layers check them in tests.
type (
	handle uintptr // of any object

	// header begins most structures: their VkStructureType, and the next one of a chain.
	header struct {
		kind uint32
		next unsafe.Pointer
	}

	applicationInfo struct {
		header
		_          [3]uintptr
		_          uint32
		apiVersion uint32
	}
	instanceCreateInfo struct {
		header
		_           uint32
		application *applicationInfo
		_           [4]uintptr
	}
	physicalDeviceProperties2 struct {
		header
		apiVersion uint32
		_          [3]uint32
		deviceType uint32
		name       [256]byte
		_          [548]byte
	}
	physicalDeviceDriverProperties struct {
		header
		_          uint32
		name, info [256]byte
		_          uint32
	}
	physicalDeviceFloatControlsProperties struct {
		header
		_                                  [2]uint32
		signedZeroInfNanPreserve           widths
		denormPreserve, _, roundingModeRTE widths
		_                                  widths
	}
	widths                 struct{ _, float32, float64 uint32 }
	physicalDeviceFeatures struct {
		_             [39]uint32
		shaderFloat64 uint32
		_             [15]uint32
	}
	physicalDeviceMemoryProperties struct {
		typeCount uint32
		types     [32]struct{ flags, _ uint32 }
		_         uint32
		_         [16][2]uint64
	}
	queueFamilyProperties struct {
		flags uint32
		_     [5]uint32
	}
	deviceQueueCreateInfo struct {
		header
		_, family, count uint32
		priorities       *float32
	}
	deviceCreateInfo struct {
		header
		_, queueCount uint32
		queues        *deviceQueueCreateInfo
		_             [4]uintptr
		features      *physicalDeviceFeatures
	}

	bufferCreateInfo struct {
		header
		_        uint32
		size     uint64
		usage, _ uint32
		_        [2]uintptr
	}
	memoryRequirements struct {
		size, _  uint64
		typeBits uint32
	}
	memoryAllocateInfo struct {
		header
		size      uint64
		typeIndex uint32
	}
	bufferCopy    struct{ from, to, size uint64 }
	memoryBarrier struct {
		header
		sourceAccess, destinationAccess uint32
	}

	descriptorSetLayoutBinding struct {
		binding, descriptorType, count, stages uint32
		_                                      uintptr
	}
	descriptorSetLayoutCreateInfo struct {
		header
		_, count uint32
		bindings *descriptorSetLayoutBinding
	}
	descriptorPoolSize       struct{ descriptorType, count uint32 }
	descriptorPoolCreateInfo struct {
		header
		_, maxSets, sizeCount uint32
		sizes                 *descriptorPoolSize
	}
	descriptorSetAllocateInfo struct {
		header
		pool    handle
		count   uint32
		layouts *handle
	}
	descriptorBufferInfo struct {
		buffer       handle
		offset, size uint64
	}
	writeDescriptorSet struct {
		header
		set                               handle
		binding, _, count, descriptorType uint32
		_                                 uintptr
		buffers                           *descriptorBufferInfo
		_                                 uintptr
	}

	pushConstantRange        struct{ stages, _, size uint32 }
	pipelineLayoutCreateInfo struct {
		header
		_, setCount uint32
		sets        *handle
		rangeCount  uint32
		ranges      *pushConstantRange
	}
	shaderModuleCreateInfo struct {
		header
		_    uint32
		size uintptr
		code *uint32
	}
	pipelineShaderStageCreateInfo struct {
		header
		_, stage uint32
		module   handle
		name     *byte
		_        uintptr
	}
	computePipelineCreateInfo struct {
		header
		_      uint32
		stage  pipelineShaderStageCreateInfo
		layout handle
		_      [2]uintptr
	}

	commandPoolCreateInfo struct {
		header
		flags, family uint32
	}
	commandBufferAllocateInfo struct {
		header
		pool     handle
		_, count uint32
	}
	commandBufferBeginInfo struct {
		header
		flags uint32
		_     uintptr
	}
	submitInfo struct {
		header
		_        [3]uintptr
		count    uint32
		commands *handle
		_        [2]uintptr
	}
)

// Values of VkStructureType.
const (
	isApplicationInfo                       = 0
	isInstanceCreateInfo                    = 1
	isDeviceQueueCreateInfo                 = 2
	isDeviceCreateInfo                      = 3
	isSubmitInfo                            = 4
	isMemoryAllocateInfo                    = 5
	isBufferCreateInfo                      = 12
	isShaderModuleCreateInfo                = 16
	isPipelineShaderStageCreateInfo         = 18
	isComputePipelineCreateInfo             = 29
	isPipelineLayoutCreateInfo              = 30
	isDescriptorSetLayoutCreateInfo         = 32
	isDescriptorPoolCreateInfo              = 33
	isDescriptorSetAllocateInfo             = 34
	isWriteDescriptorSet                    = 35
	isCommandPoolCreateInfo                 = 39
	isCommandBufferAllocateInfo             = 40
	isCommandBufferBeginInfo                = 42
	isMemoryBarrier                         = 46
	isPhysicalDeviceProperties2             = 1000059001
	isPhysicalDeviceDriverProperties        = 1000196000
	isPhysicalDeviceFloatControlsProperties = 1000197000
)

// Other constants of the header.
const (
	version12 = 1<<22 | 2<<12

	deviceIntegrated, deviceCPU                        = 1, 4
	queueGraphics, queueCompute                        = 0x1, 0x2
	memoryDeviceLocal, memoryHostVisible               = 0x1, 0x2
	memoryHostCoherent, memoryHostCached               = 0x4, 0x8
	usageTransfer, usageStorage                        = 0x1 | 0x2, 0x20
	stageComputeShader, stageTransfer, stageHost       = 0x800, 0x1000, 0x4000
	accessShaderRead, accessShaderWrite                = 0x20, 0x40
	accessTransferRead, accessTransferWrite            = 0x800, 0x1000
	accessHostRead                                     = 0x2000
	descriptorStorageBuffer                            = 7
	shaderCompute, bindCompute                         = 0x20, 1
	poolResetsBuffers, commandsSubmittedOnce           = 0x2, 0x1
	errorInitializationFailed, errorIncompatibleDriver = -3, -9
)

// functions are those of libvulkan that are needed. An allocator, a cache or a fence is always 0.
type functions struct {
	CreateInstance                         func(info *instanceCreateInfo, allocator uintptr, instance *handle) result
	EnumeratePhysicalDevices               func(instance handle, count *uint32, devices *handle) result
	GetPhysicalDeviceProperties2           func(device handle, properties *physicalDeviceProperties2)
	GetPhysicalDeviceFeatures              func(device handle, features *physicalDeviceFeatures)
	GetPhysicalDeviceMemoryProperties      func(device handle, properties *physicalDeviceMemoryProperties)
	GetPhysicalDeviceQueueFamilyProperties func(device handle, count *uint32, families *queueFamilyProperties)
	CreateDevice                           func(physical handle, info *deviceCreateInfo, allocator uintptr, device *handle) result
	GetDeviceQueue                         func(device handle, family, index uint32, queue *handle)

	CreateBuffer                func(device handle, info *bufferCreateInfo, allocator uintptr, buffer *handle) result
	GetBufferMemoryRequirements func(device, buffer handle, requirements *memoryRequirements)
	AllocateMemory              func(device handle, info *memoryAllocateInfo, allocator uintptr, memory *handle) result
	BindBufferMemory            func(device, buffer, memory handle, offset uint64) result
	MapMemory                   func(device, memory handle, offset, size uint64, flags uint32, data **byte) result

	CreateDescriptorSetLayout func(device handle, info *descriptorSetLayoutCreateInfo, allocator uintptr, layout *handle) result
	CreateDescriptorPool      func(device handle, info *descriptorPoolCreateInfo, allocator uintptr, pool *handle) result
	AllocateDescriptorSets    func(device handle, info *descriptorSetAllocateInfo, sets *handle) result
	UpdateDescriptorSets      func(device handle, count uint32, writes *writeDescriptorSet, copyCount uint32, copies uintptr)
	CreatePipelineLayout      func(device handle, info *pipelineLayoutCreateInfo, allocator uintptr, layout *handle) result
	CreateShaderModule        func(device handle, info *shaderModuleCreateInfo, allocator uintptr, module *handle) result
	CreateComputePipelines    func(device, cache handle, count uint32, infos *computePipelineCreateInfo, allocator uintptr, pipelines *handle) result

	CreateCommandPool      func(device handle, info *commandPoolCreateInfo, allocator uintptr, pool *handle) result
	AllocateCommandBuffers func(device handle, info *commandBufferAllocateInfo, commands *handle) result
	BeginCommandBuffer     func(commands handle, info *commandBufferBeginInfo) result
	CmdCopyBuffer          func(commands, from, to handle, count uint32, regions *bufferCopy)
	CmdPipelineBarrier     func(commands handle, source, destination, flags, count uint32, barriers *memoryBarrier, bufferCount, buffers, imageCount, images uintptr)
	CmdBindPipeline        func(commands handle, point uint32, pipeline handle)
	CmdBindDescriptorSets  func(commands handle, point uint32, layout handle, first, count uint32, sets *handle, offsetCount, offsets uintptr)
	CmdPushConstants       func(commands, layout handle, stages, offset, size uint32, values *[2]uint32)
	CmdDispatch            func(commands handle, x, y, z uint32)
	EndCommandBuffer       func(commands handle) result
	QueueSubmit            func(queue handle, count uint32, submits *submitInfo, fence handle) result
	QueueWaitIdle          func(queue handle) result
}
