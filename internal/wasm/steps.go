package wasm

import (
	"slices"
)

// Names of what a program in steps exports. InitExport and ResultExport are functions without parameters and results;
// StepExport returns an i32, which is 0 until nothing is left to do.
const (
	InitExport   = "init"
	StepExport   = "step"
	ResultExport = "result"

	// ReloadExport makes a resumed program's tensors again. A program in steps needs it if it uses tensors.
	ReloadExport = "reload"

	// InitializeExport prepares a module without a main function. A program in steps may have it, or StartExport.
	InitializeExport = "_initialize"
)

// SheafModule is the module of the imports that are Sheaf's own. CheckpointedImport is the one by which a program says
// that its checkpoint is complete.
const (
	SheafModule        = "sheaf"
	CheckpointedImport = "checkpointed"
)

// productImports are the matrix products of SheafModule. Each takes m, n, k, a, lda, b, ldb, c and ldc, and returns an
// error number.
var productImports = []string{"matmul_i8", "matmul_f32", "matmul_f64"}

// The imports of SheafModule that need TensorMeter; task/tensors/tensors.h declares them.
const (
	TensorsImport = "tensors_v1"
	digestImport  = "digest"
)

// Host lists what a program may import: Preview1, and the functions of SheafModule. progress takes how much is done,
// from 0 to 1; checkpointed begins the program again from what it left under /ckpt.
func Host() []Import {
	list := append(Preview1(),
		Import{Module: SheafModule, Name: CheckpointedImport},
		Import{Module: SheafModule, Name: "progress", Func: FuncType{Params: []ValueType{F64}}},
		Import{Module: SheafModule, Name: TensorsImport, Func: FuncType{Params: typesOf("iiiiii"), Results: typesOf("i")}},
		Import{Module: SheafModule, Name: digestImport, Func: FuncType{Params: typesOf("ii"), Results: typesOf("i")}},
	)
	for _, name := range productImports {
		list = append(list, Import{Module: SheafModule, Name: name, Func: FuncType{Params: typesOf("iiiiiiiii"), Results: typesOf("i")}})
	}
	return list
}

// Meter is the oldest version of the meter that counts all that the program does. Its contract is W1.
func (i *Info) Meter() uint16 { return meterFor(i.Imports) }

func meterFor(imports []Import) uint16 {
	switch {
	case importsAny(imports, TensorsImport, digestImport):
		return TensorMeter
	case importsAny(imports, productImports...):
		return MatrixMeter
	}
	return BaseMeter
}

// importsAny reports whether one of the named functions of SheafModule is among the imports.
func importsAny(imports []Import, names ...string) bool {
	return slices.ContainsFunc(imports, func(in Import) bool { return in.Module == SheafModule && slices.Contains(names, in.Name) })
}

// Checkpoints reports whether the program may say that a checkpoint of its own is complete.
func (i *Info) Checkpoints() bool { return importsAny(i.Imports, CheckpointedImport) }

// UsesTensors reports whether the program may have tensors.
func (i *Info) UsesTensors() bool { return importsAny(i.Imports, TensorsImport) }

// inSteps reports whether the module is a program in steps: it exports the three functions, with their signatures.
func (m *module) inSteps() bool {
	return m.export(InitExport).is(FuncType{}) && m.export(StepExport).is(FuncType{Results: []ValueType{I32}}) &&
		m.export(ResultExport).is(FuncType{})
}

// lasting names an instruction that changes what a host cannot read back: the tables, and which segments were dropped.
func (o opcode) lasting() bool {
	switch o {
	case opTableSet, opTableInit, opTableCopy, opTableGrow, opTableFill, opElemDrop, opDataDrop:
		return true
	}
	return false
}

// checkSaved refuses a program in steps whose state cannot be saved between two of them. Its code was validated.
func (m *module) checkSaved() error {
	if !m.inSteps() {
		return nil
	}
	if importsAny(m.imports, TensorsImport) && !m.export(ReloadExport).is(FuncType{}) {
		return unsupported("exports %s, so it is checkpointed between steps, but it uses tensors, which a checkpoint cannot capture: export a function %s that makes them again",
			StepExport, ReloadExport)
	}
	if m.changes {
		return unsupported("exports %s, %s and %s, so it is checkpointed between steps, but its code modifies tables or drops segments, which a checkpoint cannot capture: "+
			"build without -fPIC, shared memory and references to functions in variables, or give it a main function and no %s",
			InitExport, StepExport, ResultExport, StepExport)
	}
	for i, g := range m.globals {
		if g.mutable && (g.typ == V128 || g.typ.reference()) {
			return unsupported("exports %s, so it is checkpointed between steps, but global %d is a variable of type %s, which a checkpoint cannot capture: keep that variable in memory",
				StepExport, i, g.typ)
		}
	}
	return nil
}
