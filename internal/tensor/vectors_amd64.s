// The functions of vectors.go for AVX2, with the same roundings. AX is the index of a value, and CX their number.

#include "go_asm.h"
#include "textflag.h"

// NEXT loops while values are left.
#define NEXT(n, label) ADDQ $n, AX; CMPQ AX, CX; JLT label
#define DONE VZEROUPPER; RET

// SPLAT fills a vector with a word. It overwrites R8.
#define SPLAT(word, x, y) MOVL $word, R8; VMOVD R8, x; VPBROADCASTD x, y

#define BUTTERFLY(a, b) VSUBPS b, a, Y4; VADDPS b, a, a; VMOVAPS Y4, b

// WITHIN does the three stages inside a vector. Y13 to Y15 have the signs of the second value of each pair.
#define WITHIN(y) \
	VPERMILPS $0xb1, y, Y4; VXORPS Y13, y, y; VADDPS Y4, y, y; \
	VPERMILPS $0x4e, y, Y4; VXORPS Y14, y, y; VADDPS Y4, y, y; \
	VPERMPD   $0x4e, y, Y4; VXORPS Y15, y, y; VADDPS Y4, y, y

TEXT ·rotateAVX2(SB), NOSPLIT, $0-32
	MOVQ       x_base+0(FP), DI
	MOVQ       x_len+8(FP), CX
	MOVQ       group+24(FP), DX
	SPLAT(0x80000000, X5, Y5)
	VPXOR      Y6, Y6, Y6
	VPBLENDD   $0xaa, Y5, Y6, Y13
	VPBLENDD   $0xcc, Y5, Y6, Y14
	VPBLENDD   $0xf0, Y5, Y6, Y15
	XORL       AX, AX

first:
	VMOVUPS (DI)(AX*4), Y0
	VMOVUPS 32(DI)(AX*4), Y1
	VMOVUPS 64(DI)(AX*4), Y2
	VMOVUPS 96(DI)(AX*4), Y3
	WITHIN(Y0)
	WITHIN(Y1)
	WITHIN(Y2)
	WITHIN(Y3)
	BUTTERFLY(Y0, Y1)
	BUTTERFLY(Y2, Y3)
	BUTTERFLY(Y0, Y2)
	BUTTERFLY(Y1, Y3)
	VMOVUPS Y0, (DI)(AX*4)
	VMOVUPS Y1, 32(DI)(AX*4)
	VMOVUPS Y2, 64(DI)(AX*4)
	VMOVUPS Y3, 96(DI)(AX*4)
	NEXT(32, first)
	MOVQ    $32, BX // the distance within a pair

stage:
	CMPQ BX, DX
	JGE  done
	LEAQ (DI)(BX*4), SI
	XORL AX, AX

pair:
	VMOVUPS (DI)(AX*4), Y0
	VMOVUPS (SI)(AX*4), Y1
	BUTTERFLY(Y0, Y1)
	VMOVUPS Y0, (DI)(AX*4)
	VMOVUPS Y1, (SI)(AX*4)
	ADDQ    $8, AX
	TESTQ   BX, AX
	JZ      pair
	ADDQ    BX, AX
	CMPQ    AX, CX
	JLT     pair
	ADDQ    BX, BX
	JMP     stage

done:
	DONE

// ACROSS leaves the largest lane of Y0 and Y1 in the first of X0.
#define ACROSS(larger) \
	larger Y1, Y0, Y0;                            \
	VEXTRACTF128 $1, Y0, X1;  larger X1, X0, X0;  \
	VPERMILPS $0x4e, X0, X1;  larger X1, X0, X0;  \
	VPERMILPS $0xb1, X0, X1;  larger X1, X0, X0

TEXT ·largestAVX2(SB), NOSPLIT, $0-28
	MOVQ    x_base+0(FP), SI
	MOVQ    x_len+8(FP), CX
	SPLAT(0x7fffffff, X15, Y15)
	SPLAT(const_tinyBits, X0, Y0)
	VMOVAPS Y0, Y1
	XORL    AX, AX

loop:
	VPAND   (SI)(AX*4), Y15, Y2
	VPAND   32(SI)(AX*4), Y15, Y3
	VPMAXSD Y2, Y0, Y0
	VPMAXSD Y3, Y1, Y1
	NEXT(16, loop)
	ACROSS(VPMAXSD)
	VMOVSS  X0, ret+24(FP)
	DONE

TEXT ·highestAVX2(SB), NOSPLIT, $0-28
	MOVQ    x_base+0(FP), SI
	MOVQ    x_len+8(FP), CX
	VMOVUPS (SI), Y0
	VMOVAPS Y0, Y1
	XORL    AX, AX

loop:
	VMAXPS (SI)(AX*4), Y0, Y0
	VMAXPS 32(SI)(AX*4), Y1, Y1
	NEXT(16, loop)
	ACROSS(VMAXPS)
	VMOVSS X0, ret+24(FP)
	DONE

TEXT ·levelAVX2(SB), NOSPLIT, $0-52
	MOVQ         levels_base+0(FP), DI
	MOVQ         x_base+24(FP), SI
	MOVQ         x_len+32(FP), CX
	VBROADCASTSS factor+48(FP), Y15
	XORL         AX, AX

loop:
	VMULPS       (SI)(AX*4), Y15, Y0
	VMULPS       32(SI)(AX*4), Y15, Y1
	VCVTPS2DQ    Y0, Y0
	VCVTPS2DQ    Y1, Y1
	VPACKSSDW    Y1, Y0, Y0
	VEXTRACTI128 $1, Y0, X1
	VPACKSSWB    X1, X0, X0
	VPSHUFD      $0xd8, X0, X0
	VMOVDQU      X0, (DI)(AX*1)
	NEXT(16, loop)
	DONE

TEXT ·totalAVX2(SB), NOSPLIT, $0-40
	MOVQ         x_base+0(FP), SI
	MOVQ         x_len+8(FP), CX
	VBROADCASTSS factor+24(FP), X15
	VPXOR        Y0, Y0, Y0
	XORL         AX, AX

loop:
	VMULPS       (SI)(AX*4), X15, X1
	VMULPS       16(SI)(AX*4), X15, X2
	VCVTTPS2DQ   X1, X1
	VCVTTPS2DQ   X2, X2
	VPMOVSXDQ    X1, Y1
	VPMOVSXDQ    X2, Y2
	VPADDQ       Y2, Y1, Y1
	VPADDQ       Y1, Y0, Y0
	NEXT(8, loop)
	VEXTRACTI128 $1, Y0, X1
	VPADDQ       X1, X0, X0
	VPSHUFD      $0x4e, X0, X1
	VPADDQ       X1, X0, X0
	VMOVQ        X0, ret+32(FP)
	DONE

TEXT ·scaleAVX2(SB), NOSPLIT, $0-80
	MOVQ         out_base+0(FP), DI
	MOVQ         out_len+8(FP), CX
	MOVQ         sums_base+24(FP), SI
	VBROADCASTSS step+48(FP), Y15
	MOVQ         steps_base+56(FP), DX
	XORL         AX, AX

loop:
	VCVTDQ2PS (SI)(AX*4), Y0
	VMULPS    (DX)(AX*4), Y15, Y1
	VMULPS    Y1, Y0, Y0
	VMOVUPS   Y0, (DI)(AX*4)
	NEXT(8, loop)
	DONE

TEXT ·addAVX2(SB), NOSPLIT, $0-72
	MOVQ out_base+0(FP), DI
	MOVQ out_len+8(FP), CX
	MOVQ a_base+24(FP), SI
	MOVQ b_base+48(FP), DX
	XORL AX, AX

loop:
	VMOVUPS (SI)(AX*4), Y0
	VADDPS  (DX)(AX*4), Y0, Y0
	VMOVUPS Y0, (DI)(AX*4)
	NEXT(8, loop)
	DONE

TEXT ·multiplyAVX2(SB), NOSPLIT, $0-76
	MOVQ         out_base+0(FP), DI
	MOVQ         out_len+8(FP), CX
	MOVQ         a_base+24(FP), SI
	MOVQ         b_base+48(FP), DX
	VBROADCASTSS factor+72(FP), Y15
	XORL         AX, AX

loop:
	VMULPS  (SI)(AX*4), Y15, Y0
	VMULPS  (DX)(AX*4), Y0, Y0
	VMOVUPS Y0, (DI)(AX*4)
	NEXT(8, loop)
	DONE

TEXT ·limitAVX2(SB), NOSPLIT, $0-48
	MOVQ out_base+0(FP), DI
	MOVQ out_len+8(FP), CX
	MOVQ x_base+24(FP), SI
	SPLAT(0x7fffffff, X15, Y15)
	SPLAT(const_tinyBits, X14, Y14)
	SPLAT(const_hugeBits, X13, Y13)
	XORL AX, AX

loop:
	VPAND    (SI)(AX*4), Y15, Y0
	VPANDN   (SI)(AX*4), Y15, Y1
	VPCMPGTD Y0, Y14, Y2
	VPMINSD  Y13, Y0, Y0
	VPOR     Y1, Y0, Y0
	VPANDN   Y0, Y2, Y0
	VMOVUPS  Y0, (DI)(AX*4)
	NEXT(8, loop)
	DONE

// POWER_CONSTANTS puts the terms into Y8 to Y13, and -40 and 40 into Y14 and Y15.
#define POWER_CONSTANTS \
	VBROADCASTSS ·terms+0(SB), Y8;   VBROADCASTSS ·terms+4(SB), Y9;   VBROADCASTSS ·terms+8(SB), Y10;  \
	VBROADCASTSS ·terms+12(SB), Y11; VBROADCASTSS ·terms+16(SB), Y12; VBROADCASTSS ·terms+20(SB), Y13; \
	SPLAT(0xc2200000, X14, Y14); SPLAT(0x42200000, X15, Y15)

#define TERM(y) VADDPS y, Y2, Y2; VMULPS Y0, Y2, Y2

// POWER replaces Y0 by its power, and overwrites Y1 to Y3.
#define POWER \
	VCMPPS    $1, Y14, Y0, Y3;             \
	VMAXPS    Y14, Y0, Y0;                 \
	VMINPS    Y15, Y0, Y0;                 \
	VCVTPS2DQ Y0, Y1;                      \
	VCVTDQ2PS Y1, Y2;                      \
	VSUBPS    Y2, Y0, Y0;                  \
	VMULPS    Y0, Y8, Y2;                  \
	TERM(Y9); TERM(Y10); TERM(Y11); TERM(Y12); \
	VADDPS    Y13, Y2, Y2;                 \
	VPSLLD    $23, Y1, Y1;                 \
	VPADDD    Y1, Y2, Y2;                  \
	VPANDN    Y2, Y3, Y0

TEXT ·powersAVX2(SB), NOSPLIT, $0-56
	MOVQ         out_base+0(FP), DI
	MOVQ         out_len+8(FP), CX
	MOVQ         x_base+24(FP), SI
	VBROADCASTSS top+48(FP), Y6
	VBROADCASTSS factor+52(FP), Y7
	POWER_CONSTANTS
	XORL         AX, AX

loop:
	VMOVUPS (SI)(AX*4), Y0
	VSUBPS  Y6, Y0, Y0
	VMULPS  Y7, Y0, Y0
	POWER
	VMOVUPS Y0, (DI)(AX*4)
	NEXT(8, loop)
	DONE

// NEWTON refines Y1, the reciprocal of Y0. Y4 is 2.
#define NEWTON VMULPS Y1, Y0, Y2; VSUBPS Y2, Y4, Y2; VMULPS Y2, Y1, Y1

TEXT ·activateAVX2(SB), NOSPLIT, $0-56
	MOVQ         out_base+0(FP), DI
	MOVQ         out_len+8(FP), CX
	MOVQ         x_base+24(FP), SI
	VBROADCASTSS a+48(FP), Y6
	VBROADCASTSS b+52(FP), Y7
	POWER_CONSTANTS
	VADDPS       Y13, Y13, Y4
	SPLAT(0x7ef311c7, X5, Y5)
	XORL         AX, AX

	// Two short loops overlap better than one long chain.
powers:
	VMOVUPS (SI)(AX*4), Y1
	VMULPS  Y1, Y1, Y0
	VMULPS  Y7, Y0, Y0
	VADDPS  Y6, Y0, Y0
	VMULPS  Y1, Y0, Y0
	POWER
	VMOVUPS Y0, (DI)(AX*4)
	NEXT(8, powers)
	XORL    AX, AX

quotients:
	VADDPS  (DI)(AX*4), Y13, Y0
	VPSUBD  Y0, Y5, Y1
	NEWTON
	NEWTON
	NEWTON
	VMULPS  (SI)(AX*4), Y1, Y1
	VMOVUPS Y1, (DI)(AX*4)
	NEXT(8, quotients)
	DONE

TEXT ·widenAVX2(SB), NOSPLIT, $0-56
	MOVQ         out_base+0(FP), DI
	MOVQ         out_len+8(FP), CX
	MOVQ         levels_base+24(FP), SI
	VBROADCASTSS step+48(FP), Y14
	VBROADCASTSS least+52(FP), Y15
	XORL         AX, AX

loop:
	VPMOVSXBD (SI)(AX*1), Y0
	VCVTDQ2PS Y0, Y0
	VMULPS    Y14, Y0, Y0
	VSUBPS    Y15, Y0, Y0
	VMOVUPS   Y0, (DI)(AX*4)
	NEXT(8, loop)
	DONE

// Interleaving each of the first eight rows with the one eight further on, four times over, transposes 16 by 16 bytes. Each
// half of the vectors holds such a square. The rows pass through the frame.
#define ZIP(row, low, high) VMOVDQU (32*row)(SP), low; VPUNPCKHBW (32*row+256)(SP), low, high; VPUNPCKLBW (32*row+256)(SP), low, low
#define KEEP(row, y, x) VMOVDQU y, (32*row)(SP)
#define FETCH(row, y, x) VMOVDQU (R9), y; ADDQ CX, R9
#define PUT(row, y, x) VMOVDQU x, (DI); VEXTRACTI128 $1, y, (DI)(DX*1); ADDQ BX, DI
#define ALL(do) \
	do(0, Y0, X0); do(1, Y1, X1); do(2, Y2, X2); do(3, Y3, X3); do(4, Y4, X4); do(5, Y5, X5); do(6, Y6, X6); do(7, Y7, X7); \
	do(8, Y8, X8); do(9, Y9, X9); do(10, Y10, X10); do(11, Y11, X11); do(12, Y12, X12); do(13, Y13, X13); do(14, Y14, X14); do(15, Y15, X15)

TEXT ·transposeAVX2(SB), NOSPLIT, $512-56
	MOVQ to_base+0(FP), DI
	MOVQ stride+24(FP), BX
	MOVQ from_base+32(FP), SI
	MOVQ from_len+40(FP), CX
	SHRQ $4, CX
	MOVQ BX, DX
	SHLQ $4, DX
	XORL AX, AX

squares:
	LEAQ (SI)(AX*1), R9
	ALL(FETCH)
	MOVL $4, R8

zip:
	ALL(KEEP)
	ZIP(0, Y0, Y1)
	ZIP(1, Y2, Y3)
	ZIP(2, Y4, Y5)
	ZIP(3, Y6, Y7)
	ZIP(4, Y8, Y9)
	ZIP(5, Y10, Y11)
	ZIP(6, Y12, Y13)
	ZIP(7, Y14, Y15)
	DECL R8
	JNZ  zip
	ALL(PUT)
	ADDQ DX, DI
	NEXT(32, squares)
	DONE
