package lockcheck

import (
	"go/token"
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// walk is a breadth-first search of the code that a holder of the mutex runs or waits for.
type walk struct {
	*Program
	mutex    string
	queue    []region
	entered  map[frame]bool
	held     map[string]bool // mutexes whose critical sections are in the queue
	reported map[ssa.Instruction]bool
	findings []Finding
}

// frame is a function on a path.
//
// Functions that are passed as arguments are followed from the call that passes them. So a helper such as
// each(fn) is blamed only for the callbacks that it gets under the lock, not for those that it gets elsewhere.
type frame struct {
	fn *ssa.Function
	// called is the outermost function, of fn and those that enclose it, whose call is on the path: its arguments have
	// been followed already. It is nil in the function that takes the lock.
	called *ssa.Function
}

// region is a critical section, or the whole body of a function that is called from one.
type region struct {
	frame
	code []ssa.Instruction
	path *step
}

// hold queues all critical sections of a mutex.
func (w *walk) hold(mutex string, path *step) {
	if w.held[mutex] {
		return
	}
	w.held[mutex] = true
	for _, lock := range w.locks[mutex] {
		locked := &step{path, lock, shortName(lock.Parent()) + " holds " + mutex}
		code, leak := w.criticalSection(lock, mutex)
		if leak != nil {
			w.report(leak, locked, "returns without unlocking "+mutex+", which this check cannot follow")
		}
		w.queue = append(w.queue, region{frame{fn: lock.Parent()}, code, locked})
	}
}

// criticalSection returns the instructions that can run between a lock and its unlock, and the return statement, if
// any, that leaves the mutex locked.
func (p *Program) criticalSection(lock *ssa.Call, mutex string) (code []ssa.Instruction, leak ssa.Instruction) {
	unlocks := func(i ssa.Instruction) bool {
		name, locks := p.mutexOp(i)
		return name == mutex && !locks
	}
	deferred := slices.ContainsFunc(body(lock.Parent()), func(i ssa.Instruction) bool {
		_, ok := i.(*ssa.Defer)
		return ok && unlocks(i)
	})
	seen := map[*ssa.BasicBlock]bool{}
	var scan func(b *ssa.BasicBlock, from int)
	scan = func(b *ssa.BasicBlock, from int) {
		for _, i := range b.Instrs[from:] {
			switch i.(type) {
			case *ssa.Call:
				if unlocks(i) {
					return
				}
			case *ssa.Return:
				if !deferred {
					leak = i
				}
			}
			code = append(code, i)
		}
		for _, next := range b.Succs {
			if !seen[next] {
				seen[next] = true
				scan(next, 0)
			}
		}
	}
	scan(lock.Block(), slices.Index(lock.Block().Instrs, ssa.Instruction(lock))+1)
	return code, leak
}

func body(fn *ssa.Function) (code []ssa.Instruction) {
	for _, b := range fn.Blocks {
		code = append(code, b.Instrs...)
	}
	return code
}

// follow checks a region, and queues what it calls.
func (w *walk) follow(r region) {
	for _, i := range r.code {
		switch i := i.(type) {
		case *ssa.Send:
			w.report(i, r.path, "sends on a channel")
		case *ssa.UnOp:
			if i.Op == token.ARROW {
				w.report(i, r.path, "receives from a channel")
			}
		case *ssa.Select:
			if i.Blocking {
				w.report(i, r.path, "waits in a select")
			}
		case *ssa.Go: // the new goroutine does not hold the lock
		case ssa.CallInstruction:
			w.call(r, i)
		}
	}
}

func (w *walk) call(r region, site ssa.CallInstruction) {
	switch mutex, locks := w.mutexOp(site); {
	case locks && mutex == w.mutex:
		w.report(site, r.path, "locks "+mutex+" again")
		return
	case locks && mutex != "":
		w.hold(mutex, &step{r.path, site, "waits for " + mutex})
		return
	case mutex != "":
		return
	}
	call := site.Common()
	if _, builtin := call.Value.(*ssa.Builtin); builtin {
		return
	}
	if call.IsInvoke() && isIO(call.Value.Type(), call.Method.Name()) {
		w.report(site, r.path, "calls "+call.Method.FullName())
		return
	}
	for _, callee := range w.callees(site, r.called) {
		w.enter(r, site, callee, "calls ")
	}
	if callee := call.StaticCallee(); callee != nil && runsCallbackElsewhere(callee) {
		return
	}
	for _, arg := range call.Args {
		if !isFunc(arg.Type()) {
			continue
		}
		callbacks, _ := w.resolve(arg, r.called)
		for _, callback := range callbacks {
			w.enter(r, site, callback, "passes ")
		}
	}
}

// enter queues a function, or judges it by name if it is external.
func (w *walk) enter(r region, site ssa.CallInstruction, f frame, verb string) {
	what := verb + shortName(f.fn)
	switch {
	case len(f.fn.Blocks) == 0:
		if mayBlock(f.fn, site.Common()) {
			w.report(site, r.path, what)
		}
	case !w.entered[f]:
		w.entered[f] = true
		w.queue = append(w.queue, region{f, body(f.fn), &step{r.path, site, what}})
	}
}

func (w *walk) report(at ssa.Instruction, path *step, problem string) {
	if !w.reported[at] {
		w.reported[at] = true
		w.findings = append(w.findings, Finding{problem, w.describe(&step{path, at, problem})})
	}
}

// mutexOp returns the mutex that an instruction locks or unlocks. The name is empty if the instruction does neither,
// or if the mutex is neither a field nor a variable.
func (p *Program) mutexOp(i ssa.Instruction) (mutex string, locks bool) {
	site, ok := i.(ssa.CallInstruction)
	if !ok || site.Common().StaticCallee() == nil {
		return "", false
	}
	switch site.Common().StaticCallee().String() {
	case "(*sync.Mutex).Lock", "(*sync.RWMutex).Lock", "(*sync.RWMutex).RLock", "(*sync.Mutex).TryLock", "(*sync.RWMutex).TryLock", "(*sync.RWMutex).TryRLock":
		locks = true
	case "(*sync.Mutex).Unlock", "(*sync.RWMutex).Unlock", "(*sync.RWMutex).RUnlock":
	default:
		return "", false
	}
	switch v := p.declaration(site.Common().Args[0]).(type) {
	case *ssa.FieldAddr:
		owner := v.X.Type().Underlying().(*types.Pointer).Elem()
		mutex = types.TypeString(owner, (*types.Package).Name) + "." + field(owner, v.Field).Name()
	case *ssa.Global:
		mutex = v.Pkg.Pkg.Name() + "." + v.Name()
	case *ssa.Alloc:
		mutex = v.Comment + " in " + shortName(v.Parent())
	}
	return mutex, locks
}
