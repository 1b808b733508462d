package wasm

import "slices"

const opI32Sub opcode = 0x6b

// vector is the content of a section that is being written.
type vector struct {
	count   uint32
	entries []byte
}

// add appends an entry, and returns its index.
func (v *vector) add(parts ...[]byte) uint32 {
	for _, part := range parts {
		v.entries = append(v.entries, part...)
	}
	v.count++
	return v.count - 1
}

// addBody appends a function's code, behind its size.
func (v *vector) addBody(body []byte) { v.add(appendU32(nil, uint32(len(body))), body) }

func (v *vector) bytes() []byte { return append(appendU32(nil, v.count), v.entries...) }

// partWriter writes the core or a unit. Each part has only the types and imports that it uses, because engines pay for
// all of them whenever they load it.
type partWriter struct {
	*partition
	emitter
	typeIndex, functionIndex map[uint32]uint32 // from the module's indices to the part's

	types, imports, functions, elements, code vector
}

func (p *partition) newWriter() *partWriter {
	return &partWriter{partition: p, typeIndex: map[uint32]uint32{}, functionIndex: map[uint32]uint32{}}
}

func (p *partition) core() []byte {
	m, w := p.m, p.newWriter()
	for function := range uint32(m.importedFunctions) {
		w.importFunction(function)
	}
	load := w.addImport(LoaderModule, LoadImport, KindFunction, appendU32(nil, w.addType(FuncType{Params: []ValueType{I32}})))
	w.define(0)

	var filled []uint32
	for slot, function := range p.slots {
		if function != noIndex {
			filled = append(filled, uint32(slot))
		}
	}
	stubs := map[[2]uint32]uint32{} // by table and type
	w.fill(filled, func(table, function uint32) uint32 {
		if p.owner[function] == 0 {
			return w.functionIndex[function]
		}
		key := [2]uint32{table, m.functions[function]}
		if stubs[key] == 0 {
			stubs[key] = w.imports.count + w.stub(table, m.functions[function], load)
		}
		return stubs[key]
	})

	globals, _ := m.content(sectionGlobal)
	sections := w.sections()
	sections[sectionTable] = slices.Concat([]byte{2}, p.tableType(0), p.tableType(1))
	sections[sectionGlobal] = append(appendEntries(globals, 1), byte(I32), 1, byte(opI32Const), 0, byte(opEnd))
	sections[sectionExport] = encodeExports(w.coreExports())
	return m.withSections(sections)
}

func (w *partWriter) coreExports() []Export {
	exports := slices.Clone(w.m.exports)
	share := func(kind Kind, index uint32) {
		exports = append(exports, Export{Name: sharedName(kind, index), Kind: kind, Index: index})
	}
	share(KindMemory, 0)
	share(KindTable, 0)
	share(KindTable, 1)
	for global := range w.slotGlobal() + 1 {
		share(KindGlobal, global)
	}
	for function, shared := range w.shared {
		if shared {
			share(KindFunction, uint32(function))
		}
	}
	for i, e := range exports {
		if e.Kind == KindFunction {
			exports[i].Index = w.functionIndex[e.Index]
		}
	}
	return exports
}

// unit returns a module that puts a part's functions into its slots when it is instantiated.
func (p *partition) unit(part int, slots []uint32) []byte {
	m, w := p.m, p.newWriter()
	for _, function := range p.parts[part] {
		for _, at := range p.uses[int(function)-m.importedFunctions] {
			in, _ := p.instructionAt(at)
			_, imported := w.functionIndex[in.index]
			if in.op == opCall && p.owner[in.index] == 0 && !imported {
				w.importFunction(in.index)
			}
		}
	}
	w.define(part)
	w.fill(slots, func(_, function uint32) uint32 { return w.functionIndex[function] })

	w.importShared(KindMemory, 0, []byte{0, 0})
	w.importShared(KindTable, 0, p.tableType(0))
	w.importShared(KindTable, 1, p.tableType(1))
	for i, g := range append(slices.Clone(m.globals), global{typ: I32, mutable: true}) {
		typ := []byte{byte(g.typ), 0}
		if g.mutable {
			typ[1] = 1
		}
		w.importShared(KindGlobal, uint32(i), typ)
	}
	return (&module{bytes: m.bytes[:8]}).withSections(w.sections())
}

func (p *partition) instructionAt(at uint32) (in instruction, end int) {
	r := reader{module: p.m.bytes, at: int(at), end: len(p.m.bytes)}
	in.decode(&r)
	return in, r.at
}

func (p *partition) tableType(table uint32) []byte {
	size := p.programSlots()
	if table == 1 {
		size = uint32(len(p.slots)) - size
	}
	return appendU32(appendU32([]byte{byte(FuncRef), 1}, size), size)
}

func (w *partWriter) sections() map[byte][]byte {
	return map[byte][]byte{
		sectionType: w.types.bytes(), sectionImport: w.imports.bytes(), sectionFunction: w.functions.bytes(),
		sectionElement: w.elements.bytes(), sectionCode: w.code.bytes(),
	}
}

func (w *partWriter) addType(t FuncType) uint32 {
	return w.types.add(appendName(appendName([]byte{0x60}, string(t.Params)), string(t.Results)))
}

// useType returns the part's index for one of the module's types.
func (w *partWriter) useType(typ uint32) uint32 {
	index, known := w.typeIndex[typ]
	if !known {
		index = w.addType(w.m.types[typ])
		w.typeIndex[typ] = index
	}
	return index
}

func (w *partWriter) addImport(module, name string, kind Kind, typ []byte) uint32 {
	return w.imports.add(appendName(appendName(nil, module), name), []byte{byte(kind)}, typ)
}

func (w *partWriter) importShared(kind Kind, index uint32, typ []byte) {
	w.addImport(CoreModule, sharedName(kind, index), kind, typ)
}

// importFunction imports a function of the host or of the core.
func (w *partWriter) importFunction(function uint32) {
	from := Import{Module: CoreModule, Name: sharedName(KindFunction, function)}
	if int(function) < w.m.importedFunctions {
		from = w.m.imports[function]
	}
	w.functionIndex[function] = w.addImport(from.Module, from.Name, KindFunction, appendU32(nil, w.useType(w.m.functions[function])))
}

// define writes a part's functions. The imports so far must be exactly its imported functions.
func (w *partWriter) define(part int) {
	for i, function := range w.parts[part] {
		w.functionIndex[function] = w.imports.count + uint32(i)
	}
	for _, function := range w.parts[part] {
		i := int(function) - w.m.importedFunctions
		b := &w.m.bodies[i]
		w.out = appendLocalGroups(w.out[:0], b.locals, 0)
		copied := b.from
		for _, at := range w.uses[i] {
			in, end := w.instructionAt(at)
			w.out, copied = append(w.out, w.m.bytes[copied:at]...), end
			w.translate(in)
		}
		w.out = append(w.out, w.m.bytes[copied:b.to]...)
		w.addFunction(w.m.functions[function])
	}
}

func (w *partWriter) addFunction(typ uint32) uint32 {
	w.code.addBody(w.out)
	return w.functions.add(appendU32(nil, w.useType(typ)))
}

// translate writes an instruction that names a function or a type.
func (w *partWriter) translate(in instruction) {
	switch in.op {
	case opCall:
		index, direct := w.functionIndex[in.index]
		if direct {
			w.emitIndex(opCall, index)
			return
		}
		w.emitI32(w.slotOf[in.index])
		w.emitIndex(opGlobalSet, w.slotGlobal())
		w.emitI32(w.slotOf[in.index] - w.programSlots())
		in = instruction{op: opCallIndirect, index: w.m.functions[in.index], second: 1}
	case opCallIndirect:
		w.emitIndex(opGlobalSet, w.slotGlobal())
		w.emitIndex(opGlobalGet, w.slotGlobal())
	}
	in.index = w.useType(in.index)
	w.write(in)
}

// stub adds the function that stands in a table for all unloaded functions of a type.
func (w *partWriter) stub(table, typ, load uint32) uint32 {
	w.out = append(w.out[:0], 0) // no locals
	w.emitIndex(opGlobalGet, w.slotGlobal())
	w.emitIndex(opCall, load)
	for i := range w.m.types[typ].Params {
		w.emitIndex(opLocalGet, uint32(i))
	}
	w.emitIndex(opGlobalGet, w.slotGlobal())
	w.emitI32(table * w.programSlots())
	w.emit(opI32Sub)
	w.write(instruction{op: opCallIndirect, index: w.useType(typ), second: table})
	w.emit(opEnd)
	return w.addFunction(typ)
}

// fill writes an element segment for each run of neighbouring slots.
func (w *partWriter) fill(slots []uint32, element func(table, function uint32) uint32) {
	var run vector
	for i, slot := range slots {
		table, index := w.locate(slot)
		run.add(appendU32(nil, element(table, w.slots[slot])))
		if i+1 < len(slots) && slots[i+1] == slot+1 && slot+1 != w.programSlots() {
			continue
		}
		const withTableIndex = 2
		head := appendSigned([]byte{withTableIndex, byte(table), byte(opI32Const)}, int64(index+1-run.count))
		w.elements.add(head, []byte{byte(opEnd), 0}, run.bytes())
		run = vector{}
	}
}
