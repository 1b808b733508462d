package trust_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/lab/trust"
)

// BenchmarkWorld is the time of one execution, all of it.
func BenchmarkWorld(b *testing.B) {
	for _, k := range []struct {
		name  string
		check trust.Check
	}{
		{"one", trust.Check{Kind: trust.Replicated, Replicate: 1}},
		{"two", trust.Check{Kind: trust.Replicated, Replicate: 2}},
		{"bound", trust.Check{Kind: trust.Bound}},
		{"boinc", trust.Check{Kind: trust.Boinc}},
	} {
		b.Run(k.name, func(b *testing.B) {
			s := trust.Default()
			s.Check = k.check
			s.Groups = []trust.Group{{Name: "ring", Share: 0.1, Cheat: 0.1, Common: true, Every: 1, Leaves: 1}}
			executions := uint64(0)
			for b.Loop() {
				w, err := trust.New(&s)
				if err != nil {
					b.Fatal(err)
				}
				r, err := w.Run(b.Context(), func(uint64, uint64) {})
				if err != nil {
					b.Fatal(err)
				}
				executions += r.Executions
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(executions), "ns/execution")
		})
	}
}
