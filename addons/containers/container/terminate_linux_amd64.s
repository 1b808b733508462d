#include "go_asm.h"
#include "textflag.h"

// The kernel passes a siginfo_t in SI. Its si_pid is 0 if the sender is outside the namespace.
TEXT handleTermination<>(SB), NOSPLIT|NOFRAME, $0-0
	CMPL 16(SI), $0
	JNE  ignore
	MOVL $const_exitTerminated, DI
	MOVL $231, AX // exit_group
	SYSCALL

ignore:
	RET

GLOBL ·terminationHandler(SB), RODATA, $8
DATA ·terminationHandler(SB)/8, $handleTermination<>(SB)
