//go:build linux && (amd64 || arm64)

package cuda

import (
	"regexp"
	"slices"
	"testing"
)

// No card runs the PTX in tests, so this reads it. Without .rn the driver may fuse, and with .ftz it flushes subnormals.
// The binding and the kernels' logic are tested in package gpu, on testdata/libcuda.cpp.
func TestKernelsRoundEachStep(t *testing.T) {
	var arithmetic []string
	for _, found := range regexp.MustCompile(`(?m)^\s+((\w+)\S*\.f(32|64)\S*)`).FindAllStringSubmatch(kernels, -1) {
		if !slices.Contains([]string{"ld", "st", "mov"}, found[2]) {
			arithmetic = append(arithmetic, found[1])
		}
	}
	slices.Sort(arithmetic)
	if got, want := slices.Compact(arithmetic), []string{"add.rn.f32", "add.rn.f64", "mul.rn.f32", "mul.rn.f64"}; !slices.Equal(got, want) {
		t.Errorf("the kernels compute with %v, want %v", got, want)
	}
}
