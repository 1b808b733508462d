package matrix

import "golang.org/x/sys/cpu"

var (
	i8AVX512VNNI = kernel{8, 32, 4, tileI8AVX512, unsignedRow, packQuads, nil}
	i8AVXVNNI    = kernel{3, 32, 4, tileI8AVXVNNI, unsignedRow, packQuads, nil}
	i8AVX2       = kernel{4, 16, 2, tileI8AVX2, widenRow, widenPanel, nil}
	f32AVX512    = kernel{8, 32, 1, tileF32AVX512, copyRow, copyPanel[[128]byte], nil}
	f64AVX512    = kernel{8, 16, 1, tileF64AVX512, copyRow, copyPanel[[128]byte], nil}

	f32AVX2    = kernel{4, 24, 1, tileF32AVX2x24, copyRow, copyPanel[[96]byte], &f32AVX2x16}
	f32AVX2x16 = kernel{4, 16, 1, tileF32AVX2x16, copyRow, copyPanel[[64]byte], &f32AVX2x8}
	f32AVX2x8  = kernel{4, 8, 1, tileF32AVX2x8, copyRow, copyPanel[[32]byte], nil}

	f64AVX2   = kernel{4, 12, 1, tileF64AVX2x12, copyRow, copyPanel[[96]byte], &f64AVX2x8}
	f64AVX2x8 = kernel{4, 8, 1, tileF64AVX2x8, copyRow, copyPanel[[64]byte], &f64AVX2x4}
	f64AVX2x4 = kernel{4, 4, 1, tileF64AVX2x4, copyRow, copyPanel[[32]byte], nil}
)

func vectorKernels() (list []Kernels) {
	if !cpu.X86.HasAVX2 {
		return nil
	}
	switch {
	case cpu.X86.HasAVX512F && cpu.X86.HasAVX512VNNI:
		list = append(list, Kernels{Name: "avx512-vnni", of: [...]*kernel{&i8AVX512VNNI, &f32AVX512, &f64AVX512}})
	case cpu.X86.HasAVX512F:
		list = append(list, Kernels{Name: "avx512", of: [...]*kernel{&i8AVX2, &f32AVX512, &f64AVX512}})
	}
	if cpu.X86.HasAVXVNNI {
		list = append(list, Kernels{Name: "avx-vnni", of: [...]*kernel{&i8AVXVNNI, &f32AVX2, &f64AVX2}})
	}
	return append(list, Kernels{Name: "avx2", of: [...]*kernel{&i8AVX2, &f32AVX2, &f64AVX2}})
}

// unsignedRow adds 128 to each element: VNNI multiplies unsigned bytes by signed ones. The panels of packQuads begin
// with what takes that away again.
func unsignedRow(to, from []byte) {
	whole := len(from) &^ 31
	if whole > 0 {
		flipSigns(&to[0], &from[0], whole)
	}
	for i, x := range from[whole:] {
		to[whole+i] = x ^ 0x80
	}
}

// widenRow makes int16 of int8. AVX2's own product of bytes saturates, and so is not exact.
func widenRow(to, from []byte) {
	whole := len(from) &^ 15
	if whole > 0 {
		widen(&to[0], &from[0], whole)
	}
	wide := to[2*whole:]
	for i, x := range from[whole:] {
		wide[2*i], wide[2*i+1] = x, byte(int8(x)>>7)
	}
	clear(to[2*len(from):][:2]) // the rest of an odd step
	crossRow((len(from)+1)/2, (*[rowSumAt + 4]byte)(to))
}

func widenPanel(steps int, panel, b *byte, stride int) {
	packPairs(steps, panel, b, stride)
	crossPanel(steps, panel)
}

// rowSumAt is where crossRow stores its sum in a strip's row.
const rowSumAt = maxSteps * 8

//go:noescape
func crossRow(steps int, row *[rowSumAt + 4]byte)

//go:noescape
func crossPanel(steps int, panel *byte)

//go:noescape
func flipSigns(to, from *byte, n int)

//go:noescape
func widen(to, from *byte, n int)

//go:noescape
func packQuads(steps int, panel, b *byte, stride int)

//go:noescape
func packPairs(steps int, panel, b *byte, stride int)

//go:noescape
func tileI8AVX512(steps int, strip, panel, c *byte, stride int, ahead *byte)

//go:noescape
func tileI8AVXVNNI(steps int, strip, panel, c *byte, stride int, ahead *byte)

// tileI8AVXVNNITwin is tileI8AVXVNNI in the encoding of AVX-512, for tests on processors that have only that.
//
//go:noescape
func tileI8AVXVNNITwin(steps int, strip, panel, c *byte, stride int, ahead *byte)

//go:noescape
func tileI8AVX2(steps int, strip, panel, c *byte, stride int, ahead *byte)

//go:noescape
func tileF32AVX512(steps int, strip, panel, c *byte, stride int, ahead *byte)

//go:noescape
func tileF64AVX512(steps int, strip, panel, c *byte, stride int, ahead *byte)

//go:noescape
func tileF32AVX2x24(steps int, strip, panel, c *byte, stride int, ahead *byte)

//go:noescape
func tileF32AVX2x16(steps int, strip, panel, c *byte, stride int, ahead *byte)

//go:noescape
func tileF32AVX2x8(steps int, strip, panel, c *byte, stride int, ahead *byte)

//go:noescape
func tileF64AVX2x12(steps int, strip, panel, c *byte, stride int, ahead *byte)

//go:noescape
func tileF64AVX2x8(steps int, strip, panel, c *byte, stride int, ahead *byte)

//go:noescape
func tileF64AVX2x4(steps int, strip, panel, c *byte, stride int, ahead *byte)
