package sandbox_test

import (
	"encoding/binary"
	"math"
	"strings"

	"github.com/sheafgrid/sheaf/lab/wasmtest"
)

// operands are sixteen bytes each, of which every instruction takes as many as
// it needs: numbers around which results go wrong.
func operands() (b []byte) {
	for _, pair := range [][2]float64{
		{0, math.Copysign(0, -1)},
		{1, -1.5},
		{0.1, 1e300},
		{5e-324, -2.2250738585072014e-308},
		{math.Inf(1), math.Inf(-1)},
		{math.NaN(), math.Float64frombits(0xfff4_0000_0000_0001)},
		{1 << 31, -1 << 31},
		{1 << 63, -1 << 63},
		{4294967295.5, 0.49999999999999994},
	} {
		for _, v := range pair {
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(v))
		}
	}
	for _, four := range [][4]float32{
		{0, float32(math.Copysign(0, -1)), 1, -2.5},
		{0.1, 3e38, 1e-45, -1.1754944e-38},
		{float32(math.Inf(1)), float32(math.Inf(-1)), 16777217, 0.5},
		{float32(math.NaN()), math.Float32frombits(0xffa0_0001), 1, 0},
		{2147483648, -2147483648, 4294967296, 9.223372e18},
	} {
		for _, v := range four {
			b = binary.LittleEndian.AppendUint32(b, math.Float32bits(v))
		}
	}
	for _, v := range [][2]uint64{
		{math.MaxUint64, 0},
		{1 << 63, 1<<63 - 1},
		{0x7fff_ffff_8000_0000, 0x7fff_8000_7f80_0180},
		{31, 64},
		{0x0123_4567_89ab_cdef, 0xfedc_ba98_7654_3210},
		{0x9e37_79b9_7f4a_7c15, 0xbf58_476d_1ce4_e5b9},
	} {
		b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, v[0]), v[1])
	}
	return b
}

// instructionsProgram uses each instruction that computes on each combination
// of operands, and prints eight bytes for each. It shows no bits of a NaN
// unless it is told to.
func instructionsProgram(nan bool) []byte {
	const table, sums = texts, 2 * texts
	a := newAttack()
	a.Place(table, operands())
	all := wasmtest.Instructions()
	for i, in := range all {
		a.add(wasmtest.I32(int32(sums+8*i)), wasmtest.Call(a.sumOf(in, table, len(operands()), nan)), wasmtest.I64Store)
	}
	v := a.vector(sums, uint32(8*len(all)))
	a.add(a.calls("fd_write", stdout, v, 1, result), wasmtest.Drop)
	return a.module()
}

// sumOf adds a function that folds into one number what an instruction gives
// for all combinations of two operands of a table. What decides a branch or a
// choice is used for that, too: compilers make one instruction of both.
func (a *attack) sumOf(in wasmtest.Instruction, table, size int, nan bool) uint32 {
	const i, j, sum, vector, given, first = 0, 1, 2, 3, 4, 5
	var use []byte
	places := make([]int, len(in.Takes))
	for k := range in.Takes {
		places[k] = first + k
		use = append(use, wasmtest.Code(wasmtest.Get([]int{i, j, i}[k]), wasmtest.Load(in.Takes[k]), wasmtest.Set(places[k]))...)
	}
	use = append(use, in.Guard(places...)...)
	loads := len(use)
	for _, p := range places {
		use = append(use, wasmtest.Get(p)...)
	}
	operation := wasmtest.Code(use[loads:], in.Code)
	use = append(use, in.Code...)
	if !nan {
		use = append(use, in.WithoutNaN(given)...)
	}
	use = append(use, wasmtest.Fold(in.Gives, sum, vector)...)
	if in.Gives == 'i' {
		use = append(use, wasmtest.Code(
			operation, wasmtest.If(wasmtest.I32(1), wasmtest.Fold('i', sum, vector)),
			wasmtest.Block(operation, wasmtest.I32Eqz, wasmtest.BrIf(0), wasmtest.I32(2), wasmtest.Fold('i', sum, vector)),
			wasmtest.I64(3), wasmtest.I64(4), operation, wasmtest.Select, wasmtest.Fold('I', sum, vector))...)
	}
	each := func(local int, code []byte) []byte {
		return wasmtest.Code(wasmtest.I32(int32(table)), wasmtest.Set(local), wasmtest.Loop(code,
			wasmtest.Get(local), wasmtest.I32(16), wasmtest.I32Add, wasmtest.Tee(local),
			wasmtest.I32(int32(table+size)), wasmtest.I32LtU, wasmtest.BrIf(0)))
	}
	if len(in.Takes) > 1 {
		use = each(j, use)
	}
	return a.Function("", ":I", "iiIv"+string(in.Gives)+in.Takes, each(i, use), wasmtest.Get(sum))
}

// differing names the instructions of which two outputs of instructionsProgram
// do not say the same.
func differing(a, b string) string {
	var names []string
	for i, in := range wasmtest.Instructions() {
		if at := 8 * i; len(a) < at+8 || len(b) < at+8 || a[at:at+8] != b[at:at+8] {
			names = append(names, in.Name)
		}
	}
	return strings.Join(names, ", ")
}
