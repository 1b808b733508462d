//go:build (linux || windows) && (amd64 || arm64)

package vulkan

import (
	"bytes"
	"math"
	"testing"

	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/lab/transformer"
)

// BenchmarkModel needs a card with 20 GB.
func BenchmarkModel(b *testing.B) {
	for _, run := range []struct {
		name         string
		usual, finer tensor.Format
		sequences    uint32
		room         uint64
	}{
		{"Q8_0/64", tensor.Q80, tensor.Q80, 64, 0},
		{"Q8_0/256", tensor.Q80, tensor.Q80, 256, 0},
		{"Q4_K_M/64", tensor.Q4K, tensor.Q6K, 64, 0},
		{"Q4_K_M/64/stored", tensor.Q4K, tensor.Q6K, 64, math.MaxUint64},
	} {
		b.Run(run.name, func(b *testing.B) {
			c, m := card(b), transformer.New(transformer.Llama8B, run.usual, run.finer, run.sequences)
			speed, err := c.Tune()
			if err != nil {
				b.Fatal(err)
			}
			b.Logf("%s: %.0f GOP/s with %v", c.Name, speed, c.products)
			task := c.Begin(run.room, fresh(bytes.NewReader(m.File)))
			defer task.Close()
			m.Benchmark(b, task)
			b.ReportMetric(float64(c.Memory-c.free)/1e9, "GB")
		})
	}
}

// The cache is that of 16 requests of 1,000 tokens. Nothing is computed, so an emulated card will do.
func TestALargeModelFitsASmallCard(t *testing.T) {
	c, m := card(t), transformer.New(transformer.Llama8B, tensor.Q4K, tensor.Q6K, 42)
	task := c.Begin(math.MaxUint64, fresh(bytes.NewReader(m.File)))
	defer task.Close()
	err := task.Run(m.List, nil)
	used := float64(c.Memory-c.free) / 1e9
	t.Logf("%.2f GB", used)
	if err != nil || used > 7 {
		t.Errorf("%.2f GB, %v", used, err)
	}
}
