// The kernels for arm64. Each loads a tile of C, adds one step after the other, and stores the tile.
//
// R0 counts the steps, R1 walks along the strip of A, R2 along the panel of B; R3 is C, whose rows are R4 bytes apart.
// A tile has four rows of four vectors, V0 to V15. V16 to V19 hold a step of B, and V20 an element of A.

#include "go_asm.h"
#include "textflag.h"

// Go's assembler lacks these instructions. They take numbers of registers; wide is 0 for float32 and 1 for float64.
#define FMUL_ELEMENT(wide, m, n, d) WORD $(0x4f809000|wide<<22|(m)<<16|(n)<<5|(d)) // d = n·m[0]
#define FADD_VECTOR(wide, m, n, d) WORD $(0x4e20d400|wide<<22|(m)<<16|(n)<<5|(d))  // d = n+m
#define FCMEQ_VECTOR(wide, m, n, d) WORD $(0x4e20e400|wide<<22|(m)<<16|(n)<<5|(d)) // d = n == m
#define BIF_VECTOR(m, n, d) WORD $(0x6ee01c00|(m)<<16|(n)<<5|(d))                  // d = n where m is false
#define SDOT_ELEMENT(m, n, d) WORD $(0x4f80e000|(m)<<16|(n)<<5|(d))                // d += four bytes of n · four of m[0]
#define SXTL_HALF(upper, n, d) WORD $(0x0f08a400|upper<<30|(n)<<5|(d))             // d = half of n's int8 as int16
#define SMLAL_HALF(upper, m, n, d) WORD $(0x0e608000|upper<<30|(m)<<16|(n)<<5|(d)) // d += half of n·m, of int16

#define STRIP(row) (row*const_stripStride)(R1)
#define ROWS(do) do(0); do(1); do(2); do(3)

#define BEGIN \
	MOVD   steps+0(FP), R0;                           \
	MOVD   strip+8(FP), R1;                           \
	MOVD   panel+16(FP), R2;                          \
	MOVD   c+24(FP), R3;                              \
	MOVD   stride+32(FP), R4;                         \
	MOVD   R3, R5;                                    \
	VLD1.P (R5)(R4), [V0.B16, V1.B16, V2.B16, V3.B16];   \
	VLD1.P (R5)(R4), [V4.B16, V5.B16, V6.B16, V7.B16];   \
	VLD1.P (R5)(R4), [V8.B16, V9.B16, V10.B16, V11.B16]; \
	VLD1   (R5), [V12.B16, V13.B16, V14.B16, V15.B16]

#define PANEL VLD1.P 64(R2), [V16.B16, V17.B16, V18.B16, V19.B16]
#define NEXT_STEP(stripBytes) ADD $stripBytes, R1; SUBS $1, R0; BNE step

#define END \
	VST1.P [V0.B16, V1.B16, V2.B16, V3.B16], (R3)(R4);   \
	VST1.P [V4.B16, V5.B16, V6.B16, V7.B16], (R3)(R4);   \
	VST1.P [V8.B16, V9.B16, V10.B16, V11.B16], (R3)(R4); \
	VST1   [V12.B16, V13.B16, V14.B16, V15.B16], (R3);   \
	RET

#define ADD_FLOATS(wide, row) \
	FMUL_ELEMENT(wide, 20, 16, 24); FMUL_ELEMENT(wide, 20, 17, 25);               \
	FMUL_ELEMENT(wide, 20, 18, 26); FMUL_ELEMENT(wide, 20, 19, 27);               \
	FADD_VECTOR(wide, 24, 4*row, 4*row); FADD_VECTOR(wide, 25, 4*row+1, 4*row+1); \
	FADD_VECTOR(wide, 26, 4*row+2, 4*row+2); FADD_VECTOR(wide, 27, 4*row+3, 4*row+3)

#define ADD_F32(row) FMOVS STRIP(row), F20; ADD_FLOATS(0, row)
#define ADD_F64(row) FMOVD STRIP(row), F20; ADD_FLOATS(1, row)

// V16 holds the canonical NaN.
#define CANONICAL(wide, v) FCMEQ_VECTOR(wide, v, v, 17); BIF_VECTOR(17, 16, v)
#define NAN_F32(row) CANONICAL(0, 4*row); CANONICAL(0, 4*row+1); CANONICAL(0, 4*row+2); CANONICAL(0, 4*row+3)
#define NAN_F64(row) CANONICAL(1, 4*row); CANONICAL(1, 4*row+1); CANONICAL(1, 4*row+2); CANONICAL(1, 4*row+3)

#define ADD_QUADS(row) \
	FMOVS STRIP(row), F20;                                      \
	SDOT_ELEMENT(20, 16, 4*row); SDOT_ELEMENT(20, 17, 4*row+1); \
	SDOT_ELEMENT(20, 18, 4*row+2); SDOT_ELEMENT(20, 19, 4*row+3)

#define ADD_I16(row) \
	MOVB STRIP(row), R5; VDUP R5, V20.H8;                         \
	SMLAL_HALF(0, 20, 16, 4*row); SMLAL_HALF(1, 20, 16, 4*row+1); \
	SMLAL_HALF(0, 20, 17, 4*row+2); SMLAL_HALF(1, 20, 17, 4*row+3)

TEXT ·tileF32NEON(SB), NOSPLIT, $0-48
	BEGIN

step:
	PANEL
	ROWS(ADD_F32)
	NEXT_STEP(4)
	MOVD $0x7fc00000, R5
	VDUP R5, V16.S4
	ROWS(NAN_F32)
	END

TEXT ·tileF64NEON(SB), NOSPLIT, $0-48
	BEGIN

step:
	PANEL
	ROWS(ADD_F64)
	NEXT_STEP(8)
	MOVD $0x7ff8000000000000, R5
	VDUP R5, V16.D2
	ROWS(NAN_F64)
	END

TEXT ·tileI8DotProduct(SB), NOSPLIT, $0-48
	BEGIN

step:
	PANEL
	ROWS(ADD_QUADS)
	NEXT_STEP(4)
	END

TEXT ·tileI8NEON(SB), NOSPLIT, $0-48
	BEGIN

step:
	VLD1.P 16(R2), [V18.B16]
	SXTL_HALF(0, 18, 16)
	SXTL_HALF(1, 18, 17)
	ROWS(ADD_I16)
	NEXT_STEP(1)
	END

// packQuads puts the four terms of a step side by side for each of 16 columns.
TEXT ·packQuads(SB), NOSPLIT, $0-32
	MOVD steps+0(FP), R0
	MOVD panel+8(FP), R2
	MOVD b+16(FP), R3
	MOVD stride+24(FP), R4

step:
	VLD1.P (R3)(R4), [V0.B16]
	VLD1.P (R3)(R4), [V1.B16]
	VLD1.P (R3)(R4), [V2.B16]
	VLD1.P (R3)(R4), [V3.B16]
	VST4.P [V0.B16, V1.B16, V2.B16, V3.B16], 64(R2)
	SUBS   $1, R0
	BNE    step
	RET
