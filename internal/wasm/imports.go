package wasm

import (
	"fmt"
	"slices"
	"strings"
)

// checkLinked refuses what a compiler made and no linker finished; custom sections tell.
func (m *module) checkLinked() error {
	for _, name := range m.custom {
		switch name {
		case "linking":
			return unsupported("is an object file that was not linked: link it into a program with wasm-ld")
		case "dylink.0", "dylink":
			return unsupported("is a shared library: link it statically into a program, without -shared and -pie")
		}
	}
	return nil
}

// checkImports compares what a module needs with what the host provides.
func (m *module) checkImports() error {
	known := map[string]FuncType{}
	for _, p := range Host() {
		known[p.Module+"\x00"+p.Name] = p.Func
	}
	var first *Import
	missing := 0
	for i := range m.imports {
		in := &m.imports[i]
		t, there := known[in.Module+"\x00"+in.Name]
		switch {
		case in.Kind != KindFunction:
			return fmt.Errorf("%w: it imports its %s from the host (as %s.%s): %s",
				ErrImport, in.Kind, clip(in.Module), clip(in.Name), adviceOnKind(in.Kind))
		case there && !t.Equal(in.Func):
			return fmt.Errorf("%w: it imports %s.%s as %s, but Sheaf provides it as %s: build with a current wasi-libc",
				ErrImport, in.Module, in.Name, in.Func, t)
		case !there:
			if missing++; first == nil {
				first = in
			}
		}
	}
	if first == nil {
		return nil
	}
	more := ""
	if missing > 1 {
		more = fmt.Sprintf(" and %d more", missing-1)
	}
	return fmt.Errorf("%w: the import %s.%s%s: %s", ErrImport, clip(first.Module), clip(first.Name), more, adviceOnModule(first))
}

func adviceOnKind(k Kind) string {
	switch k {
	case KindMemory:
		return "link without --import-memory"
	case KindTable:
		return "link without --import-table"
	}
	return "link it statically, without -shared and -pie"
}

// adviceOnModule tells by an import which tool made the module, and what to ask of it instead.
func adviceOnModule(in *Import) string {
	switch name := in.Module; {
	case name == "wasi_snapshot_preview1":
		return "it is not a WASI function; build with a current wasi-libc"
	case name == SheafModule:
		return "this version of Sheaf has no such function; the available functions are progress, checkpointed, tensors_v1, digest, " + strings.Join(productImports, ", ")
	case name == "wasi_unstable":
		return "it was built for an early version of WASI; build for wasm32-wasip1"
	case name == "wasi" && in.Name == "thread-spawn":
		return "programs must be single-threaded; build without -pthread, for wasm32-wasi"
	case strings.HasPrefix(name, "wasi:"):
		return "it was built for WASI preview 2; build for wasm32-wasip1"
	case name == "go" || name == "gojs":
		return "it was built for web browsers; build with GOOS=wasip1 GOARCH=wasm"
	case name == "wbg" || strings.HasPrefix(name, "__wbindgen") || strings.HasPrefix(name, "./"):
		return "it was built for JavaScript; build with --target wasm32-wasip1 and without wasm-bindgen"
	case name == "a" || name == "env" && strings.HasPrefix(in.Name, "emscripten_"):
		return "it was built by Emscripten for JavaScript; build with wasi-libc (--target=wasm32-wasi), or with -sSTANDALONE_WASM"
	case name == "env":
		return "build with wasi-libc (--target=wasm32-wasi), and look for functions that were declared and never linked"
	}
	return "a program gets the WebAssembly system interface (wasi_snapshot_preview1) and nothing else"
}

// ValueType is the type of a value, as the binary format encodes it.
type ValueType byte

// The types of values in the accepted version of WebAssembly.
const (
	I32       ValueType = 0x7f
	I64       ValueType = 0x7e
	F32       ValueType = 0x7d
	F64       ValueType = 0x7c
	V128      ValueType = 0x7b
	FuncRef   ValueType = 0x70
	ExternRef ValueType = 0x6f
)

// anyType stands in validation for a value of code that is never reached.
const anyType ValueType = 0

func (t ValueType) known() bool { return t >= V128 && t <= I32 || t.reference() }

func (t ValueType) reference() bool { return t == FuncRef || t == ExternRef }

// float reports whether values of the type can hold a NaN.
func (t ValueType) float() bool { return t >= V128 && t <= F32 }

// String is the type's name in the text format.
func (t ValueType) String() string {
	if name := typeNames[t]; name != "" {
		return name
	}
	return "unknown"
}

var typeNames = map[ValueType]string{
	I32: "i32", I64: "i64", F32: "f32", F64: "f64", V128: "v128", FuncRef: "funcref", ExternRef: "externref", anyType: "any",
}

// FuncType is what a function takes and returns.
type FuncType struct {
	Params  []ValueType
	Results []ValueType
}

// Equal reports whether a caller of one can call the other.
func (f FuncType) Equal(other FuncType) bool {
	return slices.Equal(f.Params, other.Params) && slices.Equal(f.Results, other.Results)
}

// String is the signature as people write it: (i32, i64) -> i32.
func (f FuncType) String() string {
	results := "nothing"
	switch len(f.Results) {
	case 0:
	case 1:
		results = f.Results[0].String()
	default:
		results = listTypes(f.Results)
	}
	return listTypes(f.Params) + " -> " + results
}

func listTypes(types []ValueType) string {
	var names []string
	for i, t := range types {
		if i == 16 {
			names = append(names, "...")
			break
		}
		names = append(names, t.String())
	}
	return "(" + strings.Join(names, ", ") + ")"
}

func (r *reader) valueType() ValueType {
	t := ValueType(r.byte())
	if r.err == nil && !t.known() {
		r.at--
		switch {
		case t >= 0x63 && t <= 0x74: // typed references and those of garbage collection, exceptions and continuations
			r.fail(unsupported("uses the reference type 0x%02x from a newer WebAssembly version: build without garbage collection, exceptions and typed references", byte(t)))
		default:
			r.invalid("0x%02x is not a value type", byte(t))
		}
	}
	return t
}

func (r *reader) referenceType() ValueType {
	t := r.valueType()
	if r.err == nil && !t.reference() {
		r.invalid("%s is not a reference type", t)
	}
	return t
}

func (r *reader) valueTypes(what string, most int) []ValueType {
	n := r.count(what, most)
	if n == 0 {
		return nil
	}
	types := make([]ValueType, n)
	for i := range types {
		types[i] = r.valueType()
	}
	return types
}

// Preview1 lists the functions of the WebAssembly system interface, preview 1. Many only answer that they are not
// supported, but C libraries link them.
func Preview1() []Import {
	var list []Import
	for _, f := range strings.Fields(preview1) {
		name, signature, _ := strings.Cut(f, "(")
		params, result, _ := strings.Cut(signature, ")")
		list = append(list, Import{
			Module: "wasi_snapshot_preview1", Name: name, Kind: KindFunction,
			Func: FuncType{Params: typesOf(params), Results: typesOf(result)},
		})
	}
	return list
}

// preview1 has a letter for each parameter, i for i32 and I for i64, and one for the result, an error number.
const preview1 = `
args_get(ii)i args_sizes_get(ii)i clock_res_get(ii)i clock_time_get(iIi)i environ_get(ii)i
environ_sizes_get(ii)i
fd_advise(iIIi)i fd_allocate(iII)i fd_close(i)i fd_datasync(i)i fd_fdstat_get(ii)i fd_fdstat_set_flags(ii)i
fd_fdstat_set_rights(iII)i fd_filestat_get(ii)i fd_filestat_set_size(iI)i fd_filestat_set_times(iIIi)i
fd_pread(iiiIi)i fd_prestat_dir_name(iii)i fd_prestat_get(ii)i fd_pwrite(iiiIi)i fd_read(iiii)i
fd_readdir(iiiIi)i fd_renumber(ii)i fd_seek(iIii)i fd_sync(i)i fd_tell(ii)i fd_write(iiii)i
path_create_directory(iii)i path_filestat_get(iiiii)i path_filestat_set_times(iiiiIIi)i path_link(iiiiiii)i
path_open(iiiiiIIii)i path_readlink(iiiiii)i path_remove_directory(iii)i path_rename(iiiiii)i
path_symlink(iiiii)i path_unlink_file(iii)i
poll_oneoff(iiii)i proc_exit(i) proc_raise(i)i random_get(ii)i sched_yield()i
sock_accept(iii)i sock_recv(iiiiii)i sock_send(iiiii)i sock_shutdown(ii)i
`
