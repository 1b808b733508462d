#include "go_asm.h"
#include "textflag.h"

// The kernel passes a siginfo_t in R1. Its si_pid is 0 if the sender is outside the namespace.
TEXT handleTermination<>(SB), NOSPLIT|NOFRAME, $0-0
	MOVW  16(R1), R0
	CBNZW R0, ignore
	MOVD  $const_exitTerminated, R0
	MOVD  $94, R8 // exit_group
	SVC

ignore:
	RET

GLOBL ·terminationHandler(SB), RODATA, $8
DATA ·terminationHandler(SB)/8, $handleTermination<>(SB)
