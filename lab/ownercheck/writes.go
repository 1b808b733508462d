package ownercheck

import (
	"cmp"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/types/typeutil"
)

// function finds the writes in one function, and the owner of what each of them changes.
type function struct {
	*checker
	*types.Info
	files  *token.FileSet
	name   string
	part   string // whose method it is; "": it is a helper
	params []*types.Var

	sources map[types.Object][]ast.Expr // everything that is assigned to each local variable
	at      token.Pos                   // of the write that is being followed
}

func (f *function) check(body *ast.BlockStmt) {
	f.findSources(body)
	for node := range ast.Preorder(body) {
		f.at = node.Pos()
		switch n := node.(type) {
		case *ast.AssignStmt:
			for _, target := range n.Lhs {
				f.write(target, false)
			}
		case *ast.IncDecStmt:
			f.write(n.X, false)
		case *ast.CallExpr:
			f.call(n)
		case *ast.SelectorExpr:
			f.method(n)
		}
	}
}

func (f *function) findSources(body *ast.BlockStmt) {
	f.sources = map[types.Object][]ast.Expr{}
	add := func(target ast.Expr, i int, values ...ast.Expr) {
		if id, ok := target.(*ast.Ident); ok && len(values) > 0 {
			f.sources[f.ObjectOf(id)] = append(f.sources[f.ObjectOf(id)], values[min(i, len(values)-1)])
		}
	}
	for node := range ast.Preorder(body) {
		switch n := node.(type) {
		case *ast.AssignStmt:
			for i, target := range n.Lhs {
				add(target, i, n.Rhs...)
			}
		case *ast.ValueSpec:
			for i, target := range n.Names {
				add(target, i, n.Values...)
			}
		case *ast.RangeStmt:
			add(n.Key, 0, n.X)
			add(n.Value, 0, n.X)
		}
	}
}

// call follows the arguments that the callee writes through.
func (f *function) call(call *ast.CallExpr) {
	callee := typeutil.Callee(f.Info, call)
	if callee != nil && writesFirstArgument(callee) {
		f.write(call.Args[0], true)
	}
	if fn, ok := callee.(*types.Func); ok {
		params := fn.Origin().Signature().Params()
		for i, arg := range call.Args {
			if i < params.Len() && f.written[params.At(i)] {
				f.write(arg, true)
			}
		}
	}
}

// method follows the receiver of a method that writes through it.
func (f *function) method(e *ast.SelectorExpr) {
	fn, ok := f.Uses[e.Sel].(*types.Func)
	if !ok || fn.Signature().Recv() == nil {
		return
	}
	receiver := fn.Origin().Signature().Recv()
	if owner := f.parts[pointee(receiver.Type())]; owner != "" && strings.HasPrefix(fn.Name(), "index") {
		f.require(owner)
	}
	if f.written[receiver] {
		f.write(e.X, f.isReference(e.X))
	}
}

// write follows a write to e, or, if through is set, to the memory that e refers to.
func (f *function) write(e ast.Expr, through bool) {
	if id, ok := e.(*ast.Ident); ok && through {
		if v, _ := f.ObjectOf(id).(*types.Var); f.isCallers(v) {
			f.written[v] = true
			f.followSources(v)
			return
		}
	}
	if pointer, ok := f.TypeOf(e).(*types.Pointer); ok && through {
		if typeName(pointer.Elem()) == f.Shared {
			return
		}
		_, address := e.(*ast.UnaryExpr) // perhaps that of a local copy
		if owner := f.ownerOf(pointer); owner != "" && !address && !f.callsTable(e) {
			f.require(owner)
			return
		}
	}
	switch e := e.(type) {
	case *ast.Ident:
		if through {
			f.followSources(f.ObjectOf(e))
		}
	case *ast.SelectorExpr:
		field, _ := f.Uses[e.Sel].(*types.Var)
		if owner := f.fields[field]; owner == "" {
			f.write(e.X, through || f.isReference(e.X))
		} else {
			f.require(owner)
		}
	case *ast.IndexExpr:
		f.write(e.X, through || f.isReference(e.X))
	case *ast.SliceExpr:
		f.write(e.X, f.isReference(e.X))
	case *ast.StarExpr:
		f.write(e.X, true)
	case *ast.UnaryExpr:
		f.write(e.X, false)
	case *ast.ParenExpr:
		f.write(e.X, through)
	case *ast.CallExpr: // the result of a method may point into its receiver
		if method, ok := e.Fun.(*ast.SelectorExpr); ok && f.Selections[method] != nil {
			f.write(method.X, f.isReference(method.X))
		}
	}
}

// callsTable reports whether e calls a method of a table. The table's owner then owns the record that it returns.
func (f *function) callsTable(e ast.Expr) bool {
	call, ok := e.(*ast.CallExpr)
	if !ok {
		return false
	}
	callee := typeutil.StaticCallee(f.Info, call)
	return callee != nil && callee.Origin().Signature().RecvTypeParams().Len() > 0
}

// isCallers reports whether the caller is responsible for writes through a variable. That is true of parameters, except
// that a part's methods answer for the records and parts that they are given.
func (f *function) isCallers(v *types.Var) bool {
	return slices.Contains(f.params, v) && (f.part == "" || f.ownerOf(v.Type()) == "")
}

// ownerOf returns the owner of a record or a part, or of a pointer to either; "" for any other type.
func (c *checker) ownerOf(t types.Type) string {
	return cmp.Or(c.records[pointee(t)], c.parts[pointee(t)])
}

// followSources follows a write through a variable to every value that the variable may hold.
func (f *function) followSources(v types.Object) {
	sources := f.sources[v]
	f.sources[v] = nil // a variable may be its own source
	for _, source := range sources {
		f.write(source, true)
	}
	f.sources[v] = sources
}

func (f *function) isReference(e ast.Expr) bool {
	if t := f.TypeOf(e); t != nil {
		switch t.Underlying().(type) {
		case *types.Pointer, *types.Slice, *types.Map:
			return true
		}
	}
	return false
}

// require reports the write unless the function is a method of the owner.
func (f *function) require(owner string) {
	if owner != f.part {
		f.findings = append(f.findings, Finding{f.files.Position(f.at), f.name, owner})
	}
}
