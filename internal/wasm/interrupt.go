package wasm

// HooksExport is a table in an interruptible module (see Instrument). Its host fills it before the program begins. No
// program has an export of that name.
const HooksExport = globalPrefix + "hooks"

// The functions in that table, by their places.
const (
	// HookTick takes the count (i64) where that has passed LimitExport. If it raises the limit, the program goes on.
	HookTick = iota
	// HookGrow takes the place of memory.grow, with its operand and its result.
	HookGrow

	hooks
)

// withHooks adds to a section what the hooks need there: their types, their table, or its export.
func (m *module) withHooks(id byte, section []byte, there bool) ([]byte, bool) {
	switch id {
	case sectionType:
		return append(appendEntries(section, hooks), 0x60, 1, byte(I64), 0, 0x60, 1, byte(I32), 1, byte(I32)), true
	case sectionTable:
		return append(appendEntries(section, 1), byte(FuncRef), 0, hooks), true
	case sectionExport:
		return appendU32(append(appendName(appendEntries(section, 1), HooksExport), byte(KindTable)), uint32(len(m.tables))), true
	}
	return section, there
}

func (w *functionWriter) callHook(hook int) {
	w.emitIndex(opI32Const, uint32(hook))
	w.emitIndex(opCallIndirect, uint32(len(w.m.types)+hook))
	w.out = appendU32(w.out, uint32(len(w.m.tables)))
}

// tick takes the condition that the limit was passed. It gives the host its turn then, and compares again.
func (w *functionWriter) tick(depth int) {
	w.ticks = append(w.ticks, len(w.out))
	w.out = append(w.out, byte(opIf), 0x40)
	w.emitIndex(opLocalGet, w.count)
	w.callHook(HookTick)
	w.passed()
	w.emitIndex(opBrIf, uint32(depth+1))
	w.emit(opEnd)
}

// hints is a section that tells engines how rare ticks are. Without it they keep a loop's values on the stack, for the
// sake of the call.
type hints struct {
	functions uint32
	entries   []byte
}

// add takes the places of a function's ticks, whose code begins behind so many bytes of locals.
func (h *hints) add(function, locals int, ticks []int) {
	if len(ticks) == 0 {
		return
	}
	h.functions++
	h.entries = appendU32(appendU32(h.entries, uint32(function)), uint32(len(ticks)))
	for _, at := range ticks {
		h.entries = append(appendU32(h.entries, uint32(locals+at)), 1, 0) // one byte: not taken
	}
}

func (h *hints) appendTo(module []byte) []byte {
	if h.functions == 0 {
		return module
	}
	return appendSection(module, sectionCustom, append(appendU32(appendName(nil, "metadata.code.branch_hint"), h.functions), h.entries...))
}
