package wasm_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/internal/wasm"
)

// steps is the smallest program in steps; the parts are what a step does.
func steps(parts ...any) *assembler {
	a := &assembler{}
	a.Function("init", ":", "")
	a.Function("step", ":i", "", append(parts, i32(1))...)
	a.Function("result", ":", "")
	a.Memory(1)
	return a
}

func TestProgramsInSteps(t *testing.T) {
	for name, build := range map[string]func() *assembler{
		"alone": func() *assembler { return steps() },
		"with a start": func() *assembler {
			a := steps()
			a.Function("_start", ":", "")
			return a
		},
		"as a library": func() *assembler {
			a := steps()
			a.Function("_initialize", ":", "")
			return a
		},
		"with Sheaf's imports": func() *assembler {
			a := &assembler{}
			a.Import("sheaf", "checkpointed", ":")
			a.Import("sheaf", "progress", "F:")
			a.Function("init", ":", "")
			a.Function("step", ":i", "", i32(1))
			a.Function("result", ":", "")
			a.Memory(1)
			return a
		},
	} {
		info, err := wasm.Check(build().Bytes(), wasm.ProgramRules(1))
		if err != nil || !info.Steps {
			t.Errorf("%s: %v, in steps: %v", name, err, info.Steps)
		}
	}
	if info, err := wasm.Check(program().Bytes(), wasm.ProgramRules(1)); err != nil || info.Steps {
		t.Errorf("a program with a main function: %v, in steps: %v", err, info.Steps)
	}
}

func TestProgramsInStepsThatCannotBeSaved(t *testing.T) {
	for _, c := range []struct {
		name  string
		build func() *assembler
		kind  error
		text  string
	}{
		{"a table that grows", func() *assembler {
			a := steps(0xd0, 0x70, i32(5), 0xfc, 15, 0, drop)
			a.Tables = [][]byte{{0x70, 1, 0, 9}}
			return a
		}, wasm.ErrUnsupported, "modifies tables"},
		{"a table that is set", func() *assembler {
			a := steps(i32(0), 0xd0, 0x70, 0x26, 0)
			a.Tables = [][]byte{{0x70, 1, 0, 9}}
			return a
		}, wasm.ErrUnsupported, "modifies tables"},
		{"a vector in a global", func() *assembler {
			a := steps()
			a.Globals = [][]byte{code(0x7b, 1, 0xfd, 12, make([]byte, 16), end)}
			return a
		}, wasm.ErrUnsupported, "global 0 is a variable of type v128"},
		{"tensors", func() *assembler {
			a := &assembler{}
			a.Import("sheaf", "tensors_v1", "iiiiii:i")
			a.Function("init", ":", "")
			a.Function("step", ":i", "", i32(1))
			a.Function("result", ":", "")
			a.Memory(1)
			return a
		}, wasm.ErrUnsupported, "it uses tensors"},
		{"a library that is none", func() *assembler {
			a := steps()
			a.Function("_initialize", "i:", "")
			return a
		}, wasm.ErrExport, "_initialize"},
		{"a step without a result", func() *assembler {
			a := &assembler{}
			for _, name := range []string{"init", "step", "result"} {
				a.Function(name, ":", "")
			}
			a.Memory(1)
			return a
		}, wasm.ErrExport, "main function"},
	} {
		t.Run(c.name, func(t *testing.T) {
			module := c.build().Bytes()
			wantError(t, "Check", c.kind, c.text, func() error { _, err := wasm.Check(module, wasm.ProgramRules(1)); return err })
		})
	}
}
