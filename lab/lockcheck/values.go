package lockcheck

import (
	"cmp"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// index notes where mutexes are locked, where closures are made and where functions are stored.
func (p *Program) index(functions map[*ssa.Function]bool) {
	var code []ssa.Instruction
	for _, fn := range slices.SortedFunc(maps.Keys(functions), byName) {
		code = append(code, body(fn)...)
	}
	for _, i := range code {
		if closure, ok := i.(*ssa.MakeClosure); ok {
			fn := closure.Fn.(*ssa.Function)
			p.makers[fn] = append(p.makers[fn], closure)
		}
	}
	for _, i := range code {
		switch i := i.(type) {
		case *ssa.Call:
			if mutex, locks := p.mutexOp(i); locks && mutex != "" {
				p.locks[mutex] = append(p.locks[mutex], i)
			}
		case *ssa.Store:
			if at := p.location(i.Addr); at != nil && isFunc(i.Val.Type()) {
				p.stores[at] = append(p.stores[at], i.Val)
			}
		}
	}
}

// declaration returns the variable that a closure has captured as v, or else v.
func (p *Program) declaration(v ssa.Value) ssa.Value {
	free, ok := v.(*ssa.FreeVar)
	if !ok || free.Parent().Parent() == nil || len(p.makers[free.Parent()]) == 0 {
		return v
	}
	fn := free.Parent()
	return p.declaration(p.makers[fn][0].Bindings[slices.Index(fn.FreeVars, free)])
}

// location identifies the variable, field or slice literal at an address. It returns nil for any other address.
func (p *Program) location(address ssa.Value) any {
	switch v := p.declaration(address).(type) {
	case *ssa.Alloc, *ssa.Global:
		return v
	case *ssa.FieldAddr:
		return field(v.X.Type().Underlying().(*types.Pointer).Elem(), v.Field)
	case *ssa.IndexAddr:
		if literal, ok := v.X.(*ssa.Slice); ok {
			return p.location(literal.X)
		}
		return p.location(v.X)
	}
	return nil
}

// callees returns the functions that a call can reach. For called, see frame.
func (p *Program) callees(site ssa.CallInstruction, called *ssa.Function) (found []frame) {
	if !site.Common().IsInvoke() {
		if found, exact := p.resolve(site.Common().Value, called); exact {
			return found
		}
	}
	for _, e := range p.graph.CreateNode(site.Parent()).Out {
		if e.Site == site {
			found = append(found, frame{e.Callee.Func, e.Callee.Func})
		}
	}
	slices.SortFunc(found, func(a, b frame) int { return byName(a.fn, b.fn) })
	return found
}

// resolve returns the functions that a value can be, except for those that have been followed as arguments of called
// (see frame). Where it loses track, as in a map, it takes every function of the right type that is called
// dynamically anywhere, and reports that the result is not exact.
func (p *Program) resolve(v ssa.Value, called *ssa.Function) (found []frame, exact bool) {
	r := resolver{Program: p, seen: map[origin]bool{}}
	r.trace(v, called)
	slices.SortStableFunc(r.found, func(a, b frame) int { return byName(a.fn, b.fn) })
	return r.found, !r.guessed
}

// resolver traces a function value back to where it came from.
type resolver struct {
	*Program
	seen    map[origin]bool
	found   []frame
	guessed bool
}

type origin struct {
	value  ssa.Value
	called *ssa.Function
}

func (r *resolver) trace(v ssa.Value, called *ssa.Function) {
	if r.seen[origin{v, called}] {
		return
	}
	r.seen[origin{v, called}] = true
	switch v := v.(type) {
	case *ssa.Const: // nil
	case *ssa.Function:
		if !encloses(called, v) {
			called = v
		}
		r.found = append(r.found, frame{v, called})
	case *ssa.MakeClosure:
		r.trace(v.Fn, called)
	case *ssa.ChangeType:
		r.trace(v.X, called)
	case *ssa.Phi:
		for _, edge := range v.Edges {
			r.trace(edge, called)
		}
	case *ssa.Parameter:
		if !encloses(called, v.Parent()) {
			r.traceArguments(v)
		}
	case *ssa.Field:
		r.traceStores(field(v.X.Type(), v.Field), nil)
	case *ssa.UnOp:
		at := r.location(v.X)
		if _, local := at.(*ssa.Alloc); !local {
			called = nil // any call may have stored the value
		}
		if v.Op != token.MUL || at == nil {
			r.guess(v)
			return
		}
		r.traceStores(at, called)
	default:
		r.guess(v)
	}
}

func (r *resolver) traceStores(location any, called *ssa.Function) {
	for _, stored := range r.stores[location] {
		r.trace(stored, called)
	}
}

// traceArguments traces what all callers pass for a parameter.
func (r *resolver) traceArguments(param *ssa.Parameter) {
	fn := param.Parent()
	fromEnd := len(fn.Params) - slices.Index(fn.Params, param) // a call through an interface does not list the receiver
	for _, e := range r.graph.CreateNode(fn).In {
		if args := e.Site.Common().Args; fromEnd <= len(args) {
			r.trace(args[len(args)-fromEnd], nil)
		} else {
			r.trace(e.Site.Common().Value, nil)
		}
	}
}

func (r *resolver) guess(v ssa.Value) {
	r.guessed = true
	for fn, node := range r.graph.Nodes {
		if fn == nil || fn.Signature.Recv() != nil || !types.Identical(fn.Signature, v.Type().Underlying()) {
			continue
		}
		for _, e := range node.In {
			if e.Site.Common().StaticCallee() == nil {
				r.found = append(r.found, frame{fn, fn})
				break
			}
		}
	}
}

// encloses reports whether inner is outer, or is declared inside it.
func encloses(outer, inner *ssa.Function) bool {
	for ; inner != nil; inner = inner.Parent() {
		if inner == outer {
			return true
		}
	}
	return false
}

func field(owner types.Type, i int) *types.Var { return owner.Underlying().(*types.Struct).Field(i) }

func isFunc(t types.Type) bool {
	_, ok := t.Underlying().(*types.Signature)
	return ok
}

func byName(a, b *ssa.Function) int { return cmp.Compare(a.String(), b.String()) }

var importDirs = regexp.MustCompile(`[\w.-]+/`)

// shortName returns a function's name with import paths cut down to their last element.
func shortName(fn *ssa.Function) string { return importDirs.ReplaceAllString(fn.String(), "") }
