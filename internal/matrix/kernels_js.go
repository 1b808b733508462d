package matrix

import (
	_ "embed"
	"fmt"
	"sync"
	"syscall/js"
	"unsafe"
)

//go:embed browser/matmul.wasm
var module []byte

// products are the functions of that module, laid out over Go's own memory. Whoever starts Go names that goMemory.
var products = sync.OnceValue(func() js.Value {
	engine, code := js.Global().Get("WebAssembly"), js.Global().Get("Uint8Array").New(len(module))
	js.CopyBytesToJS(code, module)
	imports := map[string]any{"env": map[string]any{"memory": js.Global().Get("goMemory")}}
	return engine.Get("Instance").New(engine.Get("Module").New(code), imports).Get("exports")
})

// Go compiles no vectors for WebAssembly, so these are written in C.
func vectorKernels() []Kernels { return []Kernels{{Name: "simd128", whole: multiplyWhole}} }

func multiplyWhole(p Product) {
	at := func(m Matrix) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(m.Bytes))) }
	if refused := products().Call("matmul_"+p.Type.String(), p.M, p.N, p.K, at(p.A), p.A.Stride, at(p.B), p.B.Stride, at(p.C), p.C.Stride).Int(); refused != 0 {
		panic(fmt.Sprint("a matrix product failed with error ", refused))
	}
}
