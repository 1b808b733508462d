package tensor_test

import (
	"bytes"
	"io"
	"testing"

	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/lab/transformer"
)

func BenchmarkModel(b *testing.B) {
	m := transformer.New(transformer.Smol135M, tensor.Q80, tensor.Q80, 4)
	m.Benchmark(b, tensor.NewCPU(matrix.Supported()[0], []io.ReaderAt{bytes.NewReader(m.File)}))
}
