//go:build linux && (amd64 || arm64)

// Package vulkan computes blocks on the cards of any Vulkan 1.2 driver.
//
// It runs int8 on every card, and floats only where the driver promises to round to nearest and to keep subnormals,
// signed zeros, infinities and NaNs. It starts no goroutine, and frees nothing: a device lasts as long as its process.
package vulkan

import (
	"errors"
	"fmt"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/addons/gpu/driver"
	"github.com/sheafgrid/sheaf/addons/gpu/library"
	"github.com/sheafgrid/sheaf/internal/matrix"
)

// API is the machine's Vulkan. Cards must be called before Open.
type API struct {
	// TryFloats lets a card in software compute floats without promising to keep subnormals. The self-test decides.
	TryFloats bool

	vk    functions
	cards []card
}

// card is what a driver says of a physical device.
type card struct {
	gpu.Card
	handle     handle
	ownMemory  bool // it does not share the processor's
	hasFloat64 bool
	floats     physicalDeviceFloatControlsProperties
}

// Cards lists the devices of Vulkan 1.2 and later.
func (a *API) Cards() (cards []gpu.Card, err error) {
	if err := library.Bind("libvulkan.so.1", "vk", &a.vk); errors.Is(err, library.ErrMissing) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var instance handle
	var devices [16]handle
	count := uint32(len(devices))
	application := applicationInfo{header: header{kind: isApplicationInfo}, apiVersion: version12}
	r := a.vk.CreateInstance(&instanceCreateInfo{header: header{kind: isInstanceCreateInfo}, application: &application}, 0, &instance)
	if r == 0 {
		r = a.vk.EnumeratePhysicalDevices(instance, &count, &devices[0])
	}
	if r == errorIncompatibleDriver || r == errorInitializationFailed {
		return nil, nil // no driver is installed, or none has a card
	}
	if err := r.to("list the GPUs"); err != nil {
		return nil, err
	}
	for _, device := range devices[:count] {
		if c, ok := a.describe(device); ok {
			a.cards, cards = append(a.cards, c), append(cards, c.Card)
		}
	}
	return cards, nil
}

func (a *API) describe(device handle) (c card, ok bool) {
	properties := physicalDeviceProperties2{header: header{kind: isPhysicalDeviceProperties2}}
	if a.vk.GetPhysicalDeviceProperties2(device, &properties); properties.apiVersion < version12 {
		return c, false // it would not know the chain that follows
	}
	floats := physicalDeviceFloatControlsProperties{header: header{kind: isPhysicalDeviceFloatControlsProperties}}
	about := physicalDeviceDriverProperties{header: header{isPhysicalDeviceDriverProperties, unsafe.Pointer(&floats)}}
	properties.next = unsafe.Pointer(&about)
	a.vk.GetPhysicalDeviceProperties2(device, &properties)
	var features physicalDeviceFeatures
	a.vk.GetPhysicalDeviceFeatures(device, &features)

	c = card{handle: device, hasFloat64: features.shaderFloat64 != 0, floats: floats}
	c.Name, c.Software = unix.ByteSliceToString(properties.name[:]), properties.deviceType == deviceCPU
	c.Driver = fmt.Sprintf("Vulkan, %s %s", unix.ByteSliceToString(about.name[:]), unix.ByteSliceToString(about.info[:]))
	c.ownMemory = !c.Software && properties.deviceType != deviceIntegrated
	return c, true
}

// Open opens one of Cards.
func (a *API) Open(index int) (driver.Device, error) {
	d := &device{vk: &a.vk, card: a.cards[index], tryFloats: a.TryFloats && a.cards[index].Software}
	for _, step := range []func() error{d.open, d.makeBuffers, d.bindBuffers} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// refusal says why a card cannot compute a type exactly, if so.
func (c *card) refusal(t matrix.Type, tryFloats bool) error {
	if t == matrix.Int8 {
		return nil
	}
	if t == matrix.Float64 && !c.hasFloat64 {
		return errors.New("it does not support 64-bit floats")
	}
	var lacks []string
	need := func(w widths, what string) {
		if t == matrix.Float32 && w.float32 == 0 || t == matrix.Float64 && w.float64 == 0 {
			lacks = append(lacks, what)
		}
	}
	need(c.floats.roundingModeRTE, "round to nearest")
	need(c.floats.signedZeroInfNanPreserve, "preserve signed zeros, infinities and NaNs")
	if !tryFloats {
		need(c.floats.denormPreserve, "preserve subnormal numbers")
	}
	if len(lacks) > 0 {
		return errors.New("its driver is not guaranteed to " + strings.Join(lacks, ", or to "))
	}
	return nil
}

// result is a VkResult. Errors are below 0.
type result int32

// to is the error of a call that was to do something.
func (r result) to(do string) error {
	if r >= 0 {
		return nil
	}
	why, known := map[result]string{-1: "out of system memory", -2: "out of GPU memory", -4: "the GPU was reset or removed"}[r]
	if !known {
		why = fmt.Sprint("error ", int32(r))
	}
	return fmt.Errorf("the Vulkan driver could not %s: %s", do, why)
}
