//go:build (linux || windows) && (amd64 || arm64)

// Package vulkan runs lists of tensor operations on the cards of any Vulkan 1.3 driver, with the bits of tensor.CPU.
//
// An Adapter is a card as its driver lists it. Opening one gives a Card, which lasts as long as the process, and keeps
// weights from one Task to the next. The package starts no goroutine, and only one at a time may use a Card or its tasks.
//
// The shaders are in the directory shaders, and addons/gpu/kernels.sh compiles them. They check no bounds, so a
// tensor.Checker must have accepted every list.
package vulkan

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"unsafe"

	"github.com/sheafgrid/sheaf/addons/gpu/library"
)

// Adapter is what a driver says of a card.
type Adapter struct {
	Name, Driver string
	Software     bool   // a CPU plays it, as with lavapipe
	Integrated   bool   // it shares the CPU's memory
	Memory       uint64 // bytes
	Refusal      string // why it cannot be opened, if that is known

	vk           *functions
	physical     handle
	memoryTypes  physicalDeviceMemoryProperties
	subgroup     uint32    // threads
	sharedMemory uint32    // bytes for a work group
	unit         [3]uint32 // the M, N and K of its matrix units, or zeros
}

// Adapters lists the machine's cards. A machine without a driver has none, which is no error.
func Adapters() ([]Adapter, error) {
	vk, loader := new(functions), "libvulkan.so.1"
	if runtime.GOOS == "windows" {
		loader = "vulkan-1.dll"
	}
	err := library.Bind(loader, "vk", vk)
	if errors.Is(err, library.ErrMissing) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var instance handle
	var devices [16]handle
	count := uint32(len(devices))
	application := applicationInfo{header: header{kind: isApplicationInfo}, apiVersion: version13}
	r := vk.CreateInstance(&instanceCreateInfo{header: header{kind: isInstanceCreateInfo}, application: &application}, 0, &instance)
	if r == 0 {
		r = vk.EnumeratePhysicalDevices(instance, &count, &devices[0])
	}
	if r == errorIncompatibleDriver || r == errorInitializationFailed {
		return nil, nil // no driver is installed, or none has a card
	}
	if err := r.to("list the GPUs"); err != nil {
		return nil, err
	}
	adapters := make([]Adapter, count)
	for i := range adapters {
		adapters[i] = Adapter{vk: vk, physical: devices[i]}
		adapters[i].describe(instance)
	}
	return adapters, nil
}

func (a *Adapter) describe(instance handle) {
	properties := physicalDeviceProperties2{header: header{kind: isPhysicalDeviceProperties2}}
	a.vk.GetPhysicalDeviceProperties2(a.physical, &properties)
	a.Name = text(properties.name[:])
	a.Software = properties.deviceType == deviceCPU
	a.Integrated = properties.deviceType == deviceIntegrated
	if properties.apiVersion < version13 {
		a.Refusal = "its driver lacks Vulkan 1.3; install a newer one"
		return
	}
	subgroup := physicalDeviceSubgroupProperties{header: header{kind: isPhysicalDeviceSubgroupProperties}}
	floats := physicalDeviceFloatControlsProperties{header: header{isPhysicalDeviceFloatControlsProperties, unsafe.Pointer(&subgroup)}}
	driver := physicalDeviceDriverProperties{header: header{isPhysicalDeviceDriverProperties, unsafe.Pointer(&floats)}}
	properties.next = unsafe.Pointer(&driver)
	a.vk.GetPhysicalDeviceProperties2(a.physical, &properties)
	a.vk.GetPhysicalDeviceMemoryProperties(a.physical, &a.memoryTypes)

	a.Driver = fmt.Sprintf("Vulkan, %s %s", text(driver.name[:]), text(driver.info[:]))
	a.subgroup = subgroup.size
	a.sharedMemory = properties.sharedMemory
	a.unit = a.matrixUnit(instance)
	for _, t := range a.memoryTypes.types[:a.memoryTypes.typeCount] {
		if t.flags&memoryDeviceLocal != 0 {
			a.Memory = max(a.Memory, a.memoryTypes.heaps[t.heap].size)
		}
	}
	const needed = subgroupArithmetic | subgroupShuffle
	switch {
	case floats.roundsNearest == 0:
		a.Refusal = "its driver does not promise to round to the nearest number"
	case subgroup.size < 8 || subgroup.size > 64 || subgroup.operations&needed != needed:
		a.Refusal = "it lacks subgroups of 8 to 64 threads that can add and shuffle"
	}
}

const matrixExtension = "VK_KHR_cooperative_matrix"

// matrixUnit returns the largest shape in which the card multiplies matrices of bytes.
func (a *Adapter) matrixUnit(instance handle) (unit [3]uint32) {
	extensions := make([]extensionProperties, 1024)
	count := uint32(len(extensions))
	listed := a.vk.EnumerateDeviceExtensionProperties(a.physical, 0, &count, &extensions[0]) >= 0
	address := a.vk.GetInstanceProcAddr(instance, "vkGetPhysicalDeviceCooperativeMatrixPropertiesKHR")
	if !listed || address == 0 || !slices.ContainsFunc(extensions, func(e extensionProperties) bool { return text(e.name[:]) == matrixExtension }) {
		return unit
	}
	var list func(device handle, count *uint32, shapes *cooperativeMatrixProperties) result
	library.BindAddress(&list, address)
	shapes := slices.Repeat([]cooperativeMatrixProperties{{header: header{kind: isCooperativeMatrixProperties}}}, 256)
	count = uint32(len(shapes))
	list(a.physical, &count, &shapes[0]) // after an error, no shape fits
	for _, s := range shapes {
		fits := s.types == [4]uint32{componentInt8, componentInt8, componentInt32, componentInt32} && s.saturating == 0 && s.scope == scopeSubgroup
		if fits && s.size[0]*s.size[1]*s.size[2] > unit[0]*unit[1]*unit[2] {
			unit = s.size
		}
	}
	return unit
}

func text(b []byte) string {
	b, _, _ = bytes.Cut(b, []byte{0})
	return string(b)
}

// ErrFull means that the card has no room for a task's tensors. The card can still be used for other tasks.
var ErrFull = errors.New("there is not enough GPU memory")

// result is a VkResult. Errors are below 0.
type result int32

// to returns the error of a call that was to do something.
func (r result) to(do string) error {
	why := fmt.Errorf("error %d", r)
	switch {
	case r == timeout:
		why = errors.New("the GPU did not respond")
	case r >= 0:
		return nil
	case r == errorOutOfHostMemory || r == errorOutOfDeviceMemory:
		why = ErrFull
	case r == errorDeviceLost:
		why = errors.New("the GPU was reset or removed")
	case r == errorFeatureNotPresent:
		why = errors.New("it lacks integers of 8 or 64 bits")
	}
	return fmt.Errorf("the Vulkan driver could not %s: %w", do, why)
}
