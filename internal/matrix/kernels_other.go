//go:build !amd64 && !arm64 && !js

package matrix

func vectorKernels() []Kernels { return nil }
