package matrix

import "golang.org/x/sys/cpu"

var (
	i8DotProduct = kernel{4, 16, 4, tileI8DotProduct, copyRow, packQuads, nil}
	i8NEON       = kernel{4, 16, 1, tileI8NEON, copyRow, copyPanel[[16]byte], nil}
	f32NEON      = kernel{4, 16, 1, tileF32NEON, copyRow, copyPanel[[64]byte], nil}
	f64NEON      = kernel{4, 8, 1, tileF64NEON, copyRow, copyPanel[[64]byte], nil}
)

func vectorKernels() (list []Kernels) {
	if cpu.ARM64.HasASIMDDP {
		list = append(list, Kernels{Name: "neon-dotprod", of: [...]*kernel{&i8DotProduct, &f32NEON, &f64NEON}})
	}
	return append(list, Kernels{Name: "neon", of: [...]*kernel{&i8NEON, &f32NEON, &f64NEON}})
}

//go:noescape
func packQuads(steps int, panel, b *byte, stride int)

//go:noescape
func tileI8DotProduct(steps int, strip, panel, c *byte, stride int, ahead *byte)

//go:noescape
func tileI8NEON(steps int, strip, panel, c *byte, stride int, ahead *byte)

//go:noescape
func tileF32NEON(steps int, strip, panel, c *byte, stride int, ahead *byte)

//go:noescape
func tileF64NEON(steps int, strip, panel, c *byte, stride int, ahead *byte)
