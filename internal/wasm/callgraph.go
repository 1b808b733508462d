package wasm

import (
	"math"
	"slices"
)

// How much native stack a program may take. An engine must have room for both, and for what it needs itself: its frames
// are as a rule smaller than what is counted here.
const (
	// stackBudget is for the frames of functions that count theirs, in bytes.
	stackBudget = 2 << 20

	// stackReserve bounds the frames that can be on the stack together without being counted.
	stackReserve = 64 << 10

	// workReserve bounds what a function can do, with all that it calls, before somebody compares the limit.
	workReserve = 1000
)

// role is what a function does for the meter when it is called.
type role struct {
	frame   int64 // it takes so many bytes from the stack's budget; 0 if it does not count
	nests   bool  // it counts, or something that it calls
	limited bool  // it compares the limit
}

// node is a function, or a type: an indirect call goes to its type, and on to all that a table can hold of it.
type node struct {
	role
	calls     []int32 // other nodes, once for each call in its code
	size      int64   // the bytes that it has on the stack
	work      int64   // what it can do, with all that it calls, before somebody compares the limit
	uncounted int64   // the bytes that it, and all that it calls, can have on the stack without counting

	order int32 // when it was found, from 1; 0 is not yet, and done is for good
	low   int32 // the order of the first node that it reaches and that is not done
	next  int32 // the call that comes next
}

const done = math.MaxInt32

// callGraph gives functions their roles. Those that can be on the stack more than once must count: Tarjan's algorithm
// finds them, as groups of nodes that reach each other, after all that they call.
type callGraph struct {
	nodes     []node // functions first
	functions int
	path      []int32 // from where the search began to where it is
	open      []int32 // found and not done
	found     int32
}

func (g *callGraph) search(from int32) {
	if g.nodes[from].order == 0 {
		g.enter(from)
	}
	for len(g.path) > 0 {
		at := g.path[len(g.path)-1]
		n := &g.nodes[at]
		if int(n.next) < len(n.calls) {
			to := n.calls[n.next]
			n.next++
			if g.nodes[to].order == 0 {
				g.enter(to)
			}
			n.low = min(n.low, g.nodes[to].order)
			continue
		}
		g.path = g.path[:len(g.path)-1]
		if len(g.path) > 0 {
			caller := &g.nodes[g.path[len(g.path)-1]]
			caller.low = min(caller.low, n.low)
		}
		if n.low == n.order {
			g.finish(at)
		}
	}
}

func (g *callGraph) enter(at int32) {
	g.found++
	g.nodes[at].order, g.nodes[at].low = g.found, g.found
	g.path, g.open = append(g.path, at), append(g.open, at)
}

// finish gives their roles to a node and to what was found behind it and is not done: together they are a group.
func (g *callGraph) finish(first int32) {
	start := len(g.open) - 1
	for g.open[start] != first {
		start--
	}
	group := g.open[start:]
	g.open = g.open[:start]
	again, below := len(group) > 1, int64(0)
	nests := false
	for _, at := range group {
		for _, to := range g.nodes[at].calls {
			again = again || to == at
			below = max(below, g.nodes[to].uncounted) // still 0 in the group
			nests = nests || g.nodes[to].nests
		}
	}
	for _, at := range group {
		n := &g.nodes[at]
		if int(at) < g.functions && (again || n.size+below > stackReserve) {
			n.frame, n.limited = n.size, true
		}
		n.nests = nests || again || n.frame > 0
	}
	for _, at := range group {
		g.bound(at, below)
	}
	for _, at := range group {
		g.nodes[at].order = done
	}
}

// bound says what a node can do before others look.
func (g *callGraph) bound(at int32, below int64) {
	n := &g.nodes[at]
	n.uncounted = below
	if n.frame == 0 {
		n.uncounted += n.size
	}
	for _, to := range n.calls {
		switch called := &g.nodes[to]; {
		case called.limited:
		case int(at) < g.functions:
			n.work += called.work
		default:
			n.work = max(n.work, called.work)
		}
	}
	n.limited = n.limited || int(at) < g.functions && n.work > workReserve
}

// CallWeights is what calls of the system cost in a version of the meter, beside the instruction itself.
type CallWeights struct {
	Call   uint64 // each call, one that fails too
	Item   uint64 // each thing of a list that a call goes through
	Letter uint64 // each byte that is looked at by itself: of a path, a name, or a random one
	Moved  uint8  // n bytes that are moved at once cost n >> Moved
	Grown  uint8  // a file that becomes n bytes longer costs n >> Grown

	// Terms is for matrix products of i8, f32 and f64: n multiplications cost n >> Terms, and each element of C one.
	Terms [3]uint8
}

// WeightsOfCalls returns what calls cost in a version of the meter. Its error wraps ErrMeter.
func WeightsOfCalls(version uint16) (CallWeights, error) {
	meter, err := findMeter(version)
	if err != nil {
		return CallWeights{}, err
	}
	return CallWeights{Call: 512, Item: 32, Letter: 4, Moved: 3, Grown: 6, Terms: meter.terms}, nil
}

// trace returns where each body has NaNs to replace, and the roles of all functions, imported ones first.
func (m *module) trace() ([][]fix, []role) {
	if m.taken == nil {
		m.taken = make([]bool, len(m.functions))
	}
	t := &tracer{m: m, kept: map[uint32]bool{}}
	g := &callGraph{functions: len(m.functions)}
	typeNodes := g.addTypes(m)
	for _, e := range m.exports {
		if e.Kind == KindFunction {
			g.nodes[e.Index].limited = true // the host calls it, and may have set no limit
		}
	}
	fixes := make([][]fix, len(m.bodies))
	for i := range m.bodies {
		t.function(i)
		slices.SortFunc(t.fixes, func(a, b fix) int { return int(a.at) - int(b.at) })
		fixes[i] = slices.Clone(t.fixes)
		n := &g.nodes[m.importedFunctions+i]
		n.work, n.size = t.work, m.frameSize(i, t.height)
		n.calls = slices.Clone(t.calls)
		for j, call := range n.calls {
			if call < 0 {
				n.calls[j] = typeNodes[^call]
			}
		}
	}
	for f, taken := range m.taken {
		if taken {
			n := &g.nodes[typeNodes[m.functions[f]]]
			n.calls = append(n.calls, int32(f))
		}
	}
	for i := range g.nodes {
		g.search(int32(i))
	}
	roles := make([]role, g.functions)
	for i := range roles {
		roles[i] = g.nodes[i].role
	}
	return fixes, roles
}

// addTypes makes the nodes, and returns that of each type: equal types share one.
func (g *callGraph) addTypes(m *module) []int32 {
	list := make([]int32, len(m.types))
	known := make(map[string]int32, len(m.types))
	next := int32(g.functions)
	for i, t := range m.types {
		key := string(t.Params) + "\x00" + string(t.Results)
		at, there := known[key]
		if !there {
			at = next
			next++
			known[key] = at
		}
		list[i] = at
	}
	g.nodes = make([]node, next)
	return list
}

// frameSize is what a function counts on the stack, in bytes: see the package comment. A part of its code counts
// because engines keep values of their own across calls.
func (m *module) frameSize(i, operands int) int64 {
	b := &m.bodies[i]
	params := m.typeOf(m.importedFunctions + i).Params
	values := int64(len(params)) + int64(b.count) + int64(operands)
	for _, p := range params {
		if p == V128 {
			values++
		}
	}
	for _, g := range b.locals {
		if g.typ == V128 {
			values += int64(g.count)
		}
	}
	return 64 + 8*values + int64(b.to-b.from)/16
}
