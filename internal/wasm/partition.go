package wasm

import (
	"encoding/binary"
	"slices"
	"strconv"
	"strings"
)

// The names by which the parts of a partitioned module find each other and their host.
const (
	// CoreModule is the name under which the host offers the core's exports to the units.
	CoreModule = "sheaf_core"

	// LoadImport is a function of LoaderModule that takes one i32. It must instantiate Units.Lookup of that number.
	LoaderModule, LoadImport = "sheaf_loader", "load"

	sharedPrefix = "#" // of the exports that exist for the units
)

// Bounds that keep a partition in proportion to its module.
const (
	maxSharedGlobals = 64 // with those of the meter
	functionOverhead = 64 // what compiling an empty function costs, in bytes of code
)

// Units holds the units of a partitioned module, in a form that can be used straight from a mapped file. It begins with
// the start and the end of a unit for each slot of the two tables.
type Units []byte

// Lookup returns the unit that fills a slot, or nil.
func (u Units) Lookup(slot uint32) []byte {
	if int64(slot) >= int64(len(u)/8) {
		return nil
	}
	entry := u[8*int(slot):]
	from, to := binary.LittleEndian.Uint32(entry), binary.LittleEndian.Uint32(entry[4:])
	if from >= to || int64(to) > int64(len(u)) {
		return nil
	}
	return u[from:to:to]
}

// PartSizes gives the approximate bytes of code in each part of a module.
type PartSizes struct {
	Core, Unit int
	ColdUnit   int // a unit of Cold functions, few of which will run
}

// Partition splits a module that Rewrite made, so that an engine needs to compile only the code that runs. The core has
// the memory, the globals, the exports and the first functions. Each unit is a module with some of the others. With a
// profile, the core has only functions of the first training run, and each unit has those of one run. The meter is
// already built in, so the counted work does not change.
//
// Calls into a unit go through a table: indirect calls through the program's, and direct calls through a second one.
// At first the unit's slots hold stubs, one for each signature. Callers leave the slot's number in a global. A stub
// passes that number to LoadImport, and repeats the call once the unit has filled its slots.
//
// A module that could observe the stubs, or that names its data segments, is returned whole and without units.
// Errors are those of Inspect.
func Partition(module []byte, profile Profile, sizes PartSizes) (core []byte, units Units, err error) {
	m, err := read(module)
	if err != nil {
		return nil, nil, err
	}
	p := m.plan(profile, sizes)
	if p == nil {
		return module, nil, nil
	}
	return p.core(), p.units(), nil
}

// checkLargeCode refuses more code than a volunteer can compile at once, unless Partition can split it. The code must
// have been validated.
func (m *module) checkLargeCode() error {
	if m.codeBytes <= MaxBytes {
		return nil
	}
	info := m.info()
	divisible := m.divisible() && !m.whole && (&partition{m: m}).readTable()
	if !divisible || len(m.globals) > maxSharedGlobals/2 || info.Checkpoints() && !info.Steps {
		return tooLarge("it has over %d MiB of code, which volunteers cannot compile in parts: that needs one fixed table, at most %d globals, "+
			"and no references, passive data or calls to %s", MaxBytes>>20, maxSharedGlobals/2, CheckpointedImport)
	}
	return nil
}

// plan returns nil for a module that must stay whole.
func (m *module) plan(profile Profile, sizes PartSizes) *partition {
	if len(profile) == 0 && m.codeBytes <= sizes.Core || !m.divisible() {
		return nil
	}
	p := &partition{m: m}
	p.assign(profile, sizes)
	divisible := p.readTable() && p.findUses()
	if !divisible {
		return nil
	}
	return p
}

// divisible checks the declarations of a module for what Partition does not support.
func (m *module) divisible() bool {
	return len(m.tables) == 1 && m.tables[0].of == FuncRef && len(m.memories) == 1 && m.misplaced == "" &&
		len(m.imports) == m.importedFunctions && len(m.globals) <= maxSharedGlobals &&
		!slices.ContainsFunc(m.exports, func(e Export) bool { return strings.HasPrefix(e.Name, sharedPrefix) }) &&
		!slices.ContainsFunc(m.globals, func(g global) bool { return g.typ.reference() }) &&
		!slices.ContainsFunc(m.types, func(t FuncType) bool {
			return slices.ContainsFunc(slices.Concat(t.Params, t.Results), ValueType.reference)
		}) &&
		!slices.ContainsFunc(m.bodies, func(b body) bool {
			return slices.ContainsFunc(b.locals, func(g localGroup) bool { return g.typ.reference() })
		})
}

// indivisible reports whether an instruction could observe the stubs, or names a segment.
func (op opcode) indivisible() bool {
	return op.lasting() || op == opMemoryInit || op == opTableGet || op == opRefFunc || op == opRefNull
}

// partition is the plan for Partition. Part 0 is the core, which also owns the imported functions.
type partition struct {
	m      *module
	parts  [][]uint32 // the functions that each part defines
	owner  []int      // by function
	uses   [][]uint32 // by body: the offsets of the instructions that name a function or a type
	slots  []uint32   // the function in each slot: first of the program's table, then of the second table
	slotOf []uint32   // by function: its slot in the second table, or noIndex
	shared []bool     // by function: the core exports it to the units
}

const noIndex = 1<<32 - 1

func (p *partition) programSlots() uint32 { return p.m.tables[0].limits.Min }

// slotGlobal is the global in which a caller leaves the number of the slot.
func (p *partition) slotGlobal() uint32 { return uint32(len(p.m.globals)) }

// locate returns the table that has a slot, and the slot's index there.
func (p *partition) locate(slot uint32) (table, index uint32) {
	if slot < p.programSlots() {
		return 0, slot
	}
	return 1, slot - p.programSlots()
}

// assign keeps the linker's order, in which related functions are close together.
func (p *partition) assign(profile Profile, sizes PartSizes) {
	m := p.m
	exported := make([]bool, len(m.functions))
	for _, e := range m.exports {
		if e.Kind == KindFunction {
			exported[e.Index] = true
		}
	}
	p.parts, p.owner = make([][]uint32, 1), make([]int, len(m.functions))
	runs := make(Profile, len(m.bodies))
	copy(runs, profile)
	filling := [Cold + 1]struct{ part, room int }{0: {room: sizes.Core}} // by training run
	for i, b := range m.bodies {
		function, size := m.importedFunctions+i, b.to-b.from+functionOverhead
		if !exported[function] {
			f := &filling[runs[i]]
			if size > f.room {
				f.part, f.room = len(p.parts), sizes.Unit
				if runs[i] == Cold {
					f.room = sizes.ColdUnit
				}
				p.parts = append(p.parts, nil)
			}
			p.owner[function], f.room = f.part, f.room-size
		}
		p.parts[p.owner[function]] = append(p.parts[p.owner[function]], uint32(function))
	}
}

// readTable fills the program's slots, and reports whether all element segments are of the kind that linkers write.
func (p *partition) readTable() bool {
	p.slots = slices.Repeat([]uint32{noIndex}, int(p.programSlots()))
	content, _ := p.m.content(sectionElement)
	r := reader{module: content, end: len(content)}
	for range r.u32() {
		flags := r.u32()
		if flags != 0 {
			return false
		}
		first := p.m.readConstant(&r, I32)
		for i := range r.u32() {
			p.slots[first+i] = r.u32()
		}
	}
	return true
}

// findUses finds the calls between parts, and reports whether the code leaves tables and references alone.
func (p *partition) findUses() bool {
	m := p.m
	p.uses, p.shared = make([][]uint32, len(m.bodies)), make([]bool, len(m.functions))
	p.slotOf = slices.Repeat([]uint32{noIndex}, len(m.functions))
	crossed := make([]bool, len(m.functions))
	var in instruction
	for i := range m.bodies {
		r := m.bodies[i].reader(m.bytes)
		for r.more() {
			at := uint32(r.at)
			in.decode(&r)
			switch {
			case in.op.indivisible():
				return false
			case in.op == opCall:
				crossed[in.index] = crossed[in.index] || p.owner[in.index] != p.owner[m.importedFunctions+i]
				p.uses[i] = append(p.uses[i], at)
			case in.op == opCallIndirect, in.op >= opBlock && in.op <= opIf && in.index < blockResult:
				p.uses[i] = append(p.uses[i], at)
			}
		}
	}
	for function := m.importedFunctions; function < len(m.functions); function++ {
		switch {
		case !crossed[function]:
		case p.owner[function] == 0:
			p.shared[function] = true
		default:
			p.slotOf[function], p.slots = uint32(len(p.slots)), append(p.slots, uint32(function))
		}
	}
	return true
}

func (p *partition) units() Units {
	filled := make([][]uint32, len(p.parts))
	for slot, function := range p.slots {
		if function != noIndex {
			filled[p.owner[function]] = append(filled[p.owner[function]], uint32(slot))
		}
	}
	units := make(Units, 8*len(p.slots), 8*len(p.slots)+p.m.codeBytes+p.m.codeBytes/8)
	for part := 1; part < len(p.parts); part++ {
		from := len(units)
		units = append(units, p.unit(part, filled[part])...)
		for _, slot := range filled[part] {
			binary.LittleEndian.PutUint32(units[8*slot:], uint32(from))
			binary.LittleEndian.PutUint32(units[8*slot+4:], uint32(len(units)))
		}
	}
	return units
}

// sharedName is the name under which the core exports something to the units.
func sharedName(kind Kind, index uint32) string {
	return sharedPrefix + strconv.Itoa(int(kind)) + strconv.FormatUint(uint64(index), 36)
}
