//go:build linux && (amd64 || arm64)

// Package cuda computes blocks on NVIDIA's cards, through the library that comes with their driver.
//
// NVIDIA's Vulkan does not promise to keep subnormals. PTX does: mul.rn and add.rn round to nearest, are never fused,
// and flush only with .ftz. The package starts no goroutine, and frees nothing: a device lasts as long as its process.
package cuda

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/addons/gpu/driver"
	"github.com/sheafgrid/sheaf/addons/gpu/library"
	"github.com/sheafgrid/sheaf/internal/matrix"
)

// kernels are what kernels.sh makes of matmul.cu. The driver compiles them for its card.
//
//go:embed matmul.ptx
var kernels string

// The threads of a block, as matmul.cu has them.
const threadsWide, threadsHigh = 16, 8

// What cuda.h has.
type (
	result  int32
	handle  uintptr // of a context, a module, a function or a stream
	address uint64  // in the card's memory

	functions struct {
		Init              func(flags uint32) result
		DriverGetVersion  func(version *int32) result
		GetErrorString    func(r result, text **byte) result
		DeviceGetCount    func(count *int32) result
		DeviceGet         func(device *int32, index int32) result
		DeviceGetName     func(name *byte, size, device int32) result
		CtxCreate         func(context *handle, flags uint32, device int32) result `suffix:"_v2"`
		CtxSynchronize    func() result
		ModuleLoadData    func(module *handle, image string) result
		ModuleGetFunction func(function *handle, module handle, name string) result
		MemAlloc          func(memory *address, size uintptr) result        `suffix:"_v2"`
		MemcpyHtoD        func(to address, from *byte, size uintptr) result `suffix:"_v2"`
		MemcpyDtoH        func(to *byte, from address, size uintptr) result `suffix:"_v2"`

		// Sizes are uint32 in C. Here they are words, as some lie on the stack, where each takes one.
		LaunchKernel func(function handle, gridX, gridY, gridZ, blockX, blockY, blockZ, shared uintptr, stream handle, arguments *unsafe.Pointer, extra uintptr) result
	}
)

const (
	errorStubLibrary, errorNoDevice = 34, 100
	errorUnknown                    = 999
	contextBlockingSync             = 4 // a thread that waits for the card sleeps, and does not spin
)

// API is the machine's CUDA. Cards must be called before Open.
type API struct {
	cu      functions
	devices []int32
}

// Cards lists NVIDIA's cards.
func (a *API) Cards() (cards []gpu.Card, err error) {
	if err := library.Bind("libcuda.so.1", "cu", &a.cu); errors.Is(err, library.ErrMissing) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	r := a.cu.Init(0)
	if r == errorNoDevice || r == errorStubLibrary {
		return nil, nil
	}
	if r == errorUnknown { // the library would run the setuid nvidia-modprobe itself, which the helper's sandbox forbids
		return nil, errors.New("CUDA did not start (error 999), probably because /dev/nvidia-uvm is missing; run: nvidia-modprobe -c 0 -u")
	}
	var count, version int32
	if err := a.check("list the GPUs", r, a.cu.DeviceGetCount(&count), a.cu.DriverGetVersion(&version)); err != nil {
		return nil, err
	}
	a.devices = make([]int32, count)
	for i := range a.devices {
		var name [256]byte
		if err := a.check("find a GPU", a.cu.DeviceGet(&a.devices[i], int32(i))); err != nil {
			return nil, err
		}
		if err := a.check("get a GPU's name", a.cu.DeviceGetName(&name[0], int32(len(name)), a.devices[i])); err != nil {
			return nil, err
		}
		cards = append(cards, gpu.Card{Name: unix.ByteSliceToString(name[:]), Driver: fmt.Sprintf("CUDA %d.%d", version/1000, version%1000/10)})
	}
	return cards, nil
}

// check is the first error of some calls that were to do something.
func (a *API) check(do string, results ...result) error {
	r := cmp.Or(results...)
	if r == 0 {
		return nil
	}
	var text *byte
	if a.cu.GetErrorString(r, &text) != 0 {
		return fmt.Errorf("the CUDA driver could not %s: error %d", do, r)
	}
	return fmt.Errorf("the CUDA driver could not %s: %s", do, unix.BytePtrToString(text))
}

// device is an open card. Its memory is laid out like the shared one.
type device struct {
	*API
	module  handle
	memory  address
	kernels [len(matrix.Types)]handle
}

// Open opens one of Cards, for this thread.
func (a *API) Open(index int) (driver.Device, error) {
	d := &device{API: a}
	if err := a.check("open the GPU", a.cu.CtxCreate(new(handle), contextBlockingSync, a.devices[index])); err != nil {
		return nil, err
	}
	if err := a.check("compile the kernels", a.cu.ModuleLoadData(&d.module, kernels)); err != nil {
		return nil, err
	}
	return d, a.check("allocate memory", a.cu.MemAlloc(&d.memory, gpu.MemorySize))
}

// Prepare finds a type's kernel.
func (d *device) Prepare(t matrix.Type) error {
	return d.check("find the kernel", d.cu.ModuleGetFunction(&d.kernels[t], d.module, "matmul_"+t.String()))
}

// Multiply computes a block in one launch.
func (d *device) Multiply(p matrix.Product) error {
	a, b, c := d.memory, d.memory+gpu.PartSize, d.memory+2*gpu.PartSize
	send := func(to address, m matrix.Matrix) result {
		return d.cu.MemcpyHtoD(to, &m.Bytes[0], uintptr(len(m.Bytes)))
	}
	sent := cmp.Or(send(a, p.A), send(b, p.B))
	if p.Type != matrix.Int8 {
		sent = cmp.Or(sent, send(c, p.C))
	}
	if err := d.check("copy data to the GPU", sent); err != nil {
		return err
	}
	n, k := uint32(p.N), uint32(p.K)
	arguments := []unsafe.Pointer{unsafe.Pointer(&a), unsafe.Pointer(&b), unsafe.Pointer(&c), unsafe.Pointer(&n), unsafe.Pointer(&k)}
	launched := d.cu.LaunchKernel(d.kernels[p.Type], uintptr(p.N/gpu.Tile), uintptr(p.M/gpu.Tile), 1, threadsWide, threadsHigh, 1, 0, 0, &arguments[0], 0)
	if err := d.check("compute a matrix product", launched, d.cu.CtxSynchronize()); err != nil {
		return err
	}
	return d.check("copy data from the GPU", d.cu.MemcpyDtoH(&p.C.Bytes[0], c, uintptr(len(p.C.Bytes))))
}
