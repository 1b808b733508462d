package sample_test

import (
	"io"
	"testing"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/internal/tensor/sample"
)

func on(kernels matrix.Kernels) func(tensor.List, io.ReaderAt, []byte) error {
	return func(l tensor.List, file io.ReaderAt, reply []byte) error {
		return tensor.NewCPU(kernels, []io.ReaderAt{file}).Run(l, reply)
	}
}

func TestEveryKindOfCPUPassesTheSelfTest(t *testing.T) {
	for _, kernels := range matrix.Supported() {
		if err := sample.SelfTest(on(kernels)); err != nil {
			t.Errorf("%s: %v", kernels.Name, err)
		}
	}
}

func TestOneWrongBitFailsTheSelfTest(t *testing.T) {
	err := sample.SelfTest(func(l tensor.List, file io.ReaderAt, reply []byte) error {
		err := on(matrix.Supported()[0])(l, file, reply)
		reply[len(reply)/2] ^= 1
		return err
	})
	if err == nil {
		t.Error("it passed")
	}
}
