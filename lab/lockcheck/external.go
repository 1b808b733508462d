package lockcheck

import (
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"
)

// computing lists the external packages, with those below them, that only compute. Functions of theirs that take a
// reader or a writer are judged by that argument.
var computing = []string{
	"bytes", "cmp", "container", "context", "crypto", "encoding", "errors", "fmt", "hash", "html", "io", "iter", "maps", "math",
	"net/netip", "net/url", "path", "reflect", "regexp", "slices", "sort", "strconv", "strings", "sync/atomic", "time", "unicode",
}

// blocking lists the exceptions in those packages, by the prefix of a function's name.
var blocking = []string{
	"time.Sleep", "time.LoadLocation", "fmt.Print", "fmt.Scan", "path/filepath.Walk", "path/filepath.Glob", "path/filepath.EvalSymlinks",
	"io/fs.", "io/ioutil.", "(*io.Pipe", "(*crypto/tls.", "crypto/tls.", "(*encoding/json.Encoder)", "(*encoding/json.Decoder)",
	"(*encoding/csv.", "(*encoding/xml.", "(*encoding/gob.",
}

// harmless lists the functions of other packages that do not block, by the prefix of their name.
var harmless = []string{
	"(*sync.Pool).", "(*sync.Once).Do", "(*sync.Map).", "(*sync.WaitGroup).Add", "(*sync.WaitGroup).Done", "(*sync.WaitGroup).Go",
	"(*sync.Cond).Signal", "(*sync.Cond).Broadcast", "(*net/http.Request).PathValue", "(*net/http.Request).Context", "(net/http.Header).",
}

// mayBlock judges a call of a function whose code is not loaded.
func mayBlock(fn *ssa.Function, call *ssa.CallCommon) bool {
	if fn.Origin() != nil {
		fn = fn.Origin()
	}
	names := func(prefix string) bool { return strings.HasPrefix(fn.String(), prefix) }
	if slices.ContainsFunc(harmless, names) {
		return false
	}
	if fn.Object() == nil || slices.ContainsFunc(blocking, names) || !within(computing, fn.Object().Pkg()) {
		return true
	}
	return slices.ContainsFunc(call.Args, isStream)
}

func within(paths []string, pkg *types.Package) bool {
	return pkg != nil && slices.ContainsFunc(paths, func(p string) bool { return pkg.Path() == p || strings.HasPrefix(pkg.Path(), p+"/") })
}

// isStream reports whether an argument is a reader or a writer that is not known to be in memory.
func isStream(arg ssa.Value) bool {
	if !types.IsInterface(arg.Type()) || !hasMethod(arg.Type(), "Read") && !hasMethod(arg.Type(), "Write") {
		return false
	}
	switch v := arg.(type) {
	case *ssa.MakeInterface:
		arg = v.X
	case *ssa.ChangeInterface:
		arg = v.X
	}
	return !within([]string{"bytes", "hash", "strings"}, packageOf(arg.Type()))
}

// isIO reports whether calling a method of an interface counts as I/O. The values of these interfaces often come from
// external code, so the call graph may know no implementation.
func isIO(iface types.Type, method string) bool {
	return within([]string{"io", "log", "net", "os"}, packageOf(iface)) && !slices.Contains([]string{"Header", "String"}, method)
}

func hasMethod(t types.Type, name string) bool { return types.NewMethodSet(t).Lookup(nil, name) != nil }

func packageOf(t types.Type) *types.Package {
	if pointer, ok := t.(*types.Pointer); ok {
		t = pointer.Elem()
	}
	if named, ok := types.Unalias(t).(*types.Named); ok {
		return named.Obj().Pkg()
	}
	return nil
}

// runsCallbackElsewhere reports whether a function runs its callback on another goroutine.
func runsCallbackElsewhere(fn *ssa.Function) bool {
	return slices.Contains([]string{"(*sync.WaitGroup).Go", "time.AfterFunc", "context.AfterFunc"}, fn.String())
}
