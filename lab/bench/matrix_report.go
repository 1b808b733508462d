package bench

import (
	"fmt"
	"maps"
	"slices"
)

// report prints the result: for people as a table with a column for each type and size.
func (b *matrixBench) report() {
	r := &b.result
	if b.JSON {
		b.Print(r)
		return
	}
	head := []string{"billion operations a second"}
	for _, p := range r.Products {
		head = append(head, fmt.Sprint(p.Type, " ", p.Size))
	}
	var rows [][]string
	add := func(name, format string, figure func(matrixFigures) float64) {
		row := []string{name}
		for _, p := range r.Products {
			if v := figure(p); v > 0 {
				row = append(row, fmt.Sprintf(format, v))
			} else {
				row = append(row, "")
			}
		}
		rows = append(rows, row)
	}
	for _, w := range b.ways {
		add(w.name, "%.1f", func(p matrixFigures) float64 { return p.Speeds[w.name] })
	}
	add(r.Kernels+" vs. the loop", "%.1f times", func(p matrixFigures) float64 { return p.VsLoop })
	if r.OpenBLAS != "" {
		add(r.Kernels+" vs. OpenBLAS", "%.2f times", func(p matrixFigures) float64 { return p.VsOpenBLAS })
	}
	if b.wayIndex(blasAVX2Way) >= 0 {
		add(avx2Kernels+" vs. "+blasAVX2Way, "%.2f times", func(p matrixFigures) float64 { return p.AVX2VsOpenBLAS })
	}
	b.Say("")
	b.Table(head, rows)
	b.Say("")
	b.Say("Tasks here multiply with %s, on one core; the engine is %s.", r.Kernels, r.Engine)
	if r.OpenBLAS != "" {
		b.Say("Compared with %s.", r.OpenBLAS)
	}
	for _, what := range slices.Sorted(maps.Keys(r.Missing)) {
		b.Say("Not measured: %s: %s", what, r.Missing[what])
	}
}
