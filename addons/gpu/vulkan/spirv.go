//go:build linux && (amd64 || arm64)

package vulkan

import (
	"embed"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/sheafgrid/sheaf/internal/matrix"
)

// kernels are what kernels.sh makes of matmul.comp.
//
//go:embed *.spv
var kernels embed.FS

// kernel is a type's SPIR-V.
func kernel(t matrix.Type) []uint32 {
	b, _ := kernels.ReadFile("matmul_" + t.String() + ".spv") // each type has one
	words := make([]uint32, len(b)/4)
	_, _ = binary.Decode(b, binary.LittleEndian, words) // they fit
	return words
}

// Numbers of the SPIR-V specification.
const (
	headerWords              = 5
	opExecutionMode          = 16
	opCapability             = 17
	modeDenormPreserve       = 4459
	capabilityDenormPreserve = 4464
)

// instructions yields each opcode with its instruction's words, of which the first holds the opcode and the length.
func instructions(code []uint32) iter.Seq2[uint16, []uint32] {
	return func(yield func(uint16, []uint32) bool) {
		for rest := code[headerWords:]; len(rest) > 0; rest = rest[rest[0]>>16:] {
			if !yield(uint16(rest[0]), rest[:rest[0]>>16]) {
				return
			}
		}
	}
}

// withoutDenormPreserve is a kernel that does not ask for subnormals: a driver may refuse what it does not promise.
func withoutDenormPreserve(code []uint32) []uint32 {
	kept := slices.Clone(code[:headerWords])
	for op, words := range instructions(code) {
		if asks := op == opCapability && words[1] == capabilityDenormPreserve || op == opExecutionMode && words[2] == modeDenormPreserve; !asks {
			kept = append(kept, words...)
		}
	}
	return kept
}
