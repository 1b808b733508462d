// The AVX2 kernels for floats. They use the general registers as the kernels in kernels_amd64.s do.
//
// A tile has four rows of three vectors, in Y0 to Y11. On Zen, a broadcast competes with the arithmetic for an
// execution unit, so this shape is better than the usual six rows of two. Narrower tiles cover the last columns.
//
// Y14 holds an element of A, and Y15 a term. That leaves only Y12 and Y13 for B, so its third vector stays in memory.

#include "go_asm.h"
#include "textflag.h"

// VECTORSn applies a macro to each vector of a row: its offset in C, its factor from B, and its sum.
#define VECTORS1(do, step, x, y, z) do(0, Y12, x)
#define VECTORS2(do, step, x, y, z) do(0, Y12, x); do(32, Y13, y)
#define VECTORS3(do, step, x, y, z) do(0, Y12, x); do(32, Y13, y); do(64, (step*96+64)(DX), z)

#define PANEL1(step) VMOVUPS (step*32)(DX), Y12
#define PANEL2(step) VMOVUPS (step*64)(DX), Y12; VMOVUPS (step*64+32)(DX), Y13
#define PANEL3(step) VMOVUPS (step*96)(DX), Y12; VMOVUPS (step*96+32)(DX), Y13

#define ROWS(do, vectors, step) \
	do(vectors, step, 0, Y0, Y1, Y2); \
	do(vectors, step, 1, Y3, Y4, Y5); \
	do(vectors, step, 2, Y6, Y7, Y8); \
	do(vectors, step, 3, Y9, Y10, Y11)

// Loading a row also prefetches that row of the next tile.
#define LOAD(at, b, sum) VMOVUPS at(AX), sum
#define LOAD_ROW(vectors, step, row, x, y, z) vectors(LOAD, step, x, y, z); PREFETCHT0 128(AX); PREFETCHT0 191(AX); ADDQ BX, AX

#define TERM(at, b, sum) MULTIPLY b, Y14, Y15; ADD Y15, sum, sum
#define ADD_ROW(vectors, step, row, x, y, z) BROADCAST (row*const_stripStride+step*SIZE)(SI), Y14; vectors(TERM, step, x, y, z)

// Storing replaces each NaN with the canonical one, from Y14.
#define STORE(at, b, sum) COMPARE $3, sum, sum, Y15; VBLENDVPS Y15, Y14, sum, sum; VMOVUPS sum, at(DI)
#define STORE_ROW(vectors, step, row, x, y, z) vectors(STORE, step, x, y, z); ADDQ BX, DI

#define STEP(vectors, loadPanel, step) loadPanel(step); ROWS(ADD_ROW, vectors, step)
#define ADVANCE(count, width) ADDQ $(count*SIZE), SI; ADDQ $(count*width), DX; SUBQ $count, CX

// TILE takes four steps at a time, and then the rest one by one. A row has width bytes. SI+R8 walks along ahead.
#define TILE(vectors, loadPanel, width) \
	MOVQ       steps+0(FP), CX;   \
	MOVQ       strip+8(FP), SI;   \
	MOVQ       panel+16(FP), DX;  \
	MOVQ       c+24(FP), DI;      \
	MOVQ       stride+32(FP), BX; \
	MOVQ       ahead+40(FP), R8;  \
	SUBQ       SI, R8;            \
	MOVQ       DI, AX;            \
	ROWS(LOAD_ROW, vectors, 0);   \
	SUBQ       $4, CX;            \
	JLT        rest;              \
	PCALIGN    $32;               \
four:                                 \
	STEP(vectors, loadPanel, 0);  \
	STEP(vectors, loadPanel, 1);  \
	STEP(vectors, loadPanel, 2);  \
	STEP(vectors, loadPanel, 3);  \
	PREFETCHT1 (SI)(R8*1);        \
	ADVANCE(4, width);            \
	JGE        four;              \
rest:                                 \
	ADDQ       $4, CX;            \
	JZ         done;              \
one:                                  \
	STEP(vectors, loadPanel, 0);  \
	ADVANCE(1, width);            \
	JNZ        one;               \
done:                                 \
	MOVQ       $NAN, AX;          \
	VMOVQ      AX, X14;           \
	BROADCAST  X14, Y14;          \
	ROWS(STORE_ROW, vectors, 0);  \
	VZEROUPPER;                   \
	RET

#define SIZE 4
#define NAN 0x7fc00000
#define BROADCAST VBROADCASTSS
#define MULTIPLY VMULPS
#define ADD VADDPS
#define COMPARE VCMPPS

TEXT ·tileF32AVX2x24(SB), NOSPLIT, $0-48
	TILE(VECTORS3, PANEL3, 96)

TEXT ·tileF32AVX2x16(SB), NOSPLIT, $0-48
	TILE(VECTORS2, PANEL2, 64)

TEXT ·tileF32AVX2x8(SB), NOSPLIT, $0-48
	TILE(VECTORS1, PANEL1, 32)

#undef SIZE
#undef NAN
#undef BROADCAST
#undef MULTIPLY
#undef ADD
#undef COMPARE

#define SIZE 8
#define NAN 0x7ff8000000000000
#define BROADCAST VBROADCASTSD
#define MULTIPLY VMULPD
#define ADD VADDPD
#define COMPARE VCMPPD

TEXT ·tileF64AVX2x12(SB), NOSPLIT, $0-48
	TILE(VECTORS3, PANEL3, 96)

TEXT ·tileF64AVX2x8(SB), NOSPLIT, $0-48
	TILE(VECTORS2, PANEL2, 64)

TEXT ·tileF64AVX2x4(SB), NOSPLIT, $0-48
	TILE(VECTORS1, PANEL1, 32)
