package bench

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/kernels"
)

// targets are the figures that were measured, beside what is wanted of a sandbox.
func (r *sandboxResult) targets(engines []sandbox.Engine) []figures.Target {
	var list []figures.Target
	for _, e := range engines {
		atMost, aim := 3.4, 2.9
		if e != sandbox.EngineCompiler {
			atMost, aim = 1.7, 1.4
		}
		if v, ok := r.Geomean[e.String()]; ok {
			list = append(list, figures.NewTarget("geomean", fmt.Sprintf("CPU time with %s, relative to native", e), "times", v, atMost, aim))
		}
		if v, ok := r.RewriteCost[e.String()]; ok {
			list = append(list, figures.NewTarget("rewrite_cost", fmt.Sprintf("CPU time with %s, relative to unmetered", e), "times", v, 1.25, 1.10))
		}
	}
	add := func(name, what, unit string, got *float64, atMost, aim float64) {
		if got != nil {
			list = append(list, figures.NewTarget(name, what, unit, *got, atMost, aim))
		}
	}
	add("start_ms", "start a program, including its process", "ms", r.Start, 40, 15)
	add("memory_ratio", "real memory use, relative to the program's memory", "times", r.Memory, 1.15, 1.05)
	add("kill_ms", "kill a hostile program, from request to exit", "ms", r.Kill, 1000, 100)
	add("checkpoint_ms", "checkpoint of 64 MiB", "ms", r.Checkpoint, 500, 100)
	return list
}

// report prints the result: for people as tables.
func (s *sandboxBench) report() {
	r := &s.result
	r.Missed = figures.Missed(r.targets(s.engines))
	if s.JSON {
		s.Print(r)
		return
	}
	s.Say("")
	if list := r.targets(s.engines); len(list) > 0 {
		figures.PrintTargets(s.Terminal, list)
	}
	if len(r.VsNative) > 0 || len(r.RewriteEach) > 0 {
		s.Say("")
		s.kernelTable()
	}
	for _, e := range s.engines {
		if v, ok := r.GoVsNative[e.String()]; ok {
			s.Say("A Go program takes %.1f times its native CPU time with %s.", v, e)
		}
	}
	for _, field := range slices.Sorted(maps.Keys(r.Missing)) {
		if r.Missing[field] != notAsked {
			s.Say("%s is missing: %s.", field, r.Missing[field])
		}
	}
	if figures.OrZero(r.OthersCPU) > figures.MaxSteal {
		s.Say("Other programs used %.0f %% of the CPUs, so these timings may be inflated.", *r.OthersCPU)
	}
	figures.SaySteal(s.Terminal, r.Steal)
}

// kernelTable shows what each kernel costs with each engine.
func (s *sandboxBench) kernelTable() {
	head := []string{"kernel", ""}
	for _, e := range s.engines {
		head = append(head, e.String()+" vs. native", "vs. unmetered")
	}
	var rows [][]string
	for _, k := range kernels.All() {
		row := []string{k.Name, k.What}
		for _, e := range s.engines {
			for _, measured := range []map[string]map[string]float64{s.result.VsNative, s.result.RewriteEach} {
				text := ""
				if v, ok := measured[e.String()][k.Name]; ok {
					text = fmt.Sprintf("%.2f", v)
				}
				row = append(row, text)
			}
		}
		if strings.Join(row[2:], "") != "" {
			rows = append(rows, row)
		}
	}
	s.Table(head, rows)
}
