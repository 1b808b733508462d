package wasm

import (
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/task"
)

// The versions of the meter. A program gets the oldest one that counts all it does (Info.Meter), so that as many clients
// as possible can run it.
const (
	BaseMeter   uint16 = 1
	MatrixMeter uint16 = 2 // counts the same, and matrix products

	FolderMeter       uint16 = 3 // BaseMeter under contract w2
	FolderMatrixMeter uint16 = 4 // MatrixMeter under contract w2; schedulers tell by the meter which jobs multiply

	// These two are MatrixMeter and FolderMatrixMeter for large modules. Package task uses the numbers 5, 6 and 9.
	LargeMeter       uint16 = 7
	FolderLargeMeter uint16 = 8

	// These two are MatrixMeter and FolderMatrixMeter for programs with tensors, which cannot be large modules.
	TensorMeter       = task.MeterTensors
	FolderTensorMeter = task.MeterFolderTensors

	NewestMeter = FolderTensorMeter
)

// KnownMeters lists the versions, for messages.
const KnownMeters = "1 to 4, 7, 8, 10 and 11"

// Exports of a rewritten module, for its count and its limit: mutable globals, unsigned i64, zero at first.
const (
	// CountExport is the work that was counted so far.
	CountExport = "sheaf_work"

	// LimitExport is the work that the program may do, below 1<<63. The host sets it between instantiation and
	// StartExport. While it is zero, the program traps where it first compares its work.
	LimitExport = "sheaf_work_limit"
)

// maxRewritten bounds a rewritten module: it grows by a third as a rule, but one made for it may multiply.
const maxRewritten = 128 << 20

// Rewrite returns the module with a meter of the given version built in, and without custom sections. The package
// comment says what the meter counts. The result is a function of the module's contents and the version alone: it is
// the same bytes on every machine and in every later release.
//
// The module must be valid, and Rewrite checks that it is; but what its host has to provide is for Check to say. Errors
// wrap ErrMeter, ErrNotWasm, ErrInvalid, ErrUnsupported, ErrTooLarge, ErrImport when the version is too old for the
// module, or ErrExport when the module already exports a name of the meter.
func Rewrite(module []byte, version uint16) ([]byte, error) {
	m, err := read(module)
	if err != nil {
		return nil, err
	}
	if err := m.checkMeterable(); err != nil {
		return nil, err
	}
	if err := m.validateCode(); err != nil {
		return nil, err
	}
	return m.rewrite(version, false)
}

// Instrument is Check followed by Rewrite, but validates the code only once.
//
// An interruptible module is for a host that cannot reach a program from outside, as a browser cannot. Such a host
// sets LimitExport a little ahead of the count, and so gets a turn every few milliseconds. It also decides whether the
// memory grows. The program is counted and ended exactly as Rewrite's is, but its bytes may change between releases.
func Instrument(module []byte, rules Rules, version uint16, interruptible bool) ([]byte, error) {
	m, err := check(module, rules)
	if err != nil {
		return nil, err
	}
	return m.rewrite(version, interruptible)
}

func findMeter(version uint16) (*meter, error) {
	if int(version) >= len(meters) || meters[version].contract == "" {
		return nil, fmt.Errorf("%w: version %d was requested, but this release of Sheaf supports %s", ErrMeter, version, KnownMeters)
	}
	return &meters[version], nil
}

// checkMeterable refuses what would escape a meter or clash with it.
func (m *module) checkMeterable() error {
	if m.start >= 0 {
		return unsupported("has a start section, which would run before %s is called and before the work limit is set: "+
			"link without --shared-memory, or move that code into %s", StartExport, StartExport)
	}
	for _, e := range m.exports {
		if reserved(e.Name) {
			return fmt.Errorf("%w: it exports %q, a name that Sheaf reserves for metering; rename it", ErrExport, e.Name)
		}
	}
	for i := range m.bodies {
		function := m.importedFunctions + i
		if n := int(m.bodies[i].count) + len(m.typeOf(function).Params); n > maxLocals {
			return tooLarge("function %d has %d local variables, but the limit is %d: split the function", function, n, maxLocals)
		}
	}
	return nil
}

// checkCounted refuses a version of the meter that does not count all that the module imports.
func (m *module) checkCounted(c Contract, version uint16) error {
	const uncounted = "%w: it imports %s, which version %d of the meter does not count; publish the program with meter version %d"
	switch need := meterFor(m.imports); {
	case need == TensorMeter && Large(version):
		return tooLarge("a program that uses tensors can have at most %d MiB", MaxBytes>>20)
	case need == TensorMeter && !task.UsesTensors(version):
		return fmt.Errorf(uncounted, ErrImport, "operations on tensors", version, MeterUnder(c, need))
	case need == MatrixMeter && !Multiplies(version):
		return fmt.Errorf(uncounted, ErrImport, "matrix products", version, MeterUnder(c, need))
	}
	return nil
}

// rewrite copies a validated module by sections. The meter's globals come last, so that no index changes.
func (m *module) rewrite(version uint16, interruptible bool) ([]byte, error) {
	meter, err := findMeter(version)
	if err != nil {
		return nil, err
	}
	if err := m.checkCounted(meter.contract, version); err != nil {
		return nil, err
	}
	fixes, roles := m.trace()
	w := &functionWriter{m: m, roles: roles, interruptible: interruptible}
	code, err := w.writeCode(fixes)
	if err != nil {
		return nil, err
	}
	out := make([]byte, 0, len(m.bytes)-m.codeBytes+len(code)+4096)
	out = append(out, m.bytes[:8]...)
	for _, id := range [...]byte{
		sectionType, sectionImport, sectionFunction, sectionTable, sectionMemory, sectionGlobal,
		sectionExport, sectionElement, sectionDataCount, sectionCode, sectionData,
	} {
		content, there := m.content(id)
		switch id {
		case sectionGlobal:
			content, there = m.meterGlobals(content), true
		case sectionExport:
			content, there = m.meterExports(m.exportEntries(roles)), true
		case sectionFunction:
			if there {
				content = m.declareEntries(content, roles)
			}
		case sectionCode:
			content, out = code, w.hints.appendTo(out)
		}
		if interruptible {
			content, there = m.withHooks(id, content, there)
		}
		if there {
			out = appendSection(out, id, content)
		}
	}
	return out, nil
}

// content is what a section holds.
func (m *module) content(id byte) (content []byte, there bool) {
	for _, s := range m.sections {
		if s.id == id {
			return m.bytes[s.from:s.to], true
		}
	}
	return nil, false
}

// emitter writes instructions that were not in the program.
type emitter struct{ out []byte }

func (w *emitter) emit(op opcode) { w.out = op.append(w.out) }

func (w *emitter) emitIndex(op opcode, index uint32) {
	w.out = appendU32(append(w.out, byte(op)), index)
}

func (w *emitter) write(in instruction) { w.out = in.encode(w.out) }

func (w *emitter) emitI32(number uint32) {
	w.out = appendSigned(append(w.out, byte(opI32Const)), int64(int32(number)))
}

func (w *emitter) emitI64(number int64) {
	w.out = appendSigned(append(w.out, byte(opI64Const)), number)
}

// meter is what sets one version of the meter apart. A version that was released never changes: task checksums name it.
type meter struct {
	contract Contract
	terms    [3]uint8 // see CallWeights.Terms
}

// meters are the versions by number; there is no version 0.
var meters = [...]meter{
	BaseMeter:         {contract: W1},
	MatrixMeter:       {W1, productTerms},
	FolderMeter:       {contract: W2},
	FolderMatrixMeter: {W2, productTerms},
	LargeMeter:        {W1, productTerms},
	FolderLargeMeter:  {W2, productTerms},
	TensorMeter:       {W1, productTerms},
	FolderTensorMeter: {W2, productTerms},
}

var productTerms = [3]uint8{4, 3, 2}

// What lengths cost, in all versions.
const (
	byteShift  = 3                     // an instruction on n bytes costs n >> byteShift more
	pageWeight = 64 << 10 >> byteShift // a page of memory that was added costs this
)

// weightRow gives neighbouring opcodes a weight.
type weightRow struct {
	from, to opcode
	weight   int64
}

// weigh gives the weight of an instruction, 1 if it is not listed. Weights follow the time that BenchmarkWeights
// measures: 1 is about adding two integers, or 0.2 ns on a fast processor.
func weigh(op opcode) int64 { return weightTable[op.row()] }

var weightTable = func() []int64 {
	table := slices.Repeat([]int64{1}, opcodeRows)
	for _, r := range weights {
		for op := r.from; op <= r.to; op++ {
			table[op.row()] = r.weight
		}
	}
	return table
}()

var weights = [...]weightRow{
	{opUnreachable, opLoop, 0}, // structure, for which no machine code is made
	{opElse, opElse, 0},
	{opEnd, opEnd, 0},
	{opReturn, opReturn, 0},
	{opDrop, opDrop, 0},
	{opLocalGet, opLocalTee, 0},
	{opI32Const, opF64Const, 0},
	{opV128Const, opV128Const, 0},

	{opCall, opCall, 8},
	{opCallIndirect, opCallIndirect, 10},
	{opIf, opIf, 2},
	{opBr, opBrIf, 2},
	{opBrTable, opBrTable, 3},

	{0x6d, 0x70, 8}, // division of integers: i32
	{0x7f, 0x82, 8}, // i64

	{0x91, 0x91, 6}, // f32: sqrt
	{0x95, 0x95, 3}, // div
	{0x96, 0x98, 2}, // min, max, copysign
	{0x9f, 0x9f, 8}, // f64: the same
	{0xa3, 0xa3, 5},
	{0xa4, 0xa6, 2},
	{0xa8, 0xab, 2}, // floats to integers
	{0xae, 0xb1, 2},
	{0xfc00, 0xfc07, 4},

	{opShuffle, opShuffle, 2},
	{0xfd62, 0xfd62, 2}, // i8x16: popcnt
	{0xfd6b, 0xfd6d, 2}, // shifts
	{0xfdcc, 0xfdcc, 2}, // i64x2: shr_s
	{0xfdd5, 0xfdd5, 2}, // mul
	{0xfde3, 0xfde3, 6}, // f32x4: sqrt
	{0xfde7, 0xfde7, 3}, // div
	{0xfde8, 0xfde9, 2}, // min, max
	{0xfdef, 0xfdef, 8}, // f64x2: the same
	{0xfdf3, 0xfdf3, 5},
	{0xfdf4, 0xfdf5, 2},
	{0xfdf8, 0xfdff, 3}, // between integers and floats
}

// Strip returns the module without its custom sections, which no program can see. Two builds that differ only there
// become the same bytes. A Profile is kept. Errors are those of Inspect.
func Strip(module []byte) ([]byte, error) {
	m, err := read(module)
	if err != nil {
		return nil, err
	}
	return m.profile.AppendTo(m.withSections(nil)), nil
}

// Unmetered returns a module with the exports of a meter, but nothing counts and nothing stops it. It shows what the
// meter costs, and is never for a program that somebody sent. Errors are those of Inspect.
func Unmetered(module []byte) ([]byte, error) {
	m, err := read(module)
	if err != nil {
		return nil, err
	}
	globals, _ := m.content(sectionGlobal)
	exports, _ := m.content(sectionExport)
	return m.withSections(map[byte][]byte{sectionGlobal: m.meterGlobals(globals), sectionExport: m.meterExports(exports)}), nil
}

// use says who needs the count at the end of a segment.
type use uint8

const (
	useLocal  use = 1 << iota // the next segment of this function
	useGlobal                 // whoever this function calls or returns to
)

// begin starts a segment.
func (w *functionWriter) begin(stale, check bool) {
	w.segment.out, w.cost = w.segment.out[:0], 0
	w.stale, w.check, w.inside, w.emptyLoop = stale, check, w.depth, false
}

// finish writes the segment that was read, behind the code that charges for it, and begins the next one.
func (w *functionWriter) finish(u use) {
	w.charge(u)
	w.out = append(w.out, w.segment.out...)
	w.begin(false, false)
	w.entering = false
}

// charge brings the count up to date at the end of the segment, where its use demands it.
func (w *functionWriter) charge(u use) {
	if w.check {
		u |= useLocal
	}
	toLocal := u&useLocal != 0 && (w.stale || w.cost > 0)
	toGlobal := u&useGlobal != 0 && (!w.stale || w.cost > 0)
	if toLocal || toGlobal {
		if w.stale {
			w.emitIndex(opGlobalGet, w.m.countGlobal())
		} else {
			w.emitIndex(opLocalGet, w.count)
		}
		if w.cost > 0 {
			w.emitI64(w.cost)
			w.emit(opI64Add)
		}
		switch {
		case toLocal && toGlobal:
			w.emitIndex(opLocalTee, w.count)
			w.emitIndex(opGlobalSet, w.m.countGlobal())
		case toLocal:
			w.emitIndex(opLocalSet, w.count)
		default:
			w.emitIndex(opGlobalSet, w.m.countGlobal())
		}
	}
	if w.check {
		w.compare(w.inside)
	}
}

// takeFrame finds out, for a function that nests or whose calls do, what it leaves of the stack.
func (w *functionWriter) takeFrame() {
	if !w.nests {
		return
	}
	w.emitIndex(opGlobalGet, w.m.stackGlobal())
	if w.frame > 0 {
		w.emitI64(w.frame)
		w.emit(opI64Sub)
	}
	w.emitIndex(opLocalSet, w.level)
}

// compare leaves the function when the count is over the limit, or its frame does not fit the stack.
func (w *functionWriter) compare(depth int) {
	w.passed()
	if w.interruptible {
		w.tick(depth)
		return
	}
	w.emitIndex(opBrIf, uint32(depth))
}

// passed leaves the condition for that.
func (w *functionWriter) passed() {
	if w.frame > 0 && w.entering {
		w.emitIndex(opGlobalGet, w.m.limitGlobal())
		w.emitIndex(opLocalGet, w.count)
		w.emit(opI64Sub)
		w.emitIndex(opLocalGet, w.level)
		w.emit(opI64Or)
		w.emitI64(0)
		w.emit(opI64LtS)
	} else {
		w.emitIndex(opLocalGet, w.count)
		w.emitIndex(opGlobalGet, w.m.limitGlobal())
		w.emit(opI64GtU)
	}
}

// chargeLength charges for the length on top of the stack, compares the limit, and writes the instruction.
func (w *functionWriter) chargeLength(in *instruction, shift int64) {
	w.finish(useLocal)
	w.used = true
	w.emitIndex(opLocalTee, w.scratch+scratchLength)
	w.emitIndex(opLocalGet, w.scratch+scratchLength)
	w.emit(opI64ExtendU)
	if shift > 0 {
		w.emitI64(shift)
		w.emit(opI64ShrU)
	}
	w.emitIndex(opLocalGet, w.count)
	w.emit(opI64Add)
	w.emitIndex(opLocalTee, w.count)
	w.emitIndex(opGlobalSet, w.m.countGlobal())
	w.compare(w.depth)
	w.out = in.encode(w.out)
}

// chargeGrowth writes a grow instruction and charges for what it added: nothing where it left -1.
func (w *functionWriter) chargeGrowth(in *instruction, weight int64) {
	w.finish(useLocal)
	w.used = true
	w.emitIndex(opLocalTee, w.scratch+scratchLength)
	if w.interruptible && in.op == opMemoryGrow {
		w.callHook(HookGrow)
	} else {
		w.out = in.encode(w.out)
	}
	w.emitIndex(opLocalTee, w.scratch+scratchAdded)
	w.emitI64(0)
	w.emitIndex(opLocalGet, w.scratch+scratchLength)
	w.emit(opI64ExtendU)
	w.emitI64(weight)
	w.emit(opI64Mul)
	w.emitIndex(opLocalGet, w.scratch+scratchAdded)
	w.out = appendSigned(append(w.out, byte(opI32Const)), -1)
	w.emit(opI32Eq)
	w.emit(opSelect)
	w.emitIndex(opLocalGet, w.count)
	w.emit(opI64Add)
	w.emitIndex(opLocalSet, w.count)
}
