package matmul_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/task/matmul"
)

func Example() {
	a := matmul.Matrix[float32]{Rows: 2, Columns: 2, Stride: 2, Data: []float32{1, 2, 3, 4}}
	c := matmul.New[float32](2, 2)
	matmul.Float32(c, a, a)
	fmt.Println(c.Row(0), c.Row(1))
	// Output: [7 10] [15 22]
}

func TestLongProductsAreCut(t *testing.T) {
	for _, shape := range [][3]int{{4097, 2, 3}, {2, 4097, 3}, {2, 3, 8193}, {0, 3, 3}, {3, 3, 0}} {
		m, n, k := shape[0], shape[1], shape[2]
		a, b, c := matmul.New[int8](m, k), matmul.New[int8](k, n), matmul.New[int32](m, n)
		for _, data := range [][]int8{a.Data, b.Data} {
			for i := range data {
				data[i] = int8(i % 251)
			}
		}
		matmul.Int8(c, a, b)
		for i := range m {
			for j, got := range c.Row(i) {
				want := int32(0)
				for l, x := range a.Row(i) {
					want += int32(x) * int32(b.Row(l)[j])
				}
				if got != want {
					t.Fatalf("%v: row %d, column %d is %d, want %d", shape, i, j, got, want)
				}
			}
		}
	}
}

func TestMistakesPanic(t *testing.T) {
	type matrix = matmul.Matrix[float64]
	square, other := matmul.New[float64](2, 2), matmul.New[float64](2, 2)
	for want, c := range map[string]matrix{
		"2×2 times 2×2 does not give 2×3": matmul.New[float64](2, 3),
		"overlaps":                        other,
		"3 elements are too few":          {Rows: 2, Columns: 2, Stride: 2, Data: make([]float64, 3)},
		"a stride of 0":                   {Rows: 2, Columns: 2, Data: make([]float64, 4)},
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("it panics with %q, want %q", got, want)
				}
			}()
			matmul.Float64(c, square, other)
		}()
	}
}
