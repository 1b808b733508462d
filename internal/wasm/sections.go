package wasm

import (
	"slices"
)

func (m *module) readTypes(r *reader) {
	n := r.count("types", maxTypes)
	m.types = make([]FuncType, 0, n)
	for range n {
		if b := r.byte(); r.err == nil && b != 0x60 {
			if b == 0x5e || b == 0x5f || b == 0x4e || b == 0x4f || b == 0x50 {
				r.fail(unsupported("uses garbage-collected types: build for a target with linear memory, such as C, C++, Rust or Go"))
			}
			r.invalid("invalid type form 0x%02x", b)
		}
		t := FuncType{Params: r.valueTypes("parameters in one function", maxParams)}
		t.Results = r.valueTypes("results in one function", maxResults)
		if r.err != nil {
			return
		}
		m.types = append(m.types, t)
	}
}

func (m *module) readImports(r *reader) {
	for range r.count("imports", maxImports) {
		in := Import{Module: r.name(), Name: r.name()}
		kind := r.byte()
		in.Kind = Kind(kind)
		switch in.Kind {
		case KindFunction:
			t := r.u32()
			if r.err == nil && int(t) >= len(m.types) {
				r.invalid("the import %s.%s uses type index %d, but there are only %d types", clip(in.Module), clip(in.Name), t, len(m.types))
				return
			}
			if r.err == nil {
				in.Func = m.types[t]
			}
			m.functions = append(m.functions, t)
			m.importedFunctions++
		case KindTable:
			m.tables = append(m.tables, r.table())
		case KindMemory:
			m.memories = append(m.memories, r.memory())
		case KindGlobal:
			m.globals = append(m.globals, r.globalType())
			m.importedGlobals++
		default:
			if kind == kindTag {
				r.fail(unsupported("uses exceptions (an imported tag): build it with sheaf c++, or with -fno-exceptions"))
			}
			r.invalid("unknown import kind %d", kind)
		}
		if r.err != nil {
			return
		}
		m.imports = append(m.imports, in)
	}
}

func (m *module) readFunctions(r *reader) {
	n := r.count("functions", maxFuncs)
	m.functions = slices.Grow(m.functions, n)
	for range n {
		m.functions = append(m.functions, r.u32())
	}
}

// limits reads the size of a table or a memory; most is what its addresses reach.
func (r *reader) limits(what string, most uint64) Limits {
	flags := r.byte()
	switch {
	case r.err != nil:
	case flags&2 != 0 && flags < 8:
		r.fail(unsupported("shares its memory between threads: build without -pthread and --shared-memory"))
	case flags&4 != 0 && flags < 8:
		r.fail(unsupported("uses 64-bit addresses (memory64): build for wasm32, not wasm64"))
	case flags > 1:
		r.invalid("the limits of a %s have invalid flags 0x%02x", what, flags)
	}
	l := Limits{Min: r.u32(), HasMax: flags == 1}
	if l.HasMax {
		l.Max = r.u32()
	}
	if uint64(l.Min) > most || uint64(l.Max) > most {
		r.invalid("a %s cannot be larger than %d", what, most)
	}
	if l.HasMax && l.Min > l.Max {
		r.invalid("a %s has an initial size of %d, above its maximum of %d", what, l.Min, l.Max)
	}
	return l
}

func (r *reader) memory() Limits { return r.limits("memory", maxPages) }

func (r *reader) table() table {
	return table{r.referenceType(), r.limits("table", 1<<32-1)}
}

func (r *reader) globalType() global {
	g := global{typ: r.valueType()}
	mutable := r.byte()
	if mutable > 1 {
		r.invalid("a global is neither constant nor mutable")
	}
	g.mutable = mutable == 1
	return g
}

func (m *module) readGlobals(r *reader) {
	for range r.count("globals", maxGlobals) {
		g := r.globalType()
		g.value = m.readConstant(r, g.typ)
		if r.err != nil {
			return
		}
		m.globals = append(m.globals, g)
	}
}

func (m *module) readExports(r *reader) {
	n := r.count("exports", maxExports)
	seen := make(map[string]struct{}, n)
	for range n {
		e := Export{Name: r.name()}
		kind := r.byte()
		e.Kind, e.Index = Kind(kind), r.u32()
		if r.err != nil {
			return
		}
		there := 0
		switch e.Kind {
		case KindFunction:
			there = len(m.functions)
		case KindTable:
			there = len(m.tables)
		case KindMemory:
			there = len(m.memories)
		case KindGlobal:
			there = len(m.globals)
		default:
			r.invalid("unknown export kind %d", kind)
		}
		if int64(e.Index) >= int64(there) {
			r.invalid("the export %s refers to %s index %d, but there are only %d", clip(e.Name), e.Kind, e.Index, there)
			return
		}
		if e.Kind == KindFunction {
			if t := m.functions[e.Index]; int(t) < len(m.types) {
				e.Func = m.types[t]
			}
			m.declare(e.Index)
		}
		if _, twice := seen[e.Name]; twice {
			r.invalid("it exports %s twice", clip(e.Name))
		}
		seen[e.Name] = struct{}{}
		m.exports = append(m.exports, e)
	}
}

// declare notes that a function is named outside of code, so that code may take a reference to it.
func (m *module) declare(function uint32) {
	if m.declared == nil {
		m.declared = make([]bool, len(m.functions))
	}
	m.declared[function] = true
}

// take notes that a reference to a function can reach a table.
func (m *module) take(function uint32) {
	m.declare(function)
	if m.taken == nil {
		m.taken = make([]bool, len(m.functions))
	}
	m.taken[function] = true
}

// readConstant reads the value of a global or an offset: one constant, and an end. It returns that of an i32.
func (m *module) readConstant(r *reader, want ValueType) uint32 {
	var in instruction
	in.decode(r)
	if r.err != nil {
		return 0
	}
	value, got := uint32(in.number), anyType
	switch in.op {
	case opI32Const, opI64Const, opF32Const, opF64Const, opV128Const:
		got = in.op.shape().pushes[0]
	case opRefNull:
		got = in.typ
	case opRefFunc:
		if int64(in.index) >= int64(len(m.functions)) {
			r.invalid("a reference uses function index %d, but there are only %d functions", in.index, len(m.functions))
			return 0
		}
		m.take(in.index)
		got = FuncRef
	case opGlobalGet:
		if int64(in.index) >= int64(m.importedGlobals) || m.globals[in.index].mutable {
			r.invalid("a constant depends on global %d, which is not an imported constant", in.index)
			return 0
		}
		got = m.globals[in.index].typ
	}
	if got != want {
		r.invalid("a constant has type %s, expected %s", got, want)
		return 0
	}
	if in.decode(r); r.err == nil && in.op != opEnd {
		r.fail(unsupported("uses extended constant expressions: build without -mextended-const"))
	}
	return value
}

// readElements reads what fills tables. The bits of a segment's first number say that it is passive or only declared
// (1), that it names a table or is only declared (2), and that its elements are expressions (4).
func (m *module) readElements(r *reader) {
	for range r.count("element segments", maxSegments) {
		flags := r.u32()
		if flags > 7 {
			r.invalid("an element segment has invalid flags %d", flags)
		}
		of, room := FuncRef, int64(maxElements)
		if flags&1 == 0 {
			of, room = m.readElementTable(r, flags&2 != 0)
		}
		kind := FuncRef
		switch {
		case flags&3 == 0:
		case flags&4 != 0:
			kind = r.referenceType()
		default:
			if b := r.byte(); b != 0 && r.err == nil {
				r.invalid("an element segment has unknown kind 0x%02x", b)
			}
		}
		if flags&1 == 0 && kind != of {
			r.invalid("an element segment of type %s initializes a table of type %s", kind, of)
		}
		n := r.count("elements in one segment", maxElements)
		if m.filling += n; m.filling > maxElements {
			r.fail(tooLarge("it has more than %d elements", maxElements))
		}
		if int64(n) > room {
			m.misplaced = "an element segment outside the bounds of its table"
		}
		for i := 0; i < n && r.err == nil; i++ {
			if flags&4 != 0 {
				m.readConstant(r, kind)
			} else if f := r.u32(); int64(f) >= int64(len(m.functions)) {
				r.invalid("an element uses function index %d, but there are only %d functions", f, len(m.functions))
			} else {
				m.take(f)
			}
		}
		if r.err != nil {
			return
		}
		m.elements = append(m.elements, kind)
		m.dynamic = m.dynamic || flags&3 == 1 || flags&4 != 0
	}
}

// readElementTable reads which table a segment fills, and where. It returns its type, and the room left there.
func (m *module) readElementTable(r *reader, named bool) (of ValueType, room int64) {
	index := uint32(0)
	if named {
		index = r.u32()
	}
	if r.err == nil && int64(index) >= int64(len(m.tables)) {
		r.invalid("an element segment uses table index %d, but there are only %d tables", index, len(m.tables))
	}
	from := m.readConstant(r, I32)
	if r.err != nil {
		return FuncRef, 0
	}
	return m.tables[index].of, int64(m.tables[index].limits.Min) - int64(from)
}

func (m *module) readData(r *reader) {
	m.segments = r.count("data segments", maxSegments)
	for i := range m.segments {
		flags := r.u32()
		if flags > 2 {
			r.invalid("a data segment has invalid flags %d", flags)
		}
		if flags == 2 && r.u32() != 0 {
			r.fail(errMultiMemory)
		}
		room, from := int64(1<<32), int64(-1)
		if flags != 1 {
			if len(m.memories) == 0 {
				r.invalid("a data segment initializes memory, but the module has no memory")
			}
			from = int64(m.readConstant(r, I32))
			if r.err != nil {
				return
			}
			room = int64(m.memories[0].Min)<<16 - from
		}
		n := r.size("a data segment")
		if int64(n) > room {
			m.misplaced = "a data segment outside its initial memory"
		}
		if data := r.bytes(n); from >= 0 {
			m.active = append(m.active, dataSegment{uint32(i), from, data})
			m.dataEnd = max(m.dataEnd, from+int64(n))
		}
		m.dataBytes += n
		if r.err != nil {
			return
		}
	}
}

// readCode notes where each function's instructions are.
func (m *module) readCode(r *reader) {
	m.codeBytes = r.left()
	n := r.count("functions", maxFuncs)
	m.bodies = make([]body, 0, n)
	for i := range n {
		size := r.size("a function")
		if size > maxBody {
			r.fail(tooLarge("function %d is %d bytes long, but the limit is %d bytes: split the function", m.importedFunctions+i, size, maxBody))
			return
		}
		part := r.part(size)
		m.bodies = append(m.bodies, m.readBody(&part))
		if part.err != nil {
			r.fail(part.err)
			return
		}
	}
}

func (m *module) readBody(r *reader) body {
	var b body
	total := uint64(0)
	function := m.importedFunctions + len(m.bodies)
	if function < len(m.functions) && int64(m.functions[function]) < int64(len(m.types)) {
		total = uint64(len(m.typeOf(function).Params))
	}
	groups := r.count("groups of locals", allLocals)
	if groups > 0 {
		b.locals = make([]localGroup, 0, groups)
	}
	for range groups {
		g := localGroup{r.u32(), r.valueType()}
		if total += uint64(g.count); total > allLocals { // a rewritten function may have so many
			r.fail(tooLarge("function %d has %d local variables, but the limit is %d: split the function", function, total, maxLocals))
		}
		if r.err != nil {
			return b
		}
		b.count += g.count
		b.locals = append(b.locals, g)
	}
	b.from, b.to = r.at, r.end
	return b
}

// checkSegments refuses what engines lay out differently: elements that do not fit, and references to the host's
// things.
func (m *module) checkSegments() error {
	if m.misplaced != "" {
		return unsupported("has %s: rebuild it with a linker that supports WebAssembly", m.misplaced)
	}
	if slices.Contains(m.elements, ExternRef) {
		return unsupported("initializes a table with host references, which Sheaf does not provide: build without externref")
	}
	return nil
}
