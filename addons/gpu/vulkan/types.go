//go:build (linux || windows) && (amd64 || arm64)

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
		apiVersion   uint32
		_            [3]uint32
		deviceType   uint32
		name         [256]byte
		_            [236]byte
		sharedMemory uint32
		_            [308]byte
	}
	physicalDeviceDriverProperties struct {
		header
		_          uint32
		name, info [256]byte
		_          uint32
	}
	physicalDeviceFloatControlsProperties struct {
		header
		_             [12]uint32
		roundsNearest uint32 // in 32 bits
		_             [4]uint32
	}
	physicalDeviceSubgroupProperties struct {
		header
		size, _, operations, _ uint32
	}
	physicalDeviceMemoryProperties struct {
		typeCount uint32
		types     [32]struct{ flags, heap uint32 }
		_         uint32
		heaps     [16]struct{ size, _ uint64 }
	}
	extensionProperties struct {
		name [256]byte
		_    uint32
	}
	cooperativeMatrixProperties struct {
		header
		size              [3]uint32 // M, N and K
		types             [4]uint32 // of A, B, C and the result
		saturating, scope uint32
	}
	queueFamilyProperties struct {
		flags uint32
		_     [5]uint32
	}

	physicalDeviceFeatures struct {
		_           [40]uint32
		shaderInt64 uint32
		_           [14]uint32
	}
	physicalDeviceVulkan12Features struct {
		header
		_, _, storageBuffer8BitAccess, _, _, _, _, _, shaderInt8 uint32
		_                                                        [29]uint32
		bufferDeviceAddress, _, _                                uint32
		vulkanMemoryModel, vulkanMemoryModelDeviceScope          uint32
		_                                                        [4]uint32
	}
	physicalDeviceVulkan13Features struct {
		header
		_                                         [7]uint32
		subgroupSizeControl, computeFullSubgroups uint32
		_                                         [4]uint32
		shaderIntegerDotProduct, maintenance4     uint32
	}
	physicalDeviceCooperativeMatrixFeatures struct {
		header
		cooperativeMatrix, _ uint32
	}
	deviceQueueCreateInfo struct {
		header
		_, family, count uint32
		priorities       *float32
	}
	deviceCreateInfo struct {
		header
		_, queueCount  uint32
		queues         *deviceQueueCreateInfo
		_              [2]uintptr
		extensionCount uint32
		extensions     **byte
		features       *physicalDeviceFeatures
	}

	bufferCreateInfo struct {
		header
		_        uint32
		size     uint64
		usage, _ uint32
		_        [2]uintptr
	}
	bufferDeviceAddressInfo struct {
		header
		buffer handle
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
	memoryAllocateFlagsInfo struct {
		header
		flags, _ uint32
	}
	bufferCopy    struct{ from, to, size uint64 }
	memoryBarrier struct {
		header
		sourceAccess, destinationAccess uint32
	}

	pushConstantRange        struct{ stages, _, size uint32 }
	pipelineLayoutCreateInfo struct {
		header
		_          [2]uintptr
		rangeCount uint32
		ranges     *pushConstantRange
	}
	shaderModuleCreateInfo struct {
		header
		_    uint32
		size uintptr
		code *byte
	}
	specializationMapEntry struct {
		id, offset uint32
		size       uintptr
	}
	specializationInfo struct {
		count   uint32
		entries *specializationMapEntry
		size    uintptr
		data    *uint32
	}
	requiredSubgroupSizeCreateInfo struct {
		header
		size uint32
	}
	pipelineShaderStageCreateInfo struct {
		header
		flags, stage uint32
		module       handle
		name         *byte
		constants    *specializationInfo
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
	fenceCreateInfo struct {
		header
		flags uint32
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
	isApplicationInfo                         = 0
	isInstanceCreateInfo                      = 1
	isDeviceQueueCreateInfo                   = 2
	isDeviceCreateInfo                        = 3
	isSubmitInfo                              = 4
	isMemoryAllocateInfo                      = 5
	isFenceCreateInfo                         = 8
	isBufferCreateInfo                        = 12
	isShaderModuleCreateInfo                  = 16
	isPipelineShaderStageCreateInfo           = 18
	isComputePipelineCreateInfo               = 29
	isPipelineLayoutCreateInfo                = 30
	isCommandPoolCreateInfo                   = 39
	isCommandBufferAllocateInfo               = 40
	isCommandBufferBeginInfo                  = 42
	isMemoryBarrier                           = 46
	isPhysicalDeviceVulkan12Features          = 51
	isPhysicalDeviceVulkan13Features          = 53
	isPhysicalDeviceProperties2               = 1000059001
	isMemoryAllocateFlagsInfo                 = 1000060000
	isPhysicalDeviceSubgroupProperties        = 1000094000
	isPhysicalDeviceDriverProperties          = 1000196000
	isPhysicalDeviceFloatControlsProperties   = 1000197000
	isRequiredSubgroupSizeCreateInfo          = 1000225001
	isBufferDeviceAddressInfo                 = 1000244001
	isPhysicalDeviceCooperativeMatrixFeatures = 1000506000
	isCooperativeMatrixProperties             = 1000506001
)

// Other constants of the header.
const (
	version13 = 1<<22 | 3<<12

	deviceIntegrated, deviceCPU                  = 1, 4
	subgroupArithmetic, subgroupShuffle          = 0x4, 0x10
	componentInt8, componentInt32, scopeSubgroup = 3, 5, 3
	queueGraphics, queueCompute                  = 0x1, 0x2
	memoryDeviceLocal, memoryHostVisible         = 0x1, 0x2
	memoryHostCoherent, memoryHostCached         = 0x4, 0x8
	usageTransfer, usageStorage, usageAddress    = 0x1 | 0x2, 0x20, 0x20000
	allocateAddress, fullSubgroups               = 0x2, 0x2
	stageComputeShader, stageTransfer, stageHost = 0x800, 0x1000, 0x4000
	accessRead, accessWrite                      = 0x8000, 0x10000
	shaderCompute, bindCompute                   = 0x20, 1
	poolResetsBuffers, commandsSubmittedOnce     = 0x2, 0x1
	fenceSignaled                                = 0x1

	timeout                                         = 2
	errorOutOfHostMemory, errorOutOfDeviceMemory    = -1, -2
	errorInitializationFailed, errorDeviceLost      = -3, -4
	errorFeatureNotPresent, errorIncompatibleDriver = -8, -9
)

// functions are those of the loader that are needed. An allocator or a cache is always 0.
type functions struct {
	CreateInstance                         func(info *instanceCreateInfo, allocator uintptr, instance *handle) result
	GetInstanceProcAddr                    func(instance handle, name string) uintptr
	EnumeratePhysicalDevices               func(instance handle, count *uint32, devices *handle) result
	EnumerateDeviceExtensionProperties     func(device handle, layer uintptr, count *uint32, extensions *extensionProperties) result
	GetPhysicalDeviceProperties2           func(device handle, properties *physicalDeviceProperties2)
	GetPhysicalDeviceMemoryProperties      func(device handle, properties *physicalDeviceMemoryProperties)
	GetPhysicalDeviceQueueFamilyProperties func(device handle, count *uint32, families *queueFamilyProperties)
	CreateDevice                           func(physical handle, info *deviceCreateInfo, allocator uintptr, device *handle) result
	GetDeviceQueue                         func(device handle, family, index uint32, queue *handle)

	CreateBuffer                func(device handle, info *bufferCreateInfo, allocator uintptr, buffer *handle) result
	DestroyBuffer               func(device, buffer handle, allocator uintptr)
	GetBufferMemoryRequirements func(device, buffer handle, requirements *memoryRequirements)
	GetBufferDeviceAddress      func(device handle, info *bufferDeviceAddressInfo) uint64
	AllocateMemory              func(device handle, info *memoryAllocateInfo, allocator uintptr, memory *handle) result
	FreeMemory                  func(device, memory handle, allocator uintptr)
	BindBufferMemory            func(device, buffer, memory handle, offset uint64) result
	MapMemory                   func(device, memory handle, offset, size uint64, flags uint32, data **byte) result

	CreatePipelineLayout   func(device handle, info *pipelineLayoutCreateInfo, allocator uintptr, layout *handle) result
	CreateShaderModule     func(device handle, info *shaderModuleCreateInfo, allocator uintptr, module *handle) result
	DestroyShaderModule    func(device, module handle, allocator uintptr)
	CreateComputePipelines func(device, cache handle, count uint32, infos *computePipelineCreateInfo, allocator uintptr, pipelines *handle) result

	CreateCommandPool      func(device handle, info *commandPoolCreateInfo, allocator uintptr, pool *handle) result
	AllocateCommandBuffers func(device handle, info *commandBufferAllocateInfo, commands *handle) result
	BeginCommandBuffer     func(commands handle, info *commandBufferBeginInfo) result
	CmdCopyBuffer          func(commands, from, to handle, count uint32, regions *bufferCopy)
	CmdFillBuffer          func(commands, buffer handle, offset, size uint64, word uint32)
	CmdPipelineBarrier     func(commands handle, source, destination, flags, count uint32, barriers *memoryBarrier, bufferCount, buffers, imageCount, images uintptr)
	CmdBindPipeline        func(commands handle, point uint32, pipeline handle)
	CmdPushConstants       func(commands, layout handle, stages, offset, size uint32, values *arguments)
	CmdDispatch            func(commands handle, x, y, z uint32)
	EndCommandBuffer       func(commands handle) result
	QueueSubmit            func(queue handle, count uint32, submits *submitInfo, fence handle) result

	CreateFence   func(device handle, info *fenceCreateInfo, allocator uintptr, fence *handle) result
	ResetFences   func(device handle, count uint32, fences *handle) result
	WaitForFences func(device handle, count uint32, fences *handle, all uint32, nanoseconds uint64) result
}
