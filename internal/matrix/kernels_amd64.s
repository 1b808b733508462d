// The kernels for amd64. Each loads a tile of C, adds one step after the other, and stores the tile.
//
// CX counts the steps, SI walks along the strip of A, DX along the panel of B, DI along the rows of C, which are BX
// bytes apart.

#include "go_asm.h"
#include "textflag.h"

#define STRIP(row) (row*const_stripStride)(SI)

#define NEXT_STEP(stripBytes, panelBytes) \
	ADDQ $stripBytes, SI; \
	ADDQ $panelBytes, DX; \
	DECQ CX;              \
	JNZ  step

// A tile of AVX-512 has eight rows of two vectors. Z16 and Z17 hold a step of B.
#define ROWS512(do) \
	do(0, Z0, Z1); do(1, Z2, Z3); do(2, Z4, Z5); do(3, Z6, Z7); \
	do(4, Z8, Z9); do(5, Z10, Z11); do(6, Z12, Z13); do(7, Z14, Z15)

// The tile to the right comes next: its lines are asked for in time.
#define LOAD512(row, left, right) \
	VMOVUPS    (AX), left;    \
	VMOVUPS    64(AX), right; \
	PREFETCHT0 128(AX);       \
	PREFETCHT0 192(AX);       \
	PREFETCHT0 255(AX);       \
	ADDQ       BX, AX

#define STORE512(row, left, right) VMOVUPS left, (DI); VMOVUPS right, 64(DI); ADDQ BX, DI

#define BEGIN512 MOVQ DI, AX; ROWS512(LOAD512)
#define PANEL512 VMOVUPS (DX), Z16; VMOVUPS 64(DX), Z17
#define END512 ROWS512(STORE512); VZEROUPPER; RET

// A broadcast of its own, into a register, would cost a third of the speed on Zen 4.
#define ADD_F32_512(row, left, right) \
	VMULPS.BCST STRIP(row), Z16, Z18; \
	VMULPS.BCST STRIP(row), Z17, Z19; \
	VADDPS      Z18, left, left;      \
	VADDPS      Z19, right, right

#define NAN_F32_512(row, left, right) \
	VCMPPS $3, left, left, K1;   VMOVAPS Z16, K1, left; \
	VCMPPS $3, right, right, K1; VMOVAPS Z16, K1, right

#define ADD_F64_512(row, left, right) \
	VMULPD.BCST STRIP(row), Z16, Z18; \
	VMULPD.BCST STRIP(row), Z17, Z19; \
	VADDPD      Z18, left, left;      \
	VADDPD      Z19, right, right

#define NAN_F64_512(row, left, right) \
	VCMPPD $3, left, left, K1;   VMOVAPD Z16, K1, left; \
	VCMPPD $3, right, right, K1; VMOVAPD Z16, K1, right

#define CORRECT512(row, left, right) VPADDD Z16, left, left; VPADDD Z17, right, right

#define ADD_I8_512(row, left, right) \
	VPBROADCASTD STRIP(row), Z18; \
	VPDPBUSD     Z16, Z18, left;  \
	VPDPBUSD     Z17, Z18, right

// An integer tile of AVX2 has four rows of two vectors. Y8 and Y9 hold a step of B.
#define ROWS256(do) do(0, Y0, Y1); do(1, Y2, Y3); do(2, Y4, Y5); do(3, Y6, Y7)
#define LOAD256(row, left, right) VMOVUPS (AX), left; VMOVUPS 32(AX), right; PREFETCHT0 127(AX); ADDQ BX, AX
#define STORE256(row, left, right) VMOVUPS left, (DI); VMOVUPS right, 32(DI); ADDQ BX, DI

#define BEGIN256 MOVQ DI, AX; ROWS256(LOAD256)
#define END256 ROWS256(STORE256); VZEROUPPER; RET

#define ADD_I16_256(row, left, right) \
	VPBROADCASTD STRIP(row), Y10; \
	VPMADDWD     Y8, Y10, Y11;    \
	VPMADDWD     Y9, Y10, Y10;    \
	VPADDD       Y11, left, left; \
	VPADDD       Y10, right, right

// Winograd's inner product takes two steps with half the multiplications, of which Zen 2 and Haswell can do only one in
// a cycle: a·b + a′·b′ = (a + b′)(a′ + b) − a·a′ − b·b′. Y8 and Y9 hold b, Y10 and Y11 b′, Y12 a, and Y13 a′.
#define CROSS(b, bNext, sum) \
	VPADDW   bNext, Y12, Y14; \
	VPADDW   b, Y13, Y15;     \
	VPMADDWD Y14, Y15, Y14;   \
	VPADDD   Y14, sum, sum

#define CROSS_ROW(step, row, left, right) \
	VPBROADCASTD (row*const_stripStride+step*4)(SI), Y12;   \
	VPBROADCASTD (row*const_stripStride+step*4+4)(SI), Y13; \
	CROSS(Y8, Y10, left);                                   \
	CROSS(Y9, Y11, right)

#define TWO_STEPS(step) \
	VMOVDQU (step*64)(DX), Y8;     \
	VMOVDQU (step*64+32)(DX), Y9;  \
	VMOVDQU (step*64+64)(DX), Y10; \
	VMOVDQU (step*64+96)(DX), Y11; \
	CROSS_ROW(step, 0, Y0, Y1);    \
	CROSS_ROW(step, 1, Y2, Y3);    \
	CROSS_ROW(step, 2, Y4, Y5);    \
	CROSS_ROW(step, 3, Y6, Y7)

// The sums of a·a′ are at the end of the strip's rows, and those of b·b′ are in Y8 and Y9.
#define UNCROSS(row, left, right) \
	VPBROADCASTD (row*const_stripStride+const_rowSumAt)(SI), Y10; \
	VPSUBD       Y8, left, left;   \
	VPSUBD       Y10, left, left;  \
	VPSUBD       Y9, right, right; \
	VPSUBD       Y10, right, right

// A tile of AVX-VNNI has three rows of four vectors. Y12 to Y14 hold a step of A, and Y15 a quarter of one of B.
#define ROWS_VNNI(do) do(Y0, Y1, Y2, Y3); do(Y4, Y5, Y6, Y7); do(Y8, Y9, Y10, Y11)

#define LOAD_CORRECTED(a, b, c, d) \
	VMOVDQU (AX), a;   VPADDD (DX), a, a;   \
	VMOVDQU 32(AX), b; VPADDD 32(DX), b, b; \
	VMOVDQU 64(AX), c; VPADDD 64(DX), c, c; \
	VMOVDQU 96(AX), d; VPADDD 96(DX), d, d; \
	ADDQ    BX, AX

#define STORE_VNNI(a, b, c, d) VMOVDQU a, (DI); VMOVDQU b, 32(DI); VMOVDQU c, 64(DI); VMOVDQU d, 96(DI); ADDQ BX, DI

// VPDPBUSD Y15, Y<a>, Y<sum>. Go's assembler knows only the encoding of AVX-512, which these processors lack.
#define DOT_VEX(a, sum) BYTE $0xc4; BYTE $(0xc2-((sum&8)<<4)); BYTE $(0x7d-(a<<3)); BYTE $0x50; BYTE $(0xc7+((sum&7)<<3))
#define DOT_EVEX(a, sum) BYTE $0x62; BYTE $(0xd2-((sum&8)<<4)); BYTE $(0x7d-(a<<3)); BYTE $0x28; BYTE $0x50; BYTE $(0xc7+((sum&7)<<3))

#define TILE_VNNI(dot) \
	MOVQ DI, AX;               \
	ROWS_VNNI(LOAD_CORRECTED); \
step:                          \
	VPBROADCASTD STRIP(0), Y12; VPBROADCASTD STRIP(1), Y13; VPBROADCASTD STRIP(2), Y14; \
	VMOVDQU 128(DX), Y15; dot(12, 0); dot(13, 4); dot(14, 8);  \
	VMOVDQU 160(DX), Y15; dot(12, 1); dot(13, 5); dot(14, 9);  \
	VMOVDQU 192(DX), Y15; dot(12, 2); dot(13, 6); dot(14, 10); \
	VMOVDQU 224(DX), Y15; dot(12, 3); dot(13, 7); dot(14, 11); \
	NEXT_STEP(4, 128);         \
	ROWS_VNNI(STORE_VNNI);     \
	VZEROUPPER;                \
	RET

#define TILE_ARGUMENTS MOVQ steps+0(FP), CX; MOVQ strip+8(FP), SI; MOVQ panel+16(FP), DX; MOVQ c+24(FP), DI; MOVQ stride+32(FP), BX

DATA nan32<>(SB)/4, $0x7fc00000
GLOBL nan32<>(SB), RODATA|NOPTR, $4
DATA nan64<>(SB)/8, $0x7ff8000000000000
GLOBL nan64<>(SB), RODATA|NOPTR, $8

TEXT ·tileF32AVX512(SB), NOSPLIT, $0-48
	TILE_ARGUMENTS
	BEGIN512
	PCALIGN $64

step:
	PANEL512
	ROWS512(ADD_F32_512)
	NEXT_STEP(4, 128)
	VBROADCASTSS nan32<>(SB), Z16
	ROWS512(NAN_F32_512)
	END512

TEXT ·tileF64AVX512(SB), NOSPLIT, $0-48
	TILE_ARGUMENTS
	BEGIN512
	PCALIGN $64

step:
	PANEL512
	ROWS512(ADD_F64_512)
	NEXT_STEP(8, 128)
	VBROADCASTSD nan64<>(SB), Z16
	ROWS512(NAN_F64_512)
	END512

TEXT ·tileI8AVX512(SB), NOSPLIT, $0-48
	TILE_ARGUMENTS
	BEGIN512
	PANEL512
	ROWS512(CORRECT512)
	ADDQ    $128, DX
	PCALIGN $64

step:
	PANEL512
	ROWS512(ADD_I8_512)
	NEXT_STEP(4, 128)
	END512

// tileI8AVX2 takes eight steps at a time in Winograd's way, and then the rest one by one. R8 walks along ahead.
TEXT ·tileI8AVX2(SB), NOSPLIT, $0-48
	TILE_ARGUMENTS
	MOVQ    ahead+40(FP), R8
	BEGIN256
	IMUL3Q  $64, CX, AX
	VMOVDQU (DX)(AX*1), Y8
	VMOVDQU 32(DX)(AX*1), Y9
	ROWS256(UNCROSS)
	SUBQ    $8, CX
	JLT     rest
	PCALIGN $32

eight:
	TWO_STEPS(0)
	TWO_STEPS(2)
	PREFETCHT1 (R8)
	TWO_STEPS(4)
	TWO_STEPS(6)
	PREFETCHT1 64(R8)
	ADDQ       $(8*const_aheadPerStep), R8
	ADDQ       $32, SI
	ADDQ       $512, DX
	SUBQ       $8, CX
	JGE        eight

rest:
	ADDQ $8, CX
	JZ   done

step:
	VMOVDQU (DX), Y8
	VMOVDQU 32(DX), Y9
	ROWS256(ADD_I16_256)
	NEXT_STEP(4, 64)

done:
	END256

// crossRow stores the sum of a·a′ over the steps that the tile takes in that way. Odd lanes repeat the even ones.
TEXT ·crossRow(SB), NOSPLIT, $0-16
	MOVQ  steps+0(FP), CX
	MOVQ  row+8(FP), SI
	LEAQ  const_rowSumAt(SI), DI
	VPXOR Y0, Y0, Y0
	JMP   next

eight:
	VPSHUFD  $0xb1, (SI), Y1
	VPMADDWD (SI), Y1, Y1
	VPADDD   Y1, Y0, Y0
	ADDQ     $32, SI

next:
	SUBQ         $8, CX
	JGE          eight
	VEXTRACTI128 $1, Y0, X1
	VPADDD       X1, X0, X0
	VPSHUFD      $2, X0, X1
	VPADDD       X1, X0, X0
	VMOVD        X0, (DI)
	VZEROUPPER
	RET

// crossPanel stores each column's sum of b·b′ after a panel's steps.
TEXT ·crossPanel(SB), NOSPLIT, $0-16
	MOVQ   steps+0(FP), CX
	MOVQ   panel+8(FP), DX
	IMUL3Q $64, CX, DI
	ADDQ   DX, DI
	ANDQ   $-8, CX
	VPXOR  Y0, Y0, Y0
	VPXOR  Y1, Y1, Y1
	JMP    next

two:
	VMOVDQU  (DX), Y2
	VMOVDQU  32(DX), Y3
	VPMADDWD 64(DX), Y2, Y2
	VPMADDWD 96(DX), Y3, Y3
	VPADDD   Y2, Y0, Y0
	VPADDD   Y3, Y1, Y1
	ADDQ     $128, DX

next:
	SUBQ    $2, CX
	JGE     two
	VMOVDQU Y0, (DI)
	VMOVDQU Y1, 32(DI)
	VZEROUPPER
	RET

TEXT ·tileI8AVXVNNI(SB), NOSPLIT, $0-48
	TILE_ARGUMENTS
	TILE_VNNI(DOT_VEX)

TEXT ·tileI8AVXVNNITwin(SB), NOSPLIT, $0-48
	TILE_ARGUMENTS
	TILE_VNNI(DOT_EVEX)

// QUAD stores the four terms of four columns in each half of a vector, and adds -128 times their sums to sum.
#define QUAD(terms, at, sum) \
	VEXTRACTI128 $0, terms, at(DX);      \
	VEXTRACTI128 $1, terms, (64+at)(DX); \
	VPMADDUBSW   terms, Y12, terms;      \
	VPMADDWD     terms, Y13, terms;      \
	VPADDD       terms, sum, sum

#define CORRECTION(sum, at) VEXTRACTI128 $0, sum, at(DI); VEXTRACTI128 $1, sum, (64+at)(DI)

DATA ones<>(SB)/1, $1
GLOBL ones<>(SB), RODATA|NOPTR, $1
DATA minus128<>(SB)/2, $0xff80
GLOBL minus128<>(SB), RODATA|NOPTR, $2

// packQuads puts the four terms of a step side by side for each of 32 columns. Before the steps it puts, for each
// column, -128 times its sum.
TEXT ·packQuads(SB), NOSPLIT, $0-32
	MOVQ         steps+0(FP), CX
	MOVQ         panel+8(FP), DI
	MOVQ         b+16(FP), SI
	MOVQ         stride+24(FP), BX
	LEAQ         (BX)(BX*2), AX
	LEAQ         128(DI), DX
	VPBROADCASTB ones<>(SB), Y12
	VPBROADCASTW minus128<>(SB), Y13
	VPXOR        Y8, Y8, Y8
	VPXOR        Y9, Y9, Y9
	VPXOR        Y10, Y10, Y10
	VPXOR        Y11, Y11, Y11

step:
	VMOVDQU    (SI), Y0
	VMOVDQU    (SI)(BX*1), Y1
	VMOVDQU    (SI)(BX*2), Y2
	VMOVDQU    (SI)(AX*1), Y3
	LEAQ       (SI)(BX*4), SI
	VPUNPCKLBW Y1, Y0, Y4
	VPUNPCKHBW Y1, Y0, Y5
	VPUNPCKLBW Y3, Y2, Y6
	VPUNPCKHBW Y3, Y2, Y7
	VPUNPCKLWD Y6, Y4, Y0
	VPUNPCKHWD Y6, Y4, Y1
	VPUNPCKLWD Y7, Y5, Y2
	VPUNPCKHWD Y7, Y5, Y3
	QUAD(Y0, 0, Y8)
	QUAD(Y1, 16, Y9)
	QUAD(Y2, 32, Y10)
	QUAD(Y3, 48, Y11)
	ADDQ       $128, DX
	DECQ       CX
	JNZ        step
	CORRECTION(Y8, 0)
	CORRECTION(Y9, 16)
	CORRECTION(Y10, 32)
	CORRECTION(Y11, 48)
	VZEROUPPER
	RET

// packPairs puts the two terms of a step side by side for each of 16 columns, as int16.
TEXT ·packPairs(SB), NOSPLIT, $0-32
	MOVQ steps+0(FP), CX
	MOVQ panel+8(FP), DX
	MOVQ b+16(FP), SI
	MOVQ stride+24(FP), BX

step:
	VMOVDQU    (SI), X0
	VMOVDQU    (SI)(BX*1), X1
	LEAQ       (SI)(BX*2), SI
	VPUNPCKLBW X1, X0, X2
	VPUNPCKHBW X1, X0, X3
	VPMOVSXBW  X2, Y2
	VPMOVSXBW  X3, Y3
	VMOVDQU    Y2, (DX)
	VMOVDQU    Y3, 32(DX)
	ADDQ       $64, DX
	DECQ       CX
	JNZ        step
	VZEROUPPER
	RET

// flipSigns copies n bytes with their highest bits flipped; n is a multiple of 32.
TEXT ·flipSigns(SB), NOSPLIT, $0-24
	MOVQ         to+0(FP), DI
	MOVQ         from+8(FP), SI
	MOVQ         n+16(FP), CX
	VPBROADCASTB minus128<>(SB), Y1

step:
	VPXOR   (SI), Y1, Y0
	VMOVDQU Y0, (DI)
	ADDQ    $32, SI
	ADDQ    $32, DI
	SUBQ    $32, CX
	JNZ     step
	VZEROUPPER
	RET

// widen makes n int16 of as many int8; n is a multiple of 16.
TEXT ·widen(SB), NOSPLIT, $0-24
	MOVQ to+0(FP), DI
	MOVQ from+8(FP), SI
	MOVQ n+16(FP), CX

step:
	VPMOVSXBW (SI), Y0
	VMOVDQU   Y0, (DI)
	ADDQ      $16, SI
	ADDQ      $32, DI
	SUBQ      $16, CX
	JNZ       step
	VZEROUPPER
	RET
