package tensor

import "github.com/sheafgrid/sheaf/internal/matrix"

// All of package matrix's other kernels need AVX2.
func vectorsFor(kernels matrix.Kernels) *vectors {
	if kernels.Name == "plain" {
		return &plain
	}
	return &vectors{
		rotateAVX2, largestAVX2, highestAVX2, levelAVX2, totalAVX2, scaleAVX2, addAVX2, multiplyAVX2, limitAVX2, powersAVX2, activateAVX2,
		widenAVX2, transposeAVX2,
	}
}

func rotateAVX2(x []float32, group int)
func largestAVX2(x []float32) float32
func highestAVX2(x []float32) float32
func levelAVX2(levels []int8, x []float32, factor float32)
func totalAVX2(x []float32, factor float32) int64
func scaleAVX2(out []float32, sums []int32, step float32, steps []float32)
func addAVX2(out, a, b []float32)
func multiplyAVX2(out, a, b []float32, factor float32)
func limitAVX2(out, x []float32)
func powersAVX2(out, x []float32, top, factor float32)
func activateAVX2(out, x []float32, a, b float32)
func widenAVX2(out []float32, levels []byte, step, least float32)
func transposeAVX2(to []int8, stride int, from []int8)
